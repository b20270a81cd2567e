//! Helpers shared by the HTML pages for staff. The pages contain no scripts and load no external resources.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

pub(crate) use labrecord::words::xml_escaped as escaped;

/// Returns the beginning of a page, up to and including its `<h1>` heading.
pub(crate) fn head(title: &str, style: &str) -> String {
    let (title, common) = (escaped(title), include_str!("html.css"));
    format!(
        r#"<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title}</title>
<style>
{common}{style}</style>
<h1>{title}</h1>
"#
    )
}

/// Builds a relative URL from path components.
pub(crate) fn address(names: &[&str]) -> String {
    const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');
    let encoded = |name: &&str| utf8_percent_encode(name, ENCODED).to_string();
    names.iter().map(encoded).collect::<Vec<_>>().join("/")
}
