//! The reference in real processes. No test here fails because the machine is slow.

#![expect(clippy::unwrap_used, reason = "helpers of tests")]

mod copies;
mod folders;
mod libraries;
mod members;
mod protocol;
mod recovery;
mod released;
mod waiting;

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use labhost::resp;
use labreal::{Cluster, Options, trial};
use labstress::real::{Link, Op, RealTest, Schedule, Step, follow};

const RAFTD: &str = env!("CARGO_BIN_EXE_raftd");

fn cluster(name: &str, servers: usize) -> Cluster {
    founded(Cluster::start_empty(options(name, servers)).unwrap())
}

/// Starts a cluster that uses the extensions of Lab 6. The last `spares` servers wait to be added.
fn extended(name: &str, servers: usize, spares: usize) -> Cluster {
    let options = Options { checked: false, ..options(name, servers) };
    founded(Cluster::start_with_spares(options, spares).unwrap())
}

/// Waits until the founders have met each other, after which any of them may be killed.
fn founded(cluster: Cluster) -> Cluster {
    for server in cluster.servers().filter(|_| cluster.servers().len() > 1) {
        eventually(|| (!call(&cluster, server, &["INFO"]).contains("waits_for")).then_some(()));
    }
    cluster
}

/// Sends a command to a server on a new connection.
fn call(cluster: &Cluster, server: usize, words: &[&str]) -> String {
    resp::call(&mut eventually(|| cluster.connect(server).ok()), words).unwrap()
}

/// Returns a figure of `INFO`.
fn figure(cluster: &Cluster, server: usize, name: &str) -> u64 {
    let info = call(cluster, server, &["INFO"]);
    let value = info.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(':'));
    value.unwrap().parse().unwrap()
}

fn options(name: &str, servers: usize) -> Options {
    let (program, folder) = (RAFTD.into(), Path::new(env!("CARGO_TARGET_TMPDIR")).join(name));
    Options {
        program,
        folder,
        servers,
        max_raft_state: 2000,
        port: None,
        proxies: true,
        checked: true,
    }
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

/// Sends a signal to S0.
fn signal(cluster: &Cluster, name: &str) {
    let kill = format!("kill -{name} {}", cluster.pid(0).unwrap());
    assert!(Command::new("sh").args(["-c", &kill]).status().unwrap().success());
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
    let commands = b"PING\r\nget k\r\n*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\n\xff\0\r\nAPPEND k x\r\nGET k\r\nTTL k\r\nQUIT\r\n";
    let replies =
        r"+PONG\r\n$-1\r\n+OK\r\n+OK\r\n$3\r\n\xff\x00x\r\n-ERR unknown command \'ttl\'\r\n+OK\r\n";
    assert_eq!(converse(&cluster, "clients at ", commands), replies);
    let head = converse(&cluster, "metrics at ", b"HEAD /metrics HTTP/1.1\r\n\r\n");
    assert!(head.starts_with("HTTP/1.1 200") && head.ends_with(r"\r\n\r\n"), "{head}");
    let padded = "\r\n".repeat(100_000) + "HEAD /metrics HTTP/1.1\r\n\r\n";
    assert_eq!(converse(&cluster, "metrics at ", padded.as_bytes()), head);
    let request = b"GET /metrics?a=b HTTP/1.1\r\n\r\n";
    assert!(converse(&cluster, "metrics at ", request).contains(r"\nraftd_commands_total 7\n"));
    assert_eq!(converse(&cluster, "servers at ", request), "");
    let log = || fs::read_to_string(cluster.path(0, ".log")).unwrap();
    eventually(|| log().find("S0 refuses 127.0.0.1: no valid handshake"));
    cluster.stop();
    assert!(log().ends_with("S0 stops\n"));
}

#[test]
fn a_cluster_cannot_change_its_size() {
    drop(cluster("size", 1));
    let error = Cluster::start(options("size", 3)).err().unwrap();
    assert!(error.to_string().contains("use `-n 1`"), "{error}");
    Cluster::start(options("size", 1)).unwrap();
}

#[test]
fn writes_through_any_server_survive_a_power_loss() {
    let cluster = cluster("power", 3);
    let address = |server| eventually(|| cluster.address(server)).to_string();
    for server in cluster.servers() {
        let reply = raftd(&["append", "k", &server.to_string(), "--server", &address(server)]);
        assert_eq!(reply, "OK\n");
    }
    cluster.lose_power().unwrap();
    cluster.heal().unwrap();
    assert_eq!(raftd(&["get", "k", "--server", &address(1)]), "012\n");
}

#[test]
fn servers_and_clients_take_host_names() {
    let cluster = cluster("names", 2);
    cluster.kill_all();
    for server in cluster.servers() {
        let config = cluster.path(server, ".toml");
        let settings = fs::read_to_string(&config).unwrap();
        assert!(settings.contains("127.0.0.1"));
        fs::write(&config, settings.replace("127.0.0.1", "localhost")).unwrap();
        cluster.revive(server).unwrap();
    }
    let name = |server| format!("localhost:{}", eventually(|| cluster.address(server)).port());
    assert_eq!(raftd(&["put", "k", "named", "--server", &name(0)]), "OK\n");
    assert_eq!(raftd(&["get", "k", "--server", &name(1)]), "named\n");
    assert!(raftd(&["get", "k", "--server", "localhost"]).contains("and a port"));
}

#[test]
fn a_power_loss_drops_a_save_that_was_not_synced() {
    let cluster = cluster("unsynced", 1);
    let call = |words| call(&cluster, 0, words);
    call(&["SET", "k", "synced"]);
    let file = cluster.path(0, "/state");
    let before = fs::read(&file).unwrap();
    call(&["SET", "k", "cached"]);
    cluster.kill(0);
    // Puts the mark back to where it is until the sync returns. `accepted` would not know of that save, and may be empty.
    fs::write(cluster.path(0, "/accepted"), "").unwrap();
    fs::File::options().write(true).open(file).unwrap().write_all(&before[..24]).unwrap();
    trial::run(&cluster, &Schedule(vec![(0, Step::PowerLoss)])).unwrap();
    cluster.heal().unwrap();
    assert_eq!(call(&["GET", "k"]), "synced");
}

#[test]
fn a_leader_that_is_killed_paused_or_cut_off_is_replaced() {
    let cluster = cluster("faults", 3);
    for fault in [Step::Kill(0), Step::Pause(0), Step::Links(vec![0], vec![1, 2], Link::Cut)] {
        let (_, old) = eventually(|| cluster.leader());
        trial::inject(&cluster, old, &fault).unwrap();
        eventually(|| cluster.leader().filter(|(_, leader)| *leader != old));
        trial::inject(&cluster, old, &Step::Heal).unwrap();
        resp::call(&mut eventually(|| cluster.connect(old).ok()), &["GET", "k"]).unwrap();
    }
}

#[test]
fn servers_report_their_recovery_and_their_leader() {
    let cluster = cluster("roles", 2);
    let logs = |server, text: &str| {
        fs::read_to_string(cluster.path(server, ".log")).unwrap().contains(text)
    };
    let names = |server, leader: &str| {
        call(&cluster, server, &["INFO"]).contains(&format!("\nleader:{leader}\r"))
    };
    let agree = |&(term, leader): &(u64, usize)| {
        logs(leader, &format!("is the leader in T{term}\n"))
            && logs(1 - leader, &format!("follows S{leader} in T{term}\n"))
            && cluster.servers().all(|server| names(server, &format!("S{leader}")))
    };
    eventually(|| cluster.leader().filter(agree));
    assert!(logs(0, "S0 starts without data") && !logs(0, "S0 recovers"));

    cluster.kill_all();
    fs::remove_file(cluster.path(0, ".log")).unwrap();
    cluster.revive(0).unwrap();
    eventually(|| logs(0, "S0 is a candidate").then_some(()));
    assert!(logs(0, "S0 recovers") && logs(0, "with a log that ends at") && names(0, "unknown"));
    cluster.heal().unwrap();
    eventually(|| cluster.leader().filter(agree));
}

#[test]
fn the_log_and_info_show_a_follower_fall_behind_and_catch_up() {
    let cluster = cluster("behind", 3);
    let log = |server| fs::read_to_string(cluster.path(server, ".log")).unwrap();
    let follower = || {
        let info = call(&cluster, cluster.leader()?.1, &["INFO"]);
        info.lines().find(|line| line.starts_with("follower_S2:")).map(str::to_owned)
    };
    cluster.kill(2);
    eventually(|| {
        call(&cluster, 0, &["SET", "k", &"x".repeat(3000)]);
        (0..2).all(|server| figure(&cluster, server, "snapshot_bytes") > 0).then_some(())
    });
    eventually(|| follower().filter(|line| !line.contains("lag=0") && line.ends_with("answers=0")));
    assert!(!(log(0) + &log(1)).contains("Snapshot to S2"));

    cluster.revive(2).unwrap();
    eventually(|| log(2).find("S2 installs a snapshot up to"));
    for fact in ["sends Raft.InstallSnapshot to S2", "it answers again"] {
        eventually(|| (log(0) + &log(1)).find(fact));
    }
}

#[test]
fn followers_record_each_other_without_an_election() {
    let cluster = cluster("strangers", 3);
    for (server, peer) in [(0, 1), (1, 2), (2, 0)] {
        let identity = || fs::read_to_string(cluster.path(server, "/identity")).ok();
        eventually(|| identity()?.find(&format!("\"{peer}\":")));
    }
}

#[test]
fn the_version_names_the_release() {
    let release = include_str!("../../../../grade/workspace/RELEASE").trim();
    assert_eq!(raftd(&["--version"]), format!("raftd 0.1.0 (raftlab {release})\n"));
}

#[test]
fn a_signal_stops_a_server_that_is_still_starting() {
    let cluster = cluster("starting", 1);
    eventually(|| cluster.address(0));
    cluster.kill(0);
    let file = cluster.path(0, "/state");
    fs::remove_file(&file).unwrap();
    assert!(Command::new("mkfifo").arg(&file).status().unwrap().success());
    cluster.revive(0).unwrap();
    // This returns when the server opens its state, which it then reads indefinitely.
    let _pipe = fs::File::create(&file).unwrap();
    fs::remove_file(&file).unwrap();
    signal(&cluster, "TERM");
    assert!(eventually(|| cluster.ensure_running().err()).to_string().contains("SIGTERM"));
}

#[test]
fn the_settings_limit_idle_clients_and_messages() {
    let cluster = cluster("settings", 2);
    cluster.kill_all();
    let mut config = fs::File::options().append(true).open(cluster.path(0, ".toml")).unwrap();
    config.write_all(b"client_timeout_ms = 50\nmax_message = 5\n").unwrap();
    cluster.revive(0).unwrap();
    let mut silent = TcpStream::connect(eventually(|| cluster.address(0))).unwrap();
    silent.set_nonblocking(true).unwrap();
    assert_eq!(eventually(|| silent.read(&mut [0]).ok()), 0);
    let log = || fs::read_to_string(cluster.path(0, ".log")).unwrap();
    eventually(|| log().find("limit of 5 bytes"));
}

#[test]
fn a_server_that_ends_leaves_the_schedule_but_is_blamed_only_for_an_abort() {
    for (name, title) in [("ABRT", Some("a server aborted")), ("KILL", None)] {
        let cluster = cluster(name, 1);
        signal(&cluster, name);
        let outcome = trial::run(&cluster, &Schedule::default()).ok();
        assert_eq!(outcome.map(|outcome| outcome.failure.unwrap().title).as_deref(), title);
        fs::remove_file(cluster.path(0, "").with_file_name("schedule")).unwrap();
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
    let message = last_words();
    assert!(message.contains("the header is damaged") && message.contains("raftd member add"));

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

/// A busy machine has stretched this schedule: for minutes, a leader that is cut off logs the retries of its clients.
#[test]
fn the_reference_passes_a_stretched_schedule_in_the_simulation() {
    let cut = [(vec![0], vec![1, 2]), (vec![1, 2], vec![0])];
    let mut steps = vec![(2000, Step::FindLeader)];
    steps.extend(cut.map(|(from, to)| (2000, Step::Links(from, to, Link::Cut))));
    let put = Op::Put("x".to_owned(), "v".repeat(1000));
    steps.extend((0..3).map(|client| (2001, Step::Command(0, client, put.clone()))));
    steps.push((150_000, Step::Heal));
    let (schedule, lab) = (Schedule(steps), labsystem::lab("real", "a stretched schedule"));
    let test = RealTest { name: "stretched", servers: 3, max_raft_state: Some(200) };
    test.simulated(lab, &schedule).run_kv(move |kv| follow(kv, &schedule));
}
