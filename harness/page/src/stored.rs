//! Reads recorded runs back, from a page or from JSON.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use labrecord::model::Run;
use miniz_oxide::inflate::{decompress_to_vec, decompress_to_vec_zlib};
use serde::Deserialize;
use serde::de::Error as _;
use serde_json::Value;

/// Returns the run in a file, which is a page or the JSON of a run.
///
/// # Errors
///
/// If it is neither, or has a version that this program does not know.
#[inline] // so that only its callers compile the deserializer, and tests of labs do not
pub fn run_of_file(text: &str) -> serde_json::Result<Run> {
    Run::deserialize(&json_of_file(text)?)
}

/// Returns the run in a file as it was stored, for a reader that migrates it.
///
/// # Errors
///
/// As [`run_of_file`].
pub fn json_of_file(text: &str) -> serde_json::Result<Value> {
    let json = if text.trim_start().starts_with('<') {
        let mut data: Value = serde_json::from_slice(&data_of_page(text)?)?;
        data.get_mut("run").map(Value::take).unwrap_or_default()
    } else {
        serde_json::from_str(text)?
    };
    let version = &json["version"];
    if version.is_null() {
        return Err(serde_json::Error::custom("it has no version"));
    }
    if !(1..=Run::VERSION).any(|known| *version == known) {
        return Err(serde_json::Error::custom(format!(
            "it has version {version}, but this program reads 1 to {}",
            Run::VERSION
        )));
    }
    Ok(json)
}

/// The header of gzip without a name or a time has this length. The first release packed its pages like that.
const GZIP_HEADER: usize = 10;

/// Returns the JSON in a page.
fn data_of_page(page: &str) -> serde_json::Result<Vec<u8>> {
    let (_, data) = page
        .split_once("id=\"data\">")
        .ok_or_else(|| serde_json::Error::custom("the page contains no run"))?;
    let data = data.split('<').next().unwrap_or(data).trim();
    let packed = BASE64_STANDARD.decode(data).map_err(serde_json::Error::custom)?;
    let json = match packed.split_at_checked(GZIP_HEADER) {
        Some(([0x1f, 0x8b, ..], deflated)) => decompress_to_vec(deflated),
        _ => decompress_to_vec_zlib(&packed),
    };
    json.map_err(serde_json::Error::custom)
}
