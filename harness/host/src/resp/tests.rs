use super::*;
use crate::fuzz::mutations;

#[test]
fn malformed_commands_are_refused() {
    for (input, error) in [
        ("*2\r\n$6\r\nAPPEND\r\n$5\r\n", "expected a length of at most 4"),
        ("*1\r\n$-1\r\n", "expected a length of at most 10"),
        ("*99999\r\n", "expected a length of at most 1024"),
        ("*1\r\n*1\r\n", "expected '$'"),
        ("*1\r\n$1\r\nab\r\n", "a string is longer than announced"),
        ("POST / HTTP/1.1\r\n", "this port does not speak HTTP"),
        (&"x".repeat(9000), "a line is too long"),
    ] {
        assert_eq!(read_command(&mut input.as_bytes(), 10).unwrap_err().to_string(), error);
    }
}

#[test]
fn fuzzed_commands_stay_within_the_limit() {
    let samples =
        ["*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5\r\nvalue\r\n", "*1\r\n$0\r\n\r\n", "GET k\r\n"];
    for bytes in mutations(&samples.map(Vec::from)) {
        let mut rest = &bytes[..];
        while let Ok(command) = read_command(&mut rest, 200) {
            assert!(command.iter().map(Vec::capacity).sum::<usize>() <= 200);
        }
    }
}
