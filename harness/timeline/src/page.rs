//! The page: one self-contained file, including the data of the run.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use miniz_oxide::deflate::compress_to_vec_zlib;
use miniz_oxide::inflate::{decompress_to_vec, decompress_to_vec_zlib};
use serde::Serialize;
use serde::de::Error as _;

use crate::model::Run;
use crate::why::Story;

const TEMPLATE: &str = include_str!("../page/page.html");

/// The style sheet of the page.
pub const STYLE: &str = include_str!("../page/page.css");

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

/// The header of gzip without a name or a time has this length. The first release packed its pages like that.
const GZIP_HEADER: usize = 10;

/// Returns the JSON in a page.
pub(crate) fn data_of_page(page: &str) -> serde_json::Result<Vec<u8>> {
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
