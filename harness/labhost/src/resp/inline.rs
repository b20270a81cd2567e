//! Parses inline commands: plain lines of text that follow `redis-cli`'s quoting rules.

/// Splits a line into words. Returns `None` if a closing quote is missing, or if text directly follows a closing quote.
///
/// Between double quotes, the escapes are `\n`, `\r`, `\t`, `\b`, `\a` and hex bytes such as `\xff`. A backslash before
/// any other character is dropped, and the character is kept. Between single quotes, only `\'` is special.
pub(super) fn split(mut line: &[u8]) -> Option<Vec<Vec<u8>>> {
    let mut words = Vec::new();
    loop {
        line = line.trim_ascii_start();
        if line.is_empty() {
            return Some(words);
        }
        let is_special = |byte: &u8| byte.is_ascii_whitespace() || b"\"'".contains(byte);
        let (plain, rest) = line.split_at(line.iter().position(is_special).unwrap_or(line.len()));
        let mut word = plain.to_vec();
        line = match rest {
            [quote @ (b'"' | b'\''), quoted @ ..] => unquote(*quote, quoted, &mut word)?,
            _ => rest,
        };
        if line.first().is_some_and(|next| !next.is_ascii_whitespace()) {
            return None;
        }
        words.push(word);
    }
}

/// Appends the bytes up to the closing quote to `word`, and returns what follows that quote.
fn unquote<'a>(quote: u8, mut text: &'a [u8], word: &mut Vec<u8>) -> Option<&'a [u8]> {
    loop {
        let (byte, rest) = match text {
            [] => return None,
            [first, rest @ ..] if *first == quote => return Some(rest),
            [b'\\', b'\'', rest @ ..] if quote == b'\'' => (b'\'', rest),
            [b'\\', escaped, rest @ ..] if quote == b'"' => unescape(*escaped, rest),
            [first, rest @ ..] => (*first, rest),
        };
        word.push(byte);
        text = rest;
    }
}

/// Decodes an escape sequence. `escaped` is the byte after the backslash, and `text` is what follows that byte. Returns
/// the decoded byte and the text after the sequence.
fn unescape(escaped: u8, text: &[u8]) -> (u8, &[u8]) {
    let digit = |byte: u8| u8::try_from(char::from(byte).to_digit(16)?).ok();
    if escaped == b'x'
        && let [high, low, rest @ ..] = text
        && let (Some(high), Some(low)) = (digit(*high), digit(*low))
    {
        return (16 * high + low, rest);
    }
    let byte = match escaped {
        b'n' => b'\n',
        b'r' => b'\r',
        b't' => b'\t',
        b'b' => 8,
        b'a' => 7,
        other => other,
    };
    (byte, text)
}
