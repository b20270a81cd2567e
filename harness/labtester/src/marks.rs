//! Commands that can be recognized inside messages and saved state, whatever format a solution uses.
//!
//! Each such command contains a number, its *mark*. A scenario uses marks only to make decisions, such as which message
//! to delay or which crash to try. No run fails because its marks cannot be recognized, so a solution that compresses
//! its commands is not penalized.

use labgob::Bytes;

/// Returns a command that contains the number `mark` in a recognizable form. For example, 17 gives `<17>`.
pub fn command(mark: usize) -> Bytes {
    Bytes::from(format!("<{mark}>").into_bytes())
}

/// Searches `bytes` for commands of the form `<17>`, and returns their numbers (marks) in order.
pub fn find(bytes: &[u8]) -> Vec<usize> {
    let mark = |rest: &[u8]| {
        let digits = rest.iter().take_while(|byte| byte.is_ascii_digit()).count();
        rest.get(digits).filter(|end| **end == b'>')?;
        str::from_utf8(&rest[..digits]).ok()?.parse().ok()
    };
    bytes.split(|byte| *byte == b'<').skip(1).filter_map(mark).collect()
}

/// Returns `true` if `part` is not empty, and occurs in `bytes`.
pub fn contains(bytes: &[u8], part: &[u8]) -> bool {
    !part.is_empty() && bytes.windows(part.len()).any(|window| window == part)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_are_found_among_other_bytes() {
        let encoded = labgob::to_bytes(&(60_u8, command(7), "3> <x> <> <4", command(120)));
        assert_eq!(find(&encoded), [7, 120]);
        assert!(contains(&encoded, &command(7)) && !contains(&encoded, &command(12)));
        assert!(!contains(&encoded, &[]));
    }
}
