//! Classifies tests by their names, which encode the crate, the lab part and the kind of test.

/// The name of the module whose tests run servers as real processes. These tests have no lab part such as `3A`, so this
/// name is used as their part.
pub const REAL: &str = "real";

pub fn is_real(name: &str) -> bool {
    name.starts_with("real::")
}

/// Returns `true` if a name has the form `CRATE_PART::..`, with a part such as `3A`.
pub fn is_graded(name: &str) -> bool {
    crate_and_part(name).is_some()
}

pub fn is_stress(name: &str) -> bool {
    name.starts_with("torture")
}

/// Returns `true` if a policy can give this test points.
pub fn is_gradable(name: &str) -> bool {
    is_graded(name) || is_stress(name) || is_real(name)
}

pub fn is_hidden(name: &str) -> bool {
    name.split_once("::").is_some_and(|(module, _)| module.ends_with("_hidden"))
}

/// Returns the crate and the part of the lab that a test is about: `raft` and `3A` for
/// `raft_3A::re_election` and `raft_3A_hidden::re_election`.
pub fn crate_and_part(name: &str) -> Option<(&str, &str)> {
    let (lab, rest) = name.split_once("::")?.0.split_once('_')?;
    let part = rest.split_once('_').map_or(rest, |(part, _)| part);
    let is_part = matches!(part.as_bytes(), [digit, letter]
        if digit.is_ascii_digit() && letter.is_ascii_uppercase());
    is_part.then_some((lab, part))
}
