//! Checks that deeply nested source code cannot overflow the parser's stack.

use super::*;

/// Ways to nest code. Each pattern has four parts: a prefix, an opening that is repeated once per level, the innermost
/// code, and a closing that is repeated once per level.
const NESTINGS: [[&str; 4]; 19] = [
    ["", "(", "1", ")"],
    ["", "{", "1", "}"],
    ["", "m!(", "1", ")"],
    ["", "!", "1", ""],
    ["", "return ", "1", ""],
    ["", "|a, b| ", "1", ""],
    ["", "a = ", "1", ""],
    ["", "", "1", "?"],
    ["", "", "1", " + {1} as u8"],
    ["", "if a {} else ", "{}", ""],
    ["", "for S {} in ", "a", " {}"],
    ["let ", "&", "a", ""],
    ["type T = ", "&", "u8", ""],
    ["type T = ", "A<u8, ", "u8", ", u8>"],
    ["type T = ", "A<<B>::C, ", "u8", ">"],
    ["type T = ", "A<<B<C, ", "u8", ">>::D>"],
    ["", "|a, 1| ", "1", ""],
    ["type T = ", "<", "", ""],
    ["use ", "a::", "b", ""],
];

fn is_too_deep(text: &str) -> bool {
    found(text) == [(Kind::Unreadable, "code that is nested too deeply".to_owned())]
}

/// Finds the scan's nesting limit by binary search. Along the way, the search parses the deepest code that the scan
/// accepts, which shows that such code does not overflow the stack.
#[test]
#[ignore = "make e2e"]
fn nesting_is_parsed_up_to_a_limit_and_refused_beyond_it() {
    for [start, open, middle, close] in NESTINGS {
        let nested =
            |n| format!("fn f() {{ {start}{}{middle}{}; }}", open.repeat(n), close.repeat(n));
        let depths: Vec<usize> = (0..8192).collect();
        let limit = depths.partition_point(|n| !is_too_deep(&nested(*n)));
        assert!((100..5000).contains(&limit), "{}: {limit}", nested(2));
    }
}

#[test]
fn chains_in_nested_brackets_add_up() {
    let chain = format!("{})", "?".repeat(3000));
    assert!(is_too_deep(&format!("fn f() {{ {}a{} }}", "(".repeat(100), chain.repeat(100))));
}

#[test]
fn long_module_names_add_up() {
    let name = "a".repeat(600);
    assert!(is_too_deep(&format!("mod {name} {{ mod {name} {{}} }}")));
}

#[test]
fn long_flat_code_is_not_nested() {
    nothing(&"//! A line.\n".repeat(5000));
    nothing(&"#[inline] fn f<T>() {} impl S {}".repeat(2000));
    nothing(&format!("const T: &[i8] = &[{}];", "-1, ".repeat(5000)));
    for entry in ["1 << 3, ", "ONE << SHIFT, ", "1 << 3 | 1 << 4, "] {
        nothing(&format!("const T: &[u64] = &[{}];", entry.repeat(1500)));
    }
    nothing(&format!("fn f() {{ match a {{ {} }} }}", "1 | 2 => a < b,".repeat(2000)));
}

#[test]
fn an_oversized_file_is_refused() {
    let findings = found(&"fn f() {}".repeat(200_000));
    assert_eq!(findings, [(Kind::Unreadable, "a file that is too large".to_owned())]);
}
