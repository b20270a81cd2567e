//! The reference in real processes. No test here fails because the machine is slow.

#![expect(clippy::unwrap_used, reason = "helpers of tests")]

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use labhost::resp;
use labreal::{Cluster, Options, trial};
use labstress::real::{Link, Schedule, Step, follow};

const RAFTD: &str = env!("CARGO_BIN_EXE_raftd");

fn cluster(name: &str, servers: usize) -> Cluster {
    let (program, folder) = (RAFTD.into(), Path::new(env!("CARGO_TARGET_TMPDIR")).join(name));
    let options = Options {
        program,
        folder,
        servers,
        max_raft_state: 2000,
        port: None,
        proxies: true,
        checked: true,
    };
    Cluster::start_empty(options).unwrap()
}

fn eventually<T>(mut attempt: impl FnMut() -> Option<T>) -> T {
    let found = (0..12_000).find_map(|_| {
        std::thread::sleep(Duration::from_millis(10));
        attempt()
    });
    found.expect("it happens within two minutes")
}

/// Runs `raftd`, and returns all that it prints.
fn raftd(arguments: &[&str]) -> String {
    let output = Command::new(RAFTD).args(arguments).output().unwrap();
    String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
}

/// Sends bytes to the address that follows `label` in the log of S0, and returns the escaped answer.
fn converse(cluster: &Cluster, label: &str, request: &[u8]) -> String {
    eventually(|| cluster.address(0));
    let log = fs::read_to_string(cluster.path(0, ".log")).unwrap();
    let address = log.split_once(label).unwrap().1.split([',', '\n']).next().unwrap();
    let (mut socket, mut answer) = (TcpStream::connect(address).unwrap(), Vec::new());
    socket.write_all(request).unwrap();
    socket.read_to_end(&mut answer).unwrap();
    answer.escape_ascii().to_string()
}

#[test]
fn each_port_speaks_its_protocol() {
    let cluster = cluster("ports", 1);
    let commands = b"PING\r\nget k\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\n\xff\0\r\nAPPEND k x\r\nGET k\r\nDEL k\r\nQUIT\r\n";
    let replies =
        r"+PONG\r\n$-1\r\n+OK\r\n:3\r\n$3\r\n\xff\x00x\r\n-ERR unknown command \'del\'\r\n+OK\r\n";
    assert_eq!(converse(&cluster, "clients at ", commands), replies);
    let request = b"GET /metrics HTTP/1.1\r\n\r\n";
    assert!(converse(&cluster, "metrics at ", request).contains(r"\nraftd_commands_total 7\n"));
    assert_eq!(converse(&cluster, "servers at ", request), "");
    let log = || fs::read_to_string(cluster.path(0, ".log")).unwrap();
    eventually(|| log().find("S0 refuses 127.0.0.1: no valid handshake"));
    cluster.stop();
    assert!(log().ends_with("S0 stops\n"));
}

#[test]
fn writes_through_any_server_survive_a_power_loss() {
    let cluster = cluster("power", 3);
    let address = |server| eventually(|| cluster.address(server)).to_string();
    for server in cluster.servers() {
        raftd(&["append", "k", &server.to_string(), "--server", &address(server)]);
    }
    cluster.lose_power().unwrap();
    cluster.heal().unwrap();
    assert_eq!(raftd(&["get", "k", "--server", &address(1)]), "012\n");
}

#[test]
fn a_leader_whose_links_are_dead_is_replaced() {
    let cluster = cluster("links", 3);
    for link in [Link::Cut, Link::HalfOpen] {
        let (_, old) = eventually(|| cluster.leader());
        cluster.servers().for_each(|to| cluster.set_link(old, to, link));
        eventually(|| cluster.leader().filter(|(_, leader)| *leader != old));
        cluster.heal().unwrap();
    }
}

#[test]
fn a_server_stops_if_its_disk_fails_or_its_address_is_unprotected() {
    let cluster = cluster("stops", 1);
    let mut connection = eventually(|| cluster.connect(0).ok());
    fs::create_dir(cluster.path(0, "/state.new")).unwrap();
    eventually(|| resp::call(&mut connection, &["SET", "k", &"x".repeat(3000)]).err());
    let last_words = || eventually(|| cluster.ensure_running().err()).to_string();
    assert!(last_words().contains("exit status: 2"));

    fs::write(cluster.path(0, "/state"), "raftd 1\n").unwrap();
    cluster.revive(0).unwrap();
    assert!(last_words().contains("the header is damaged"));

    let config = cluster.path(0, ".toml");
    fs::write(&config, fs::read_to_string(&config).unwrap().replace("127.0.0.1", "0.0.0.0"))
        .unwrap();
    cluster.revive(0).unwrap();
    assert!(last_words().contains("needs `certs`"));
}

#[test]
fn the_reference_passes_a_short_run() {
    let outcome = trial::run(&cluster("passes", 3), &Schedule::draw(1, 3, 4000)).unwrap();
    assert_eq!(outcome.failure, None);
    assert!(outcome.operations > 0 && outcome.entries > 0);
}

#[test]
fn a_value_that_no_client_wrote_fails_a_run_and_leaves_its_schedule() {
    let cluster = cluster("fails", 1);
    resp::call(&mut eventually(|| cluster.connect(0).ok()), &["SET", "x", "planted"]).unwrap();
    let outcome = trial::run(&cluster, &Schedule(vec![(0, Step::Kill(0))])).unwrap();
    assert_eq!(outcome.failure.unwrap().title, "what clients saw is not linearizable");
    let file = cluster.path(0, "/../schedule");
    let Schedule(steps) = fs::read_to_string(&file).unwrap().parse().unwrap();
    assert!(matches!(steps[..], [(_, Step::Kill(0))]));
    fs::remove_file(file).unwrap();
}

#[test]
fn the_reference_passes_any_schedule_in_the_simulation() {
    labsystem::lab("real", "a schedule").kv(Some(2000)).virtual_time_only().run_kv(|kv| {
        follow(kv, &Schedule::draw(labrt::rand::seed(), kv.len(), 14_000));
    });
}
