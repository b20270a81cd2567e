//! Renders a run as a single self-contained HTML file that embeds the run's data.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use labrecord::model::{Field, Run};
use miniz_oxide::deflate::compress_to_vec_zlib;
use serde::Serialize;
use serde_json::json;

use crate::steps::quoted_steps;
use crate::stored::{data_of_page, packed_data};

const TEMPLATE: &str = include_str!("../page/page.html");

/// The timeline page's style sheet.
pub const STYLE: &str = include_str!("../page/page.css");

/// The page's scripts, in dependency order.
const SCRIPTS: &[&str] = &[
    include_str!("../page/util.js"),
    include_str!("../page/data.js"),
    include_str!("../page/moments.js"),
    include_str!("../page/places.js"),
    include_str!("../page/state.js"),
    include_str!("../page/sightings.js"),
    include_str!("../page/axis.js"),
    include_str!("../page/colour.js"),
    include_str!("../page/labels.js"),
    include_str!("../page/layout.js"),
    include_str!("../page/lanes.js"),
    include_str!("../page/badges.js"),
    include_str!("../page/map.js"),
    include_str!("../page/risk.js"),
    include_str!("../page/locks.js"),
    include_str!("../page/messages.js"),
    include_str!("../page/logs.js"),
    include_str!("../page/panels.js"),
    include_str!("../page/events.js"),
    include_str!("../page/rules.js"),
    include_str!("../page/fields.js"),
    include_str!("../page/ring.js"),
    include_str!("../page/story.js"),
    include_str!("../page/compare.js"),
    include_str!("../page/address.js"),
    include_str!("../page/help.js"),
    include_str!("../page/pointer.js"),
    include_str!("../page/keys.js"),
    include_str!("../page/main.js"),
];

/// The data embedded in a page.
#[derive(Serialize)]
struct Data<'a, Analysis> {
    run: &'a Run,
    #[serde(rename = "story")]
    analysis: &'a Analysis,
    other: Option<&'a Run>,
}

/// Renders a run's page, without any protocol-specific analysis.
pub fn page(run: &Run) -> String {
    let subject = run.verdict.as_ref().map_or_default(|verdict| verdict.subject.clone());
    let steps = quoted_steps(run, &());
    page_with(run, &json!({ "findings": [], "subject": subject, "steps": steps }), None)
}

/// Renders a run's page with an analysis, which must have the fields of `timeline::why::Postmortem`.
///
/// If `other` is given, the page shows both runs and marks the first event that differs.
///
/// # Panics
///
/// If `analysis` cannot be serialized as JSON.
pub fn page_with(run: &Run, analysis: &impl Serialize, other: Option<&Run>) -> String {
    let packed = pack(&serde_json::to_vec(&Data { run, analysis, other }).expect("plain data"));
    // The page shows this headline until its script has drawn the run.
    let headline = run.verdict.as_ref().map_or(&run.title, |verdict| &verdict.title);
    // Substitute the run's own text last, so that anything in it that looks like a placeholder is left unchanged.
    TEMPLATE
        .replace("{{style}}", STYLE)
        .replace("{{script}}", &SCRIPTS.concat())
        .replace("{{data}}", &packed)
        .replace("{{title}}", &escape(&format!("{} {}", run.test, run.seed)))
        .replace("{{headline}}", &escape(headline))
}

/// Adds the servers' fields and their note to the page of a run that has neither. This is much faster than rendering
/// the run again. Returns `None` if the text is not such a page.
pub fn with_fields(page: &str, fields: &[Field], note: Option<&str>) -> Option<String> {
    const RUN: &[u8] = br#"{"run":{"#;
    let (old, fields) = (data_of_page(page).ok()?, serde_json::to_string(fields).ok()?);
    let added = format!(r#""fields":{fields},"fields_note":{},"#, json!(note));
    let new = [RUN, added.as_bytes(), old.strip_prefix(RUN)?].concat();
    Some(page.replacen(packed_data(page)?, &pack(&new), 1))
}

/// A run is repetitive, so the fastest level is enough: a failing test packs its page twice. Base64 needs no escaping in HTML.
fn pack(json: &[u8]) -> String {
    BASE64_STANDARD.encode(compress_to_vec_zlib(json, 1))
}

fn escape(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;")
}
