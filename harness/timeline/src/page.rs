//! The page: one self-contained file, including the data of the run.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use miniz_oxide::{deflate::compress_to_vec_zlib, inflate::decompress_to_vec_zlib};
use serde::de::Error as _;
use serde::{Deserialize, Serialize};

use crate::model::Run;
use crate::why::Story;

const TEMPLATE: &str = include_str!("../page/page.html");
const STYLE: &str = include_str!("../page/page.css");

/// The parts of the script, in the order of their dependencies.
const SCRIPTS: [&str; 17] = [
    include_str!("../page/util.js"),
    include_str!("../page/data.js"),
    include_str!("../page/state.js"),
    include_str!("../page/axis.js"),
    include_str!("../page/colour.js"),
    include_str!("../page/labels.js"),
    include_str!("../page/lanes.js"),
    include_str!("../page/risk.js"),
    include_str!("../page/locks.js"),
    include_str!("../page/messages.js"),
    include_str!("../page/logs.js"),
    include_str!("../page/panels.js"),
    include_str!("../page/ring.js"),
    include_str!("../page/story.js"),
    include_str!("../page/compare.js"),
    include_str!("../page/keys.js"),
    include_str!("../page/main.js"),
];

/// The data of a page.
#[derive(Serialize)]
struct Data<'a> {
    run: &'a Run,
    story: &'a Story,
    /// The run that it is compared with.
    other: Option<&'a Run>,
}

/// Returns the page of a run and its analysis.
pub fn page(run: &Run, story: &Story) -> String {
    render(&Data { run, story, other: None })
}

/// Returns a page that shows a run beside another one, and marks the first event that differs.
pub fn page_beside(run: &Run, other: &Run) -> String {
    render(&Data { run, story: &Story::of(run), other: Some(other) })
}

fn render(data: &Data<'_>) -> String {
    let run = data.run;
    // A run is repetitive, so it compresses well. Base64 needs no escaping in HTML.
    let json = serde_json::to_vec(data).expect("plain data");
    let packed = BASE64_STANDARD.encode(compress_to_vec_zlib(&json, 6));
    // Shown until the script has drawn the run.
    let headline = run.verdict.as_ref().map_or(&run.title, |verdict| &verdict.title);
    // Texts of the run come last, so that nothing is replaced in them.
    TEMPLATE
        .replace("{{style}}", STYLE)
        .replace("{{script}}", &SCRIPTS.concat())
        .replace("{{data}}", &packed)
        .replace("{{title}}", &escape(&format!("{} {}", run.test, run.seed)))
        .replace("{{headline}}", &escape(headline))
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}

/// Returns the run that a page shows.
///
/// # Errors
///
/// If this is not a page of a run.
#[inline] // so that only its callers compile the deserializer, and tests of labs do not
pub fn run_of_page(page: &str) -> serde_json::Result<Run> {
    #[derive(Deserialize)]
    struct Data {
        run: Run,
    }
    let (_, data) = page
        .split_once("id=\"data\">")
        .ok_or_else(|| serde_json::Error::custom("the page contains no run"))?;
    let data = data.split('<').next().unwrap_or(data);
    let packed = BASE64_STANDARD.decode(data).map_err(serde_json::Error::custom)?;
    let json = decompress_to_vec_zlib(&packed).map_err(serde_json::Error::custom)?;
    let data: Data = serde_json::from_slice(&json)?;
    Ok(data.run)
}
