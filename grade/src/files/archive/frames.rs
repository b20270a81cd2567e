//! Decompresses a file that may consist of several frames (members in gzip, streams in bzip2 and xz).
//!
//! Each frame goes through its library's reader. The libraries' multi-frame readers would reject the zeros with which
//! `tar` pads its output to a pipe, and cannot limit the number of frames.

use std::io::{self, BufRead, ErrorKind, Read};

use bzip2::bufread::BzDecoder;
use flate2::bufread::GzDecoder;
use lzma_rust2::XzReader;
use ruzstd::decoding::errors::FrameDecoderError;
use ruzstd::decoding::errors::ReadFrameHeaderError::SkipFrame;
use ruzstd::decoding::{FrameDecoder, StreamingDecoder};

use super::stream::{Format, OverLimit, skip_zeros};

/// The maximum number of frames in a file. A limit is needed because even an empty frame takes time to process.
const MAX_FRAMES: u32 = 300_000;

/// The memory limit for the xz decoder, in MiB. A file compressed with `xz -9` needs 65 MiB.
const XZ_MEMORY: u32 = 80;

/// The maximum zstd window size, in MiB. `zstd --long` uses this size, and it is the default limit of `zstd -d`.
const ZSTD_WINDOW: u32 = 128;

/// A reader for the concatenated contents of all frames.
pub(super) struct Frames<R: BufRead> {
    format: Format,
    /// The frame that is being read. `None` after the last frame, and after an error.
    current: Option<Frame<R>>,
    count: u32,
}

enum Frame<R: BufRead> {
    Gzip(Box<GzDecoder<R>>),
    Bzip2(BzDecoder<R>),
    Xz(Box<XzReader<R>>),
    Zstd(Box<StreamingDecoder<R, FrameDecoder>>),
    /// A zstd frame without contents. `pzstd` writes one before every data frame.
    Skipped(R),
}

impl<R: BufRead> Frames<R> {
    pub(super) fn new(source: R, format: Format) -> io::Result<Frames<R>> {
        Ok(Frames { format, current: Some(Frame::open(source, format)?), count: 1 })
    }
}

impl<R: BufRead> Read for Frames<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(mut frame) = self.current.take_if(|_| !buffer.is_empty()) {
            let count = frame.read(buffer)?;
            if count > 0 {
                self.current = Some(frame);
                return Ok(count);
            }
            let mut rest = frame.finish()?;
            skip_zeros(&mut rest)?;
            if !rest.fill_buf()?.is_empty() {
                self.count += 1;
                if self.count > MAX_FRAMES {
                    return Err(OverLimit(format!("it has more than {MAX_FRAMES} frames")).into());
                }
                self.current = Some(Frame::open(rest, self.format)?);
            }
        }
        Ok(0)
    }
}

impl<R: BufRead> Frame<R> {
    fn open(mut source: R, format: Format) -> io::Result<Frame<R>> {
        Ok(match format {
            Format::Gzip => Frame::Gzip(GzDecoder::new(source).into()),
            Format::Bzip2 => Frame::Bzip2(BzDecoder::new(source)),
            Format::Xz => Frame::Xz(XzReader::new_mem_limit(source, false, XZ_MEMORY << 10).into()),
            _ if matches!(source.fill_buf()?, [0x50..=0x5f, ..]) => {
                let Err(FrameDecoderError::ReadFrameHeaderError(SkipFrame { length, .. })) =
                    FrameDecoder::new().init(&mut source)
                else {
                    return Err(ErrorKind::InvalidData.into());
                };
                if io::copy(&mut (&mut source).take(length.into()), &mut io::sink())?
                    < length.into()
                {
                    return Err(ErrorKind::UnexpectedEof.into());
                }
                Frame::Skipped(source)
            }
            _ => match StreamingDecoder::new_with_max_window_size(
                source,
                u64::from(ZSTD_WINDOW) << 20,
            ) {
                Err(FrameDecoderError::WindowSizeTooBig { .. }) => {
                    return Err(needs_more_than(ZSTD_WINDOW));
                }
                decoder => Frame::Zstd(decoder.map_err(io::Error::other)?.into()),
            },
        })
    }

    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        match self {
            Frame::Gzip(reader) => reader.read(buffer),
            Frame::Bzip2(reader) => reader.read(buffer),
            Frame::Xz(reader) => reader.read(buffer).map_err(|error| match error.kind() {
                ErrorKind::OutOfMemory => needs_more_than(XZ_MEMORY),
                _ => error,
            }),
            Frame::Zstd(reader) => reader.read(buffer),
            Frame::Skipped(_) => Ok(0),
        }
    }

    /// Returns the input that follows a frame that has been read to its end.
    fn finish(self) -> io::Result<R> {
        Ok(match self {
            Frame::Gzip(reader) => reader.into_inner(),
            Frame::Bzip2(reader) => reader.into_inner(),
            Frame::Xz(reader) => reader.into_inner(),
            Frame::Zstd(reader) => {
                // This library alone does not verify the checksum, which a frame may omit.
                let stored = reader.decoder.get_checksum_from_data();
                if stored.is_some() && stored != reader.decoder.get_calculated_checksum() {
                    return Err(io::Error::other("frame checksum mismatch"));
                }
                reader.into_inner()
            }
            Frame::Skipped(source) => source,
        })
    }
}

fn needs_more_than(mib: u32) -> io::Error {
    OverLimit(format!("unpacking it needs more than {mib} MiB of memory")).into()
}
