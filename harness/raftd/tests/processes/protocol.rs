//! What Redis clients send, byte for byte.

use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::process::Command;

use labhost::resp::{self, encode_command};

use crate::{RAFTD, call, cluster, converse, eventually, extended, figure, raftd};

/// Sends lines and `QUIT` to S0, and returns the replies before the last, with `|` for the ends of lines.
fn replies(cluster: &labreal::Cluster, lines: &[&str]) -> String {
    let request = format!("{}\r\nQUIT\r\n", lines.join("\r\n"));
    let answer = converse(cluster, "clients at ", request.as_bytes());
    answer.replace(r"\r\n", "|").strip_suffix("+OK|").unwrap().to_owned()
}

#[test]
fn a_client_chooses_its_protocol_and_its_name() {
    let cluster = cluster("hello", 1);
    let answer = replies(&cluster, &["HELLO 3 SETNAME me", "GET k", "CLIENT GETNAME"]);
    assert!(answer.starts_with("%7|$6|server|$5|raftd|") && answer.contains("proto|:3|"));
    assert!(answer.ends_with("modules|*0|_|$2|me|"), "{answer}");
    let answer = replies(&cluster, &["HELLO 4", "HELLO", "GET k"]);
    assert!(answer.starts_with("-NOPROTO unsupported protocol version|*14|"), "{answer}");
    assert!(answer.ends_with("*0|$-1|"), "{answer}");
    let lines = ["CLIENT SETINFO LIB-NAME x", "SELECT 0", "SELECT 1", "*-1", "", "ECHO \"a b\""];
    assert_eq!(replies(&cluster, &lines), "+OK|+OK|-ERR DB index is out of range|$3|a b|");
}

#[test]
fn a_name_that_redis_refuses_changes_nothing() {
    const REFUSAL: &str =
        "-ERR Client names cannot contain spaces, newlines or special characters.";
    let cluster = cluster("client-names", 1);
    for command in ["CLIENT SETNAME", "HELLO 3 SETNAME"] {
        for name in [r#""a b""#, r#""a\n""#, r#""\xff""#] {
            let line = format!("{command} {name}");
            let answer =
                replies(&cluster, &["CLIENT SETNAME me", &line, "CLIENT GETNAME", "GET k"]);
            assert_eq!(answer, format!("+OK|{REFUSAL}|$2|me|$-1|"), "{line}");
        }
    }
    let lines = ["CLIENT SETNAME me", r#"CLIENT SETNAME """#, "CLIENT GETNAME"];
    assert_eq!(replies(&cluster, &lines), "+OK|+OK|$-1|");
}

#[test]
fn info_has_the_fields_that_clients_ask_for_first() {
    let cluster = cluster("info", 1);
    let info = call(&cluster, 0, &["INFO"]);
    assert!(info.lines().any(|line| line == "redis_version:6.0.0"), "{info}");
    assert_eq!(figure(&cluster, 0, "arch_bits"), u64::from(usize::BITS));
    assert_eq!(figure(&cluster, 0, "cluster_enabled"), 0);
}

#[test]
fn a_transaction_is_one_entry_or_none() {
    let cluster = extended("transaction", 1, 0);
    call(&cluster, 0, &["SET", "k", "0"]);
    let before = figure(&cluster, 0, "last_index");
    let answer = replies(&cluster, &["MULTI", "SET k a", "APPEND k b", "PING", "GET k", "EXEC"]);
    assert_eq!(answer, "+OK|+QUEUED|+QUEUED|+QUEUED|+QUEUED|*4|+OK|:2|+PONG|$2|ab|");
    // On a busy machine, the clerk may send it twice.
    assert!(figure(&cluster, 0, "last_index") < before + 3);

    let answer = replies(&cluster, &["MULTI", "SET k c", "TTL k", "EXEC", "GET k"]);
    assert!(answer.ends_with("-EXECABORT Transaction discarded because of previous errors|$2|ab|"));
    let answer = replies(&cluster, &["MULTI", "SET k d", "DISCARD", "EXEC", "GET k"]);
    assert_eq!(answer, "+OK|+QUEUED|+OK|-ERR EXEC without MULTI|$2|ab|");
}

#[test]
fn a_transaction_after_watch_or_with_a_malformed_exec_is_discarded() {
    let cluster = extended("discarded", 1, 0);
    for lines in [&["WATCH k", "MULTI", "SET k a", "EXEC"][..], &["MULTI", "SET k a", "EXEC x"]] {
        let answer = replies(&cluster, &[lines, &["MULTI", "GET k", "EXEC"]].concat());
        assert!(answer.contains("+OK|+QUEUED|-EXECABORT "), "{answer}");
        assert!(answer.ends_with("|+OK|+QUEUED|*1|$-1|"), "{answer}");
    }
}

#[test]
fn a_watch_inside_a_transaction_discards_nothing() {
    let cluster = extended("watch", 1, 0);
    let lines = ["MULTI", "WATCH k", "SET k a", "EXEC", "MULTI", "GET k", "EXEC"];
    assert_eq!(
        replies(&cluster, &lines),
        "+OK|-ERR WATCH inside MULTI is not allowed|+QUEUED|*1|+OK|+OK|+QUEUED|*1|$1|a|"
    );
}

#[test]
fn without_lab_6_no_command_of_a_transaction_is_executed() {
    let cluster = cluster("multi", 1);
    let answer = replies(&cluster, &["MULTI", "SET k 1", "EXEC", "GET k", "MEMBER LIST"]);
    assert_eq!(answer.matches("transactions need the extensions of Lab 6").count(), 2, "{answer}");
    assert!(answer.contains("|$-1|-ERR this server runs without the membership"), "{answer}");
}

#[test]
fn an_empty_value_is_refused_and_no_count_is_a_guess() {
    const REFUSAL: &str = "-ERR an empty value cannot be stored: use DEL to remove a key";
    let lines =
        ["APPEND k ab", "SET k ''", "APPEND k ''", "DEL k", "GET k", "DEL k", "APPEND k ''"];
    let plain = replies(&cluster("empty", 1), &lines);
    assert_eq!(plain, format!("+OK|{REFUSAL}|:2|+OK|$-1|+OK|{REFUSAL}|"));
    let cluster = extended("empty-6", 1, 0);
    assert_eq!(replies(&cluster, &lines), format!(":2|{REFUSAL}|:2|:1|$-1|:0|{REFUSAL}|"));
    let answer = replies(&cluster, &["MULTI", "SET k a", "DEL k", "GET k", "EXEC"]);
    assert!(answer.ends_with("*3|+OK|:1|$-1|"), "{answer}");
}

#[test]
fn pipelined_writes_keep_their_order_and_share_saves() {
    let cluster = extended("pipeline", 1, 0);
    call(&cluster, 0, &["DEL", "k"]);
    let before = figure(&cluster, 0, "saves_total");
    let lines: Vec<String> = (0..500).map(|n| format!("APPEND k {}", n % 10)).collect();
    let answer = replies(&cluster, &lines.iter().map(String::as_str).collect::<Vec<_>>());
    assert_eq!(answer, (1..=500).map(|n| format!(":{n}|")).collect::<Vec<_>>().concat());
    assert!(figure(&cluster, 0, "saves_total") < before + 50);
    assert_eq!(call(&cluster, 0, &["GET", "k"]), "0123456789".repeat(50));
}

/// Requests and replies are far larger than the buffers of the sockets.
#[test]
fn a_client_may_send_a_whole_pipeline_before_it_reads() {
    let cluster = cluster("deadlock", 1);
    let text = "x".repeat(500_000);
    let mut connection = eventually(|| cluster.connect(0).ok());
    connection.get_mut().send(&encode_command(&["ECHO", &text]).repeat(80)).unwrap();
    for _ in 0..80 {
        assert!(resp::read_reply(&mut connection).unwrap().unwrap() == text.as_bytes());
    }
}

#[test]
fn a_refusal_reaches_the_client() {
    let cluster = cluster("refusals", 1);
    let address = eventually(|| cluster.address(0));
    let large = encode_command(&["SET", "k", &"x".repeat(5_000_000)]);
    let answer = converse(&cluster, "clients at ", &[&large[..], b"QUIT\r\n"].concat());
    assert_eq!(answer, r"-ERR a command may have at most 4 MiB and 1024 words\r\n+OK\r\n");

    let mut socket = TcpStream::connect(address).unwrap();
    socket.write_all(b"PING\r\nSET \"k\r\n").unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).unwrap();
    assert_eq!(answer, "+PONG\r\n-ERR Protocol error: unbalanced quotes in request\r\n");

    let refusal = raftd(&["member", "list", "--server", &address.to_string()]);
    assert!(refusal.starts_with("raftd: this server runs without"), "{refusal}");
}

#[test]
fn the_program_prints_the_bytes_of_a_value() {
    let cluster = cluster("bytes", 1);
    replies(&cluster, &[r#"SET k "\xff\x01""#]);
    let address = eventually(|| cluster.address(0)).to_string();
    let output = Command::new(RAFTD).args(["get", "k", "--server", &address]).output().unwrap();
    assert_eq!(output.stdout, b"\xff\x01\n");
}
