//! Decompresses a whole file as one stream, even if it consists of several frames.
//!
//! A compressed file is a sequence of frames (members in gzip, streams in bzip2 and xz), each with its own checksum.
//! Parallel compressors write many frames. A frame may be followed by zeros, because `tar` pads its output when writing
//! to a pipe.

use std::io::{self, BufRead, Read};

use flate2::bufread::GzDecoder;

use super::stream::{OverLimit, skip_zeros};

/// The maximum number of frames in a file. A limit is needed because even an empty frame takes time to process.
const MAX_FRAMES: u32 = 300_000;

type Source<'a> = &'a mut dyn BufRead;

/// A function that starts decompressing the next frame in a source. Each compression format has one.
pub(super) type Open = for<'a> fn(Source<'a>) -> io::Result<Box<dyn Frame<'a> + 'a>>;

/// A reader for one frame's contents. It reports end of file only if the checksum is correct.
pub(super) trait Frame<'a>: Read {
    /// Returns the input that follows the frame. Call this only after the frame has ended.
    fn into_rest(self: Box<Self>) -> Source<'a>;
}

/// A reader for the concatenated contents of all frames.
pub(super) struct Frames<'a> {
    open: Open,
    /// The frame that is being read. `None` after the last frame, and after an error.
    current: Option<Box<dyn Frame<'a> + 'a>>,
    count: u32,
}

impl<'a> Frames<'a> {
    pub(super) fn new(source: Source<'a>, open: Open) -> io::Result<Frames<'a>> {
        Ok(Frames { open, current: Some(open(source)?), count: 1 })
    }
}

impl Read for Frames<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while let Some(mut frame) = self.current.take_if(|_| !buffer.is_empty()) {
            let count = frame.read(buffer)?;
            if count > 0 {
                self.current = Some(frame);
                return Ok(count);
            }
            let rest = frame.into_rest();
            skip_zeros(rest)?;
            if !rest.fill_buf()?.is_empty() {
                self.count += 1;
                if self.count > MAX_FRAMES {
                    return Err(OverLimit(format!("it has more than {MAX_FRAMES} frames")).into());
                }
                self.current = Some((self.open)(rest)?);
            }
        }
        Ok(0)
    }
}

pub(super) const GZIP: Open = |source| Ok(Box::new(GzDecoder::new(source)));

impl<'a> Frame<'a> for GzDecoder<Source<'a>> {
    fn into_rest(self: Box<Self>) -> Source<'a> {
        self.into_inner()
    }
}

#[cfg(feature = "formats")]
pub(super) use formats::{BZIP2, XZ, ZSTD};

#[cfg(feature = "formats")]
mod formats {
    use std::io::{self, Read, Take};

    use bzip2::bufread::BzDecoder;
    use lzma_rust2::XzReader;
    use ruzstd::decoding::errors::{FrameDecoderError, ReadFrameHeaderError};
    use ruzstd::decoding::{BlockDecodingStrategy, FrameDecoder};

    use super::{Frame, Open, OverLimit, Source};

    /// The memory limit for the xz decoder, in KiB. A file compressed with `xz -9` needs 65 MiB.
    const XZ_MEMORY: u32 = 80 << 10;

    /// The maximum zstd window size, in bytes. `zstd --long` and `zstd --ultra -22` use this size, and it is also the
    /// default limit of `zstd -d`.
    const ZSTD_WINDOW: u64 = 128 << 20;

    pub(crate) const BZIP2: Open = |source| Ok(Box::new(BzDecoder::new(source)));

    impl<'a> Frame<'a> for BzDecoder<Source<'a>> {
        fn into_rest(self: Box<Self>) -> Source<'a> {
            self.into_inner()
        }
    }

    pub(crate) const XZ: Open =
        |source| Ok(Box::new(Xz(XzReader::new_mem_limit(source, false, XZ_MEMORY))));

    struct Xz<'a>(XzReader<Source<'a>>);

    impl Read for Xz<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            self.0.read(buffer).map_err(|error| match error.kind() {
                io::ErrorKind::OutOfMemory => needs_more_than(u64::from(XZ_MEMORY) << 10),
                _ => error,
            })
        }
    }

    impl<'a> Frame<'a> for Xz<'a> {
        fn into_rest(self: Box<Self>) -> Source<'a> {
            self.0.into_inner()
        }
    }

    fn needs_more_than(bytes: u64) -> io::Error {
        OverLimit(format!("unpacking it needs more than {} MiB of memory", bytes >> 20)).into()
    }

    pub(crate) const ZSTD: Open = |source| {
        let mut decoder = FrameDecoder::new();
        decoder.set_max_window_size(ZSTD_WINDOW);
        match decoder.init(&mut *source) {
            Ok(()) => Ok(Box::new(Zstd { source, decoder, size: 0 })),
            Err(FrameDecoderError::ReadFrameHeaderError(ReadFrameHeaderError::SkipFrame {
                length,
                ..
            })) => Ok(Box::new(Skippable(source.take(length.into())))),
            Err(FrameDecoderError::WindowSizeTooBig { .. }) => Err(needs_more_than(ZSTD_WINDOW)),
            Err(error) => Err(io::Error::other(error)),
        }
    };

    /// A zstd frame. The library computes the checksum but does not verify it, so this wrapper does.
    struct Zstd<'a> {
        source: Source<'a>,
        decoder: FrameDecoder,
        /// The number of decompressed bytes read so far.
        size: u64,
    }

    impl Read for Zstd<'_> {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            let Zstd { source, decoder, size } = self;
            while decoder.can_collect() == 0 && !decoder.is_finished() {
                let one = BlockDecodingStrategy::UptoBlocks(1);
                decoder.decode_blocks(&mut *source, one).map_err(io::Error::other)?;
            }
            let count = decoder.read(buffer)?;
            *size += count as u64;
            if count == 0 {
                // A frame may omit its checksum and its size. The decoder reports a missing size as 0.
                let stored = decoder.get_checksum_from_data();
                if stored.is_some() && stored != decoder.get_calculated_checksum() {
                    return Err(io::Error::other("frame checksum mismatch"));
                }
                if ![0, *size].contains(&decoder.content_size()) {
                    return Err(io::Error::other("frame size mismatch"));
                }
            }
            Ok(count)
        }
    }

    impl<'a> Frame<'a> for Zstd<'a> {
        fn into_rest(self: Box<Self>) -> Source<'a> {
            self.source
        }
    }

    /// A skippable zstd frame, which has no contents. `pzstd` writes one before every data frame.
    struct Skippable<'a>(Take<Source<'a>>);

    impl Read for Skippable<'_> {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            io::copy(&mut self.0, &mut io::sink())?;
            if self.0.limit() == 0 { Ok(0) } else { Err(io::ErrorKind::UnexpectedEof.into()) }
        }
    }

    impl<'a> Frame<'a> for Skippable<'a> {
        fn into_rest(self: Box<Self>) -> Source<'a> {
            self.0.into_inner()
        }
    }
}
