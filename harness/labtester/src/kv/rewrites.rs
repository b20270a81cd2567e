//! The kinds of put that a service may wrongly treat as special: of a new key, of an empty value, or of the same value.

/// Returns a key for each pair of an old value (`None` if the key is absent) and a new value, followed by that pair.
pub fn rewrites() -> impl Iterator<Item = (String, Option<&'static str>, &'static str)> {
    let from = |old: Option<&'static str>| {
        ["", "x", "xy"].map(|new| (format!("{}>{new}", old.unwrap_or("absent")), old, new))
    };
    [None, Some(""), Some("xy")].into_iter().flat_map(from)
}
