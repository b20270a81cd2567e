//! Clients and servers that are gone.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::{Shutdown, TcpStream};

use labhost::resp;
use labreal::Cluster;

use crate::{call, cluster, eventually, extended};

/// Calls to a paused server would take an hour here, so a client that waits for one fails the test.
fn is_served_past_a_paused_server(cluster: &Cluster) {
    cluster.kill_all();
    for server in cluster.servers() {
        let file = cluster.path(server, ".toml");
        let settings = fs::read_to_string(&file).unwrap();
        assert!(settings.contains("timeout_ms = 1000\n"));
        fs::write(&file, settings.replace("timeout_ms = 1000\n", "timeout_ms = 3600000\n"))
            .unwrap();
    }
    cluster.heal().unwrap();
    // The leader, and each follower.
    for rank in 0..3 {
        cluster.servers().for_each(|server| drop(call(cluster, server, &["SET", "k", "before"])));
        let paused = (eventually(|| cluster.leader()).1 + rank) % 3;
        cluster.pause(paused);
        for server in cluster.servers().filter(|server| *server != paused) {
            call(cluster, server, &["GET", "k"]);
            call(cluster, server, &["SET", "k", "during"]);
        }
        cluster.revive(paused).unwrap();
    }
}

#[test]
fn no_client_waits_for_a_paused_server() {
    is_served_past_a_paused_server(&cluster("paused", 3));
}

#[test]
fn no_client_waits_for_a_paused_server_with_lab_6() {
    is_served_past_a_paused_server(&extended("paused-6", 3, 0));
}

#[test]
fn the_command_of_a_client_that_has_left_is_not_retried() {
    let cluster = cluster("left", 2);
    cluster.kill_all();
    cluster.revive(0).unwrap();
    let mut socket = TcpStream::connect(eventually(|| cluster.address(0))).unwrap();
    socket.write_all(b"APPEND k x\r\n").unwrap();
    socket.shutdown(Shutdown::Write).unwrap();
    let mut answer = String::new();
    socket.read_to_string(&mut answer).unwrap();
    assert!(
        answer.starts_with("-ERR the connection was closed while a command waited"),
        "{answer}"
    );

    cluster.heal().unwrap();
    call(&cluster, 0, &["APPEND", "k", "y"]);
    assert_eq!(call(&cluster, 0, &["GET", "k"]), "y");
}

#[test]
fn the_write_of_a_client_that_has_left_does_not_undo_a_later_one() {
    let cluster = extended("overtaken", 1, 0);
    let mut open = eventually(|| cluster.connect(0).ok());
    resp::call(&mut open, &["SET", "k", "first"]).unwrap();
    let address = cluster.address(0).unwrap();
    for _ in 0..10 {
        // The server finds all these commands at once, most of them on connections that it has yet to accept.
        cluster.pause(0);
        for _ in 0..20 {
            TcpStream::connect(address).unwrap().write_all(b"SET k abandoned\r\n").unwrap();
        }
        open.get_mut().send(b"SET k later\r\n").unwrap();
        cluster.revive(0).unwrap();
        resp::read_reply(&mut open).unwrap().unwrap();
        for _ in 0..20 {
            assert_eq!(call(&cluster, 0, &["GET", "k"]), "later");
        }
    }
}
