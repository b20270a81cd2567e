//! Lab 6 in real processes.

use std::net::TcpListener;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::{fs, thread};

use labhost::resp;
use labreal::Cluster;

use crate::{call, eventually, extended, figure, raftd};

/// Runs `raftd member` on S0, again if a slow machine lets it time out. Returns the first word of each line.
pub(crate) fn member(cluster: &Cluster, words: &[&str]) -> Vec<String> {
    let server = eventually(|| cluster.address(0)).to_string();
    let run = || raftd(&[&["member"], words, &["--server", &server]].concat());
    let list = eventually(|| Some(run()).filter(|output| !output.contains("repeat the command")));
    list.lines().map(|line| line.split(' ').next().unwrap().to_owned()).collect()
}

#[test]
fn a_damaged_server_is_replaced_while_a_client_writes() {
    let cluster = &extended("replace", 4, 1);
    let is_done = &AtomicBool::new(false);
    let written = thread::scope(|scope| {
        let writer = scope.spawn(|| {
            let mut connection = eventually(|| cluster.connect(0).ok());
            let mut count = 0;
            while !is_done.load(Relaxed) {
                count += 1;
                let length = resp::call(&mut connection, &["APPEND", "k", "x"]).unwrap();
                assert_eq!(length, count.to_string());
            }
            count
        });
        eventually(|| (figure(cluster, 2, "snapshot_bytes") > 0).then_some(()));
        cluster.kill(2);
        fs::write(cluster.path(2, "/state"), "raftd 1\n").unwrap();
        let removed = member(cluster, &["remove", "2"]);
        let added = member(cluster, &["add", "3", &cluster.peer_address(3).unwrap().to_string()]);
        is_done.store(true, Relaxed);
        assert_eq!(removed, ["S0", "S1"]);
        assert_eq!(added, ["S0", "S1", "S3"]);
        writer.join().unwrap()
    });

    // The new server is now needed for a majority, also after a restart.
    cluster.kill_all();
    cluster.revive(0).unwrap();
    cluster.revive(3).unwrap();
    assert_eq!(call(cluster, 3, &["APPEND", "k", "x"]), (written + 1).to_string());
    assert_eq!(member(cluster, &["list"]), ["S0", "S1", "S3"]);
}

#[test]
fn a_change_that_makes_no_sense_is_refused() {
    let cluster = extended("nonsense", 1, 0);
    let server = eventually(|| cluster.address(0)).to_string();
    let silent = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = silent.local_addr().unwrap().to_string();
    for (words, refusal) in [
        (&["remove", "0"][..], "at least one voter"),
        (&["add", "0", &address], "a new server needs a new number"),
        (&["add", "32", &address], "from 0 to 31"),
        (&["add", "1", &address.replace("127.0.0.1", "0.0.0.0")], "needs `certs`"),
        (&["add", "1", &address], "start it with `--join`"),
        (&["remove", "9"], "raftd: S9 is not a member"),
    ] {
        let output = raftd(&[&["member", "--server", &server], words].concat());
        assert!(output.contains(refusal), "{output}");
    }
    assert_eq!(member(&cluster, &["list"]), ["S0"]);
}

#[test]
fn a_removed_number_returns_only_with_its_data() {
    let cluster = &extended("return", 2, 1);
    let add = ["add", "1", &cluster.peer_address(1).unwrap().to_string()];
    for _ in 0..2 {
        assert_eq!(member(cluster, &add), ["S0", "S1"]);
        assert_eq!(member(cluster, &["remove", "1"]), ["S0"]);
    }
    assert_eq!(member(cluster, &["remove", "1"]), ["S0"], "a command can be repeated");

    cluster.kill(1);
    fs::remove_dir_all(cluster.path(1, "")).unwrap();
    cluster.revive(1).unwrap();
    assert!(eventually(|| cluster.ensure_running().err()).to_string().contains("missing or empty"));
    labhost::init_unchecked(&cluster.path(1, "")).unwrap();
    cluster.revive(1).unwrap();
    eventually(|| cluster.address(1));
    let server = eventually(|| cluster.address(0)).to_string();
    let output = raftd(&[&["member", "--server", &server], &add[..]].concat());
    assert!(output.contains("a new server needs a new number"), "{output}");
    assert_eq!(member(cluster, &["list"]), ["S0"]);
}

/// On a busy machine, a server may fall back to a read through the log, so this tries until none does.
#[test]
fn every_server_reads_the_last_write_without_a_log_entry() {
    let cluster = extended("reads", 3, 0);
    let mut count = 0;
    eventually(|| {
        count += 1;
        call(&cluster, 0, &["SET", "k", &count.to_string()]);
        let (_, leader) = cluster.leader()?;
        let before = figure(&cluster, leader, "last_index");
        for server in cluster.servers() {
            assert_eq!(call(&cluster, server, &["GET", "k"]), count.to_string());
        }
        (figure(&cluster, leader, "last_index") == before).then_some(())
    });
}

#[test]
fn a_leader_that_is_stopped_hands_over() {
    let cluster = extended("transfer", 3, 0);
    eventually(|| {
        cluster.heal().unwrap();
        call(&cluster, 0, &["SET", "k", "v"]);
        let (_, leader) = cluster.leader()?;
        cluster.stop_one(leader);
        fs::read_to_string(cluster.path(leader, ".log")).unwrap().find("hands the leadership to")
    });
}
