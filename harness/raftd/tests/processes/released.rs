//! The data and the messages of the released `raftd`.

use std::fs;
use std::io::{BufRead as _, BufReader, Write as _};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;

use labhost::{Event, frame, net, resp, wire};
use labreal::{Cluster, Options};
use labrt::{node::Node, sim};

use crate::copies::{ADVICE, accept, lock_time};
use crate::folders::shell;
use crate::members::member;
use crate::{RAFTD, call, eventually, figure, options};

/// Its README describes the files.
const STORED: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../staff/stored");

/// Puts the data of a release's cluster into a new folder with this name.
fn unpack(archive: &str, name: &str, servers: usize) -> Options {
    let options = Options { checked: false, ..options(name, servers) };
    let _ = fs::remove_dir_all(&options.folder);
    fs::create_dir_all(&options.folder).unwrap();
    let mut tar = Command::new("tar");
    tar.args(["-xzf", &format!("{STORED}/{archive}.tar.gz")]).current_dir(&options.folder);
    assert!(tar.status().unwrap().success());
    options
}

/// Checks the keys that each stored cluster has, and returns the value of `log`.
fn expect_all_keys(cluster: &Cluster, server: usize) -> String {
    let mut connection = eventually(|| cluster.connect(server).ok());
    let mut get = |key: &str| resp::call(&mut connection, &["GET", key]).unwrap();
    let mut log = String::new();
    for n in 0..20 {
        assert_eq!(get(&format!("key{n}")), format!("value {n}"));
        log += &(n.to_string() + ";");
    }
    assert_eq!([get("log"), get("empty"), get("键")], [log.as_str(), "", "é ü"]);
    log
}

#[test]
fn the_data_of_a_released_cluster_with_lab_6_keeps_its_members() {
    let cluster = Cluster::start(unpack("9ef42a1c/raftd", "released-members", 4)).unwrap();
    for server in 0..3 {
        expect_all_keys(&cluster, server);
        assert_eq!(figure(&cluster, server, "has_extensions"), 1);
    }
    assert_eq!(member(&cluster, &["list"]), ["S0", "S1", "S2"]);
}

#[test]
fn the_data_of_a_released_cluster_opens_whole() {
    let cluster = Cluster::start(unpack("fc4ec35/raftd", "released", 3)).unwrap();
    let log = expect_all_keys(&cluster, 0);

    // One server at a time begins to use Lab 6.
    for server in cluster.servers() {
        assert_eq!(figure(&cluster, server, "has_extensions"), 0);
        cluster.stop_one(server);
        let mut switch = Command::new(RAFTD);
        switch.args(["serve", "--extensions"]).arg(cluster.path(server, ".toml"));
        switch.stderr(log_file(&cluster.path(server, ".switch.log")));
        let mut switch = switch.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut events = BufReader::new(switch.stdout.take().unwrap()).lines();
        assert!(events.any(|line| line.unwrap().contains("Ready")));
        switch.wait().unwrap(); // it stops when its input is closed
        cluster.revive(server).unwrap();
        assert_eq!(figure(&cluster, server, "has_extensions"), 1);
        assert_eq!(call(&cluster, 1, &["GET", "log"]), log);
    }
}

/// Unpacks a backup of release 2027.6, changes it, and expects every server to refuse it.
fn refused_backup(name: &str, change: &str) -> Cluster {
    let options = unpack("raftd-2027.6", name, 3);
    let changed = Command::new("sh").args(["-ec", change]).current_dir(&options.folder).status();
    assert!(changed.unwrap().success());
    let cluster = Cluster::start(options).unwrap();
    for _ in 0..2 {
        cluster.heal().unwrap();
        for _ in cluster.servers() {
            let words = eventually(|| cluster.ensure_running().err()).to_string();
            assert!(words.contains(ADVICE), "{change}: {words}");
        }
    }
    cluster
}

/// Without `accepted`, the backup is like one of releases 2027.4 and 2027.5.
#[test]
fn a_backup_of_an_earlier_release_opens_once_the_operator_accepts_it() {
    for change in ["true", "rm S?/accepted", "rm S?/accepted S?/used"] {
        let cluster = refused_backup("released-backup", change);
        cluster.servers().for_each(|server| accept(&cluster, server));
        // A container may do this before each start.
        shell(&cluster, "sleep 0.1; chown -R $(id -u) S0 S1 S2");
        cluster.heal().unwrap();
        cluster.servers().for_each(|server| drop(expect_all_keys(&cluster, server)));
    }
}

#[test]
fn folders_of_release_2027_6_that_have_stayed_in_place_need_no_step() {
    let cluster = refused_backup("released-in-place", "touch S?/*");
    for server in cluster.servers() {
        let mark = cluster.path(server, "/accepted");
        let line = fs::read_to_string(&mark).unwrap();
        let ["1", _, id] = line.split(' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        fs::write(&mark, format!("1 {} {id}", lock_time(&cluster, server))).unwrap();
    }
    for server in [0, 1] {
        cluster.revive(server).unwrap();
    }
    expect_all_keys(&cluster, 0);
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

fn recorded_frames(release: &str) -> Vec<Frame> {
    let mut file = fs::File::open(format!("{STORED}/{release}/raftd-wire.bin")).unwrap();
    std::iter::from_fn(|| Frame::read(&mut file)).collect()
}

#[test]
fn the_requests_of_a_released_leader_get_the_same_replies() {
    let outcome = sim::run(sim::Config::with_seed(0), || {
        let (network, node) = (labrpc::Network::new(), Node::current());
        let ends = (0..3).map(|to| network.client_end(&node, &format!("S{to}"))).collect();
        let server = (labsystem::SYSTEM.kv)(ends, 2, Arc::default(), None);
        let mut methods = Vec::new();
        for [request, expected] in recorded_frames("fc4ec35")[3..].as_chunks().0 {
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

/// A server's warnings would look like errors in the output of a passing test.
fn log_file(path: &Path) -> fs::File {
    fs::File::create(path).unwrap()
}

/// A server whose calls go to a listener that never answers.
struct Lone {
    process: Child,
    _silent: TcpListener,
}

impl Lone {
    fn start(folder: &Path, me: usize, size: usize) -> Lone {
        let silent = TcpListener::bind(net::loopback(0)).unwrap();
        let servers = vec![silent.local_addr().unwrap().to_string(); size];
        let settings = format!(
            "cluster = 'released'\nservers = {servers:?}\nme = {me}\ndata = 'S{me}'\nsupervised = true\n\
             listen = '127.0.0.1:0'\nclients = '127.0.0.1:0'\ncall_timeout_ms = 60000"
        );
        fs::write(folder.join("S.toml"), settings).unwrap();
        let mut server = Command::new(RAFTD);
        server.arg("serve").arg(folder.join("S.toml"));
        server.stderr(log_file(&folder.join(format!("S{me}.log"))));
        let process = server.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        Lone { process, _silent: silent }
    }

    fn connect(&mut self) -> TcpStream {
        let mut lines = BufReader::new(self.process.stdout.as_mut().unwrap()).lines();
        let ready = lines.find_map(|line| serde_json::from_str(&line.unwrap()).ok());
        let Some(Event::Ready(address, _)) = ready else { panic!("the server does not start") };
        TcpStream::connect(address).unwrap()
    }

    fn stop(mut self) {
        self.process.wait().unwrap(); // it stops when its input is closed
    }
}

/// The fixture of wire version 4: S0 of that cluster, at position 5 of its run 7, greets S2 and sends every recorded
/// request.
#[test]
fn servers_exchange_their_positions() {
    let frames = recorded_frames("9ef42a1c");
    let mut server = Lone::start(&unpack("9ef42a1c/raftd", "positions", 4).folder, 2, 4);
    let mut connection = server.connect();
    Frame { number: 4, body: [&frames[0].body[..], &[7, 5, 5, 0, 0, 0]].concat() }
        .send(&mut connection);
    let welcome = Frame::read(&mut connection).unwrap();
    let report = welcome.body.strip_prefix(&frames[1].body[..]).unwrap();
    let [_run, now, start, 0, 0, 0]: [u64; 6] = labgob::from_bytes(report).unwrap() else {
        panic!("S0 was seen")
    };
    assert!(welcome.number == 4 && now == start && start > 0);

    let at = |frame: &Frame, saves: u64| Frame {
        number: frame.number,
        body: [&frame.body[..], &saves.to_le_bytes()].concat(),
    };
    let mut position = now;
    for [request, expected] in frames[2..].as_chunks().0 {
        // A server that has just started refuses to vote.
        position = eventually(|| {
            at(request, 5).send(&mut connection);
            let reply = Frame::read(&mut connection).unwrap();
            let saves = u64::from_le_bytes(*reply.body.last_chunk().unwrap());
            (saves >= position && reply == at(expected, saves)).then_some(saves)
        });
    }
    assert!(position > now, "S2 has saved its vote and the snapshot");
    server.stop();
}
