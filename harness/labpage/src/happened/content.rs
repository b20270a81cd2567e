//! Shortens a message's JSON and rewrites it in Rust notation.
//!
//! This works on tokens instead of using a JSON parser, because the text may be truncated and its fields must keep
//! their order.

use labrecord::words::clip;

/// Maximum number of characters shown for a message.
const LONGEST: usize = 170;

/// Once a list reaches this many characters, its remaining items are omitted.
const LONGEST_LIST: usize = 24;

/// Maximum length of a string that is shown in full. A longer one is shown as just its beginning and its size.
const LONGEST_STRING: usize = 50;

/// Maximum number of digits in a number that is shown in full. A longer one is taken to be a random ID, so only its
/// first digits are shown.
const LONGEST_NUMBER: usize = 20;

enum Bracket {
    /// A list that starts at this offset in the output.
    List(usize),
    Struct,
    Variant,
}

/// Formats a JSON message compactly, as in `Err(WrongGroup)` or `{term:3 hint:None}`. The rest of a long list is
/// replaced by `...`.
pub fn short(json: &str) -> String {
    let mut text = String::new();
    let mut open = Vec::new();
    // The nesting depth of the list whose remaining items are being skipped.
    let mut skipped = None;
    let mut rest = json;
    while let Some(token) = first_token(rest) {
        rest = &rest[token.len()..];
        let variant = variant(token, &mut rest);
        let mut closed = None;
        match token {
            "[" => open.push(Bracket::List(text.len())),
            "{" => open.push(if variant.is_some() { Bracket::Variant } else { Bracket::Struct }),
            "]" | "}" => {
                skipped.take_if(|depth| *depth == open.len());
                closed = open.pop();
            }
            _ => {}
        }
        let is_long =
            matches!(open.last(), Some(Bracket::List(start)) if text.len() - start >= LONGEST_LIST);
        match token {
            _ if skipped.is_some() => {}
            _ if let Some(name) = variant => text.extend([name, "("]),
            "}" if matches!(closed, Some(Bracket::Variant)) => text.push(')'),
            "," if is_long => {
                text.push_str(" ...");
                skipped = Some(open.len());
            }
            "," => text.push(' '),
            name if rest.starts_with(':') => text.push_str(name.trim_matches('"')),
            id if id.len() > LONGEST_NUMBER && !id.starts_with('"') => text.push_str(&clip(id, 5)),
            long if long.len() > LONGEST_STRING => {
                let size = long.rfind(" (").filter(|_| long.ends_with(" bytes)\""));
                text.extend([&*clip(long, 20), size.map_or("\"", |start| &long[start..])]);
            }
            other => text.push_str(rust_name(other).unwrap_or(other)),
        }
    }
    clip(&text, LONGEST)
}

/// A summary of a message that keeps only its booleans and enum variants. That is enough to distinguish different kinds
/// of message, such as a success and a rejection, without knowing the protocol.
#[derive(Default, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Gist {
    /// The summary, such as `success:false` or `Err(WrongLeader)`. Empty if the message has no booleans or variants.
    pub(super) text: String,
    /// Whether the message looks like a success: it contains `true`, or `Ok` without `false`, and it contains no `Err`.
    /// This is only a guess, so it is used only to choose which messages a failure report quotes.
    pub(super) agrees: bool,
}

pub(super) fn gist(json: &str) -> Gist {
    let mut text = String::new();
    // One entry for each open brace: `true` if the brace begins an enum variant.
    let mut open = Vec::new();
    let close = |text: &mut String| text.push_str(if text.ends_with('(') { "..)" } else { ")" });
    let mut rest = json;
    // Stop at the first list, which holds data of arbitrary length.
    while let Some(token) = first_token(rest).filter(|token| *token != "[") {
        rest = &rest[token.len()..];
        let flag = [":true", ":false"].into_iter().find(|flag| rest.starts_with(flag));
        let variant = variant(token, &mut rest);
        if token == "{" {
            open.push(variant.is_some());
        } else if token == "}" && open.pop() == Some(true) {
            close(&mut text);
        }
        let part = if let Some(name) = variant {
            format!("{name}(")
        } else if let Some(flag) = flag {
            format!("{}{flag}", token.trim_matches('"'))
        } else {
            // Keep `null` (`None`) only if it is the whole message. A lone `null` is the outcome of the call, whereas a
            // `null` inside a larger message is just a field's value.
            let is_tag = !rest.starts_with(':') && (token != "null" || token == json);
            let Some(name) = rust_name(token).filter(|_| is_tag) else { continue };
            clip(name, LONGEST_LIST)
        };
        text.extend([if text.is_empty() || text.ends_with('(') { "" } else { " " }, &part]);
    }
    open.iter().filter(|is_variant| **is_variant).for_each(|_| close(&mut text));
    if json.parse::<bool>().is_ok() {
        json.clone_into(&mut text);
    }
    let has = |name| text.split([' ', '(', ')', ':']).any(|word| word.eq_ignore_ascii_case(name));
    let agrees = (has("true") || has("ok") && !has("false")) && !has("err");
    Gist { text, agrees }
}

/// Returns the numbers and strings in a message, without quotes. The names of its fields are not among them.
pub(super) fn values(json: &str) -> Vec<&str> {
    let mut values = Vec::new();
    let mut rest = json;
    while let Some(token) = first_token(rest) {
        rest = &rest[token.len()..];
        let number = token.starts_with(|c: char| c.is_ascii_digit()).then_some(token);
        values
            .extend(token.strip_circumfix('"', '"').or(number).filter(|_| !rest.starts_with(':')));
    }
    values
}

/// If `token` begins an enum variant, returns the variant's name and advances `rest` to its contents. serde writes a
/// variant as an object with a single key.
fn variant<'a>(token: &str, rest: &mut &'a str) -> Option<&'a str> {
    let key = first_token(rest).filter(|_| token == "{")?;
    let name = rust_name(key)?;
    let contents = rest[key.len()..].strip_prefix(':')?;
    let (mut ahead, mut depth) = (contents, 0);
    while let Some(token) = first_token(ahead) {
        ahead = &ahead[token.len()..];
        match token {
            "," if depth == 0 => return None,
            "}" if depth == 0 => break,
            "{" | "[" => depth += 1,
            "}" | "]" => depth -= 1,
            _ => {}
        }
    }
    *rest = contents;
    Some(name)
}

/// Returns the Rust notation for a JSON token, if the token stands for `None`, `()`, an enum variant or a unit struct.
///
/// `None` is recorded as `null`, and the others are recorded as JSON strings. Any string in `CamelCase` is therefore
/// assumed to be a variant or a struct.
fn rust_name(token: &str) -> Option<&str> {
    if token == "null" {
        return Some("None");
    }
    let name = token.strip_circumfix('"', '"')?;
    let is_camel_case = name.len() > 1
        && name.starts_with(char::is_uppercase)
        && name.chars().all(char::is_alphabetic);
    (is_camel_case || name == "()").then_some(name)
}

/// Returns the string, number or keyword at the start of `json`, or else its first character.
fn first_token(json: &str) -> Option<&str> {
    let mut characters = json.char_indices();
    let (_, first) = characters.next()?;
    if first.is_ascii_alphanumeric() {
        return json.split(|c: char| !c.is_ascii_alphanumeric()).next();
    }
    if first != '"' {
        return Some(&json[..first.len_utf8()]);
    }
    while let Some((place, character)) = characters.next() {
        match character {
            '"' => return Some(&json[..=place]),
            '\\' => drop(characters.next()),
            _ => {}
        }
    }
    Some(json)
}
