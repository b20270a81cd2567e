use super::*;
use crate::command::Command;
use crate::fuzz::mutations;

fn read(input: &mut &[u8], limit: usize) -> io::Result<Request> {
    read_command(input, limit, |_, _| Ok(()))
}

#[test]
fn malformed_commands_are_refused() {
    for (input, error) in [
        ("*1\r\n$-1\r\n", "expected a length of at most 536870912"),
        ("*9999999\r\n", "expected a length of at most 1048576"),
        ("*1\r\n*1\r\n", "expected '$'"),
        ("*1\r\n$1\r\nab\r\n", "a string is longer than announced"),
        ("POST / HTTP/1.1\r\n", "this port does not speak HTTP"),
        ("Host: localhost\r\n", "this port does not speak HTTP"),
        ("SET k \"a\r\n", "unbalanced quotes in request"),
        ("SET k 'a'b\r\n", "unbalanced quotes in request"),
        (&"x".repeat(70_000), "a line is too long"),
    ] {
        assert_eq!(read(&mut input.as_bytes(), 10).unwrap_err().to_string(), error);
    }
}

#[test]
fn a_command_that_is_too_large_is_skipped() {
    let long = encode_command(&["APPEND", "12345", ""]);
    let many = encode_command(&vec![""; 1025]);
    let input = [long, many, b"*-1\r\nPING\n".to_vec()].concat();
    let mut rest = input.as_slice();
    let ping = Request::Words(vec![b"PING".to_vec()]);
    for request in [Request::TooLarge, Request::TooLarge, Request::Words(Vec::new()), ping] {
        assert_eq!(read(&mut rest, 10).unwrap(), request);
    }
}

#[test]
fn inline_commands_have_quotes_and_escapes() {
    let cases: [(&[u8], &[&[u8]]); 5] = [
        (br#" a  "b c" '' "#, &[b"a", b"b c", b""]),
        (br#""\x41\xzz\n\"\\" k"v w""#, &[b"Axzz\n\"\\", b"kv w"]),
        (br"'it\'s \n'", &[br"it's \n"]),
        ("a\u{3000}b\u{a0}".as_bytes(), &["a\u{3000}b\u{a0}".as_bytes()]),
        (b"\xff\t\\", &[b"\xff", b"\\"]),
    ];
    for (line, words) in cases {
        assert_eq!(inline::split(line).unwrap(), words, "{}", line.escape_ascii());
    }
}

#[test]
fn fuzzed_commands_stay_within_the_limit() {
    let samples = [
        "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$5\r\nvalue\r\n",
        "*1\r\n$0\r\n\r\n",
        "SET \"k\\x41\\n\" 'v\\''\r\n",
        "HELLO 3 AUTH a b SETNAME c\r\nCLIENT SETNAME d\r\nSELECT 0\r\n",
        "MEMBER ADD 3 localhost:6483\r\nMEMBER REMOVE S1\r\n",
    ];
    for bytes in mutations(&samples.map(Vec::from)) {
        let mut rest = &bytes[..];
        while let Ok(request) = read(&mut rest, 200) {
            let Request::Words(words) = request else { continue };
            assert!(words.iter().map(Vec::len).sum::<usize>() <= bytes.len().max(200));
            let mut reply = Vec::new();
            if let Some(Command::Refused(refusal)) = Command::parse(Request::Words(words)) {
                refusal.encode(Protocol::Resp2, &mut reply);
                assert_eq!(reply.iter().position(|byte| *byte == b'\n'), Some(reply.len() - 1));
            }
        }
    }
}

#[test]
fn fuzzed_words_survive_quoting() {
    for word in mutations(&[b"a \"b\" 'c' \\x41\n".to_vec()]) {
        let line = format!("\"{}\"", word.escape_ascii());
        assert_eq!(inline::split(line.as_bytes()), Some(vec![word]));
    }
}
