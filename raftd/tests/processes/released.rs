//! The data and the messages of the released `raftd`.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::Arc;

use labhost::{Event, frame, net, resp, wire};
use labreal::{Cluster, Options};
use labrt::{node::Node, sim};

use crate::{RAFTD, call, eventually, figure, options};

/// The folder is described in `staff/stored`.
#[test]
fn the_data_of_a_released_cluster_opens_whole() {
    let options = Options { checked: false, ..options("released", 3) };
    let _ = fs::remove_dir_all(&options.folder);
    fs::create_dir_all(&options.folder).unwrap();
    let archive = concat!(env!("CARGO_MANIFEST_DIR"), "/../staff/stored/fc4ec35/raftd.tar.gz");
    assert!(
        Command::new("tar")
            .args(["-xzf", archive])
            .current_dir(&options.folder)
            .status()
            .unwrap()
            .success()
    );

    let cluster = Cluster::start(options).unwrap();
    let mut connection = eventually(|| cluster.connect(0).ok());
    let mut get = |key: &str| resp::call(&mut connection, &["GET", key]).unwrap();
    let mut log = String::new();
    for n in 0..20 {
        assert_eq!(get(&format!("key{n}")), format!("value {n}"));
        log += &(n.to_string() + ";");
    }
    assert_eq!([get("log"), get("empty"), get("键")], [log.as_str(), "", "é ü"]);

    // One server at a time begins to use Lab 6.
    for server in cluster.servers() {
        assert_eq!(figure(&cluster, server, "has_extensions"), 0);
        cluster.stop_one(server);
        let mut switch = Command::new(RAFTD);
        switch.args(["serve", "--extensions"]).arg(cluster.path(server, ".toml"));
        let mut switch = switch.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut events = BufReader::new(switch.stdout.take().unwrap()).lines();
        assert!(events.any(|line| line.unwrap().contains("Ready")));
        switch.wait().unwrap(); // it stops when its input is closed
        cluster.revive(server).unwrap();
        assert_eq!(figure(&cluster, server, "has_extensions"), 1);
        assert_eq!(call(&cluster, 1, &["GET", "log"]), log);
    }
}

#[derive(Debug, PartialEq, Eq)]
struct Frame {
    number: u64,
    body: Vec<u8>,
}

impl Frame {
    fn read(from: &mut impl std::io::Read) -> Option<Frame> {
        let mut body = Vec::new();
        let number = frame::read(from, 1 << 20, &mut body).ok()?;
        Some(Frame { number, body })
    }

    fn send(&self, to: &mut TcpStream) {
        to.write_all(&frame::encode(self.number, &[&self.body]).unwrap()).unwrap();
    }
}

/// The file is described in `staff/stored`.
fn recorded_frames() -> Vec<Frame> {
    let mut rest = include_bytes!("../../../staff/stored/fc4ec35/raftd-wire.bin").as_slice();
    std::iter::from_fn(|| Frame::read(&mut rest)).collect()
}

#[test]
fn the_requests_of_a_released_leader_get_the_same_replies() {
    let outcome = sim::run(sim::Config::with_seed(0), || {
        let (network, node) = (labrpc::Network::new(), Node::current());
        let ends = (0..3).map(|to| network.client_end(&node, &format!("S{to}"))).collect();
        let server = (labsystem::SYSTEM.kv)(ends, 2, Arc::default(), None);
        let mut methods = Vec::new();
        for [request, expected] in recorded_frames()[3..].as_chunks().0 {
            let (method, request) = wire::split(&request.body).unwrap();
            let reply = labrpc::harness::dispatch(&server.service(), method, request).unwrap();
            // The released server had become a candidate itself, so only the term is the same.
            let compared = if method == "Raft.RequestVote" { 1 } else { reply.len() };
            assert_eq!(reply[..compared], expected.body[..compared], "{method}");
            methods.push(method.to_owned());
        }
        assert_eq!(methods.len(), 11);
        assert_eq!(server.raft().view().unwrap().commit_index.0, 14);
    });
    outcome.result.unwrap();
}

#[test]
fn a_server_greets_and_welcomes_a_released_one() {
    let frames = recorded_frames();
    let [refusal, hello, welcome, ..] = &frames[..] else { panic!("the file is too short") };
    let released = TcpListener::bind(net::loopback(0)).unwrap();
    let start = |me: usize| {
        let folder = options(&format!("released-S{me}"), 3).folder;
        let _ = fs::remove_dir_all(&folder);
        fs::create_dir_all(&folder).unwrap();
        // S1 calls this test in place of S2. All other calls go to a listener that never answers.
        let silent = TcpListener::bind(net::loopback(0)).unwrap();
        let [unanswered, s2] = [&silent, &released].map(|it| it.local_addr().unwrap().to_string());
        let servers = [&unanswered, &unanswered, &s2];
        let settings = format!(
            "cluster = 'released'\nservers = {servers:?}\nme = {me}\ndata = 'data'\nsupervised = true\n\
             listen = '127.0.0.1:0'\nclients = '127.0.0.1:0'\ncall_timeout_ms = 60000"
        );
        fs::write(folder.join("S.toml"), settings).unwrap();
        let mut server = Command::new(RAFTD);
        server.args(["serve", "--no-extensions"]).arg(folder.join("S.toml"));
        (server.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap(), silent)
    };

    let (mut caller, _silent) = start(1);
    loop {
        let mut connection = released.accept().unwrap().0;
        match Frame::read(&mut connection).unwrap() {
            Frame { number: 2, .. } => refusal.send(&mut connection),
            second_attempt => break assert_eq!(second_attempt, *hello),
        }
    }
    caller.wait().unwrap();

    let (mut server, _silent) = start(2);
    let mut lines = BufReader::new(server.stdout.take().unwrap()).lines();
    let ready = lines.find_map(|line| serde_json::from_str(&line.unwrap()).ok());
    let Some(Event::Ready(address, _)) = ready else { panic!("the server does not start") };
    let mut connection = TcpStream::connect(address).unwrap();
    hello.send(&mut connection);
    assert_eq!(Frame::read(&mut connection).unwrap(), *welcome);
    server.wait().unwrap();
}
