//! Loads a recorded run from a timeline page or a JSON file. A student may have written the file, so its contents are
//! untrusted.

use std::borrow::Cow;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use labrecord::model::Run;
use labrecord::{MAX_FILE_MIB, ensure_memory, excerpt};
use miniz_oxide::inflate::stream::{InflateState, inflate};
use miniz_oxide::{DataFormat, MZFlush, MZStatus};
use serde::Deserialize;
use serde::de::{DeserializeOwned, Error as _};
use serde_json::{Error, Result};

use crate::sanity;

/// Maximum number of values in a run's JSON. This is about five times what the longest runs need.
const MAX_VALUES: usize = 40_000_000;

/// The approximate memory needed per JSON value, in bytes. It covers the [`Run`] and everything derived from it.
const MEMORY_PER_VALUE: usize = 80;

/// The JSON from a file, checked against the size limits but not yet parsed.
pub struct Stored<'a> {
    json: Cow<'a, [u8]>,
    /// `true` if the JSON came from a timeline page, where the run is nested in the `run` field.
    is_page: bool,
}

#[derive(Deserialize)]
struct Page<T> {
    run: T,
}

#[derive(Deserialize)]
struct Version {
    version: Option<u64>,
}

impl Stored<'_> {
    /// Extracts the JSON from the contents of a file, which is either a timeline page or a JSON export.
    ///
    /// # Errors
    ///
    /// Fails if a page has no run, or the JSON exceeds a limit.
    pub fn open(text: &str) -> Result<Stored<'_>> {
        let is_page = text.trim_start().starts_with('<');
        let json = if is_page { data_of_page(text)?.into() } else { Cow::from(text.as_bytes()) };
        let memory = (count_values(&json)? * MEMORY_PER_VALUE).saturating_add(2 * json.len());
        ensure_memory(memory).map_err(Error::custom)?;
        Ok(Stored { json, is_page })
    }

    /// Deserializes the run, and checks it.
    ///
    /// # Errors
    ///
    /// Fails if the run is malformed, has an unknown version, or is inconsistent.
    #[inline] // so that only callers compile the deserializer, which lab tests do not need
    pub fn run(&self) -> Result<Run> {
        let run = self.parse::<Run>();
        if !run.as_ref().is_ok_and(|run| (1..=Run::VERSION).contains(&run.version)) {
            self.check_version()?;
        }
        let run = run?;
        sanity::check(&run).map_err(Error::custom)?;
        Ok(run)
    }

    /// Deserializes the run's JSON as a `T`.
    ///
    /// # Errors
    ///
    /// Fails if it is not a valid `T`.
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T> {
        let parsed = if self.is_page {
            serde_json::from_slice(&self.json).map(|page: Page<T>| page.run)
        } else {
            serde_json::from_slice(&self.json)
        };
        // A data error quotes the offending value, which may be huge.
        let shorten = |error: Error| Error::custom(excerpt(&error.to_string()));
        parsed.map_err(|error| if error.is_data() { shorten(error) } else { error })
    }

    #[inline] // for the same reason as `run`
    fn check_version(&self) -> Result<()> {
        match self.parse::<Version>()?.version {
            None => Err(Error::custom("it has no version")),
            Some(version) if (1..=Run::VERSION.into()).contains(&version) => Ok(()),
            Some(version) => Err(Error::custom(format!(
                "it has version {version}, but this program reads 1 to {}",
                Run::VERSION
            ))),
        }
    }
}

/// Estimates the number of values in JSON, without parsing it.
fn count_values(json: &[u8]) -> Result<usize> {
    let count = json.iter().filter(|byte| matches!(byte, b',' | b'{')).count();
    if count > MAX_VALUES {
        return Err(Error::custom(format!("it has more than {MAX_VALUES} values")));
    }
    Ok(count)
}

/// The length in bytes of a gzip header with no optional fields. Pages from the first release are compressed with gzip
/// instead of zlib.
const GZIP_HEADER: usize = 10;

/// Returns the data of a timeline page, as it is written there.
pub(crate) fn packed_data(page: &str) -> Option<&str> {
    let (_, data) = page.split_once("id=\"data\">")?;
    Some(data.split('<').next()?.trim())
}

/// Extracts and decompresses the JSON embedded in a timeline page.
pub(crate) fn data_of_page(page: &str) -> Result<Vec<u8>> {
    let data = packed_data(page).ok_or_else(|| Error::custom("the page contains no run"))?;
    let packed = BASE64_STANDARD.decode(data).map_err(Error::custom)?;
    let (format, deflated) = match packed.split_at_checked(GZIP_HEADER) {
        Some(([0x1f, 0x8b, ..], deflated)) => (DataFormat::Raw, deflated),
        _ => (DataFormat::Zlib, &packed[..]),
    };
    // The first pass only measures the size, so that an oversized page is rejected without allocating memory for it.
    let size = inflate_in_pieces(deflated, format, &mut |_| {})?;
    ensure_memory(size).map_err(Error::custom)?;
    let mut json = Vec::with_capacity(size);
    inflate_in_pieces(deflated, format, &mut |piece| json.extend_from_slice(piece))?;
    Ok(json)
}

/// Decompresses the data and passes it to `keep`, one piece at a time. Returns the total decompressed size in bytes.
fn inflate_in_pieces(
    mut deflated: &[u8],
    format: DataFormat,
    keep: &mut dyn FnMut(&[u8]),
) -> Result<usize> {
    let mut state = InflateState::new_boxed(format);
    let mut piece = vec![0; 64 << 10];
    let mut size = 0;
    while size <= MAX_FILE_MIB << 20 {
        let step = inflate(&mut state, deflated, &mut piece, MZFlush::None);
        let status = step.status.map_err(|_| Error::custom("the page's data is damaged"))?;
        deflated = &deflated[step.bytes_consumed..];
        size += step.bytes_written;
        keep(&piece[..step.bytes_written]);
        if status == MZStatus::StreamEnd {
            return Ok(size);
        }
    }
    Err(Error::custom(format!("its data inflates to more than the limit of {MAX_FILE_MIB} MiB")))
}
