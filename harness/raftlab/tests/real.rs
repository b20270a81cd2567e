//! A service in real processes. Each server is this test binary, running only the test `server`.

#![cfg(unix)]
#![expect(clippy::unwrap_used, clippy::disallowed_methods, reason = "tests outside a simulation")]

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::PathBuf;
use std::process::{Child, Command};
use std::time::Duration;
use std::{env, fs};

use lablog::lines::{Lines, Listener};
use raftlab::boot::{Env, SnapshotWrite};
use raftlab::net::{Rpc, Service};
use raftlab::real::Cluster;
use serde::{Deserialize, Serialize};

/// Stores bytes in the persister and in a file, and returns what both held before. Empty bytes make the server exit.
#[derive(Serialize, Deserialize)]
struct Swap(Vec<u8>);

impl Rpc for Swap {
    const METHOD: &'static str = "Swap";
    type Reply = Vec<u8>;
}

#[derive(Serialize, Deserialize)]
struct Internal;

impl Rpc for Internal {
    const METHOD: &'static str = "Internal";
    type Reply = ();
}

/// Creates a file with this name.
#[derive(Serialize, Deserialize)]
struct Touch(u8);

impl Rpc for Touch {
    const METHOD: &'static str = "Touch";
    type Reply = ();
}

fn start(env: Env) -> Service {
    assert!(env.peers[env.me.0].call(&Internal).is_err());
    let mut names = raftlab::fs::read_dir(".").unwrap().flatten().map(|entry| entry.file_name());
    assert!(names.all(|name| !name.to_string_lossy().starts_with("raftlab-volume")));
    let touch =
        |Touch(name)| raftlab::fs::File::create(name.to_string()).unwrap().sync_all().unwrap();
    Service::new().on(touch).on(|Internal| ()).on(move |Swap(bytes)| {
        if bytes.is_empty() {
            raftlab::exit();
        }
        let file = raftlab::fs::read("/value").unwrap_or_default();
        let before = [env.persister.read_snapshot(), file].concat();
        raftlab::fs::write("value", &bytes).unwrap();
        env.persister.save(Vec::new(), SnapshotWrite::Replace(bytes));
        before
    })
}

/// Serves if `SERVER` is set, and otherwise checks that there is no server 9.
#[test]
fn server() {
    let Ok(me) = env::var("SERVER") else {
        let error = Processes::new(2, "").cluster.serve(9, &[], start).unwrap_err();
        return assert_eq!(error.to_string(), "invalid server number 9: expected 0 to 1");
    };
    let cluster = Cluster::read("cluster.toml").unwrap();
    cluster.serve(me.parse().unwrap(), &[Swap::METHOD, Touch::METHOD], start).unwrap();
}

fn eventually<T>(mut attempt: impl FnMut() -> Option<T>) -> T {
    let found = (0..12_000).find_map(|_| {
        std::thread::sleep(Duration::from_millis(10));
        attempt()
    });
    found.expect("it happens within two minutes")
}

/// Discards the client's warnings, which would look like errors in the output of a passing test.
struct Quiet;

impl Listener for Quiet {
    fn wants(&self, _: &tracing::Metadata<'_>) -> bool {
        false
    }

    fn hear(&self, _: &tracing::Event<'_>) {}
}

struct Processes {
    folder: tempfile::TempDir,
    cluster: Cluster,
    addresses: Vec<SocketAddr>,
}

struct Server(Child, PathBuf);

impl Processes {
    fn new(servers: usize, settings: &str) -> Processes {
        let _ = tracing::subscriber::set_global_default(Lines(Quiet));
        let ports: Vec<_> = (0..servers).map(|_| TcpListener::bind("127.0.0.1:0")).collect();
        let addresses: Vec<_> = ports.iter().flatten().flat_map(TcpListener::local_addr).collect();
        let servers: Vec<_> = addresses.iter().map(ToString::to_string).collect();
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("cluster.toml");
        let common = "cluster = 'c'\ndata = '.'\ncall_timeout_ms = 10000";
        fs::write(&file, format!("{common}\nservers = {servers:?}\n{settings}")).unwrap();
        Processes { folder, cluster: Cluster::read(file).unwrap(), addresses }
    }

    fn start(&self, me: usize) -> Server {
        let log = self.folder.path().join(format!("S{me}.log"));
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["server", "--exact", "--nocapture"]).env("SERVER", me.to_string());
        let file = fs::File::create(&log).unwrap();
        command.current_dir(&self.folder).stdout(file.try_clone().unwrap()).stderr(file);
        Server(command.spawn().unwrap(), log)
    }

    /// Calls S0 until it replies or refuses.
    fn call<R: Rpc>(&self, request: R) -> Result<R::Reply, String> {
        let reply =
            self.cluster.connect(move |servers| eventually(|| servers[0].call(&request).ok()));
        reply.map_err(|error| error.to_string())
    }
}

impl Server {
    fn logs(&self, text: &str) {
        eventually(|| fs::read_to_string(&self.1).unwrap().find(text));
    }

    fn stops(self) {
        Command::new("sh").args(["-c", &format!("kill {}", self.0.id())]).status().unwrap();
        self.exits(0, " stops");
    }

    fn exits(mut self, code: i32, reason: &str) {
        let status = eventually(|| self.0.try_wait().unwrap());
        let log = fs::read_to_string(&self.1).unwrap();
        assert!(status.code() == Some(code) && log.contains(reason), "{status}: {log}");
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

#[test]
fn data_survives_and_clients_reach_only_their_methods() {
    let processes = Processes::new(2, "certs = 'certs'\nmax_message = 200");
    processes.cluster.create_certs().unwrap();
    let servers = [0, 1].map(|me| processes.start(me));
    assert_eq!(processes.call(Swap(vec![1])), Ok(vec![]));
    drop(servers);

    let server = processes.start(0);
    let refusal = processes.call(Internal).unwrap_err();
    assert_eq!(refusal, r#"Internal failed: clients may call only ["Swap", "Touch"]"#);
    assert!(processes.call(Swap(vec![0; 100])).unwrap_err().ends_with("the limit is 100"));
    assert_eq!(processes.call(Swap(vec![2])), Ok(vec![1, 1]));
    server.stops();
}

#[test]
fn servers_without_data_cannot_start_over_together() {
    let processes = Processes::new(3, "");
    let alone = processes.start(0);
    alone.logs("waits for S1");
    alone.stops();
    for server in &[0, 1, 2].map(|me| processes.start(me)) {
        server.logs("serves at");
    }
    let emptied = [0, 1].map(|me| {
        fs::remove_dir_all(processes.folder.path().join(format!("S{me}"))).unwrap();
        for _ in 0..2 {
            processes.start(me).exits(101, "is missing or empty");
        }
        fs::remove_file(processes.folder.path().join(format!("cluster.S{me}.started"))).unwrap();
        processes.start(me)
    });
    emptied[0].logs("waits for S2 at ");
    assert!(processes.cluster.connect(|servers| servers[0].call(&Swap(vec![1]))).unwrap().is_err());
    let _witness = processes.start(2);
    for server in emptied {
        server.exits(2, "previously ran with different data");
    }
    assert!(!processes.folder.path().join("S0").exists());
}

#[test]
fn a_server_that_keeps_only_files_is_refused_with_an_older_copy() {
    let processes = Processes::new(2, "");
    let path = |name: &str| processes.folder.path().join(name);
    let (server, witness) = (processes.start(0), processes.start(1));
    witness.logs("serves at");
    server.logs("serves at");
    let backup = fs::read(path("S0/state")).unwrap();
    processes.call(Touch(1)).unwrap();
    eventually(|| (fs::read(path("S0/state")).unwrap() != backup).then_some(()));
    server.stops();

    // These servers never call each other, so S1 learns the position from the greeting of its own restart.
    let server = processes.start(0);
    server.logs("serves at");
    drop(witness);
    let witness = processes.start(1);
    witness.logs("serves at");
    drop(server);
    fs::write(path("S0/state"), &backup).unwrap();
    processes.start(0).exits(2, "the folder is an older copy");
    assert_eq!(fs::read(path("S0/state")).unwrap(), backup);
}

#[test]
fn a_copy_of_either_folder_is_refused_until_the_operator_accepts_it() {
    let processes = Processes::new(1, "");
    let shell = |line| {
        let status = Command::new("sh").args(["-ec", line]).current_dir(&processes.folder).status();
        assert!(status.unwrap().success());
    };
    // The reply has the persister's value, and then the file's.
    for (restore, copy, values) in [
        ("rm -r S0; cp -Rp backup S0", "S0", [1, 1]),
        ("rm -r S0/files; cp -Rp backup/files S0", "S0/files", [2, 1]),
        ("cp -p backup/files/* S0/files", "S0/files", [2, 1]),
    ] {
        let server = processes.start(0);
        processes.call(Swap(vec![1])).unwrap();
        server.stops();
        shell("rm -rf backup; cp -Rp S0 backup; chmod -R g+rX S0; chown -R $(id -u) S0");
        let server = processes.start(0);
        assert_eq!(processes.call(Swap(vec![2])), Ok(vec![1, 1]));
        drop(server);

        shell(restore);
        for reason in [&format!("{copy} was copied or restored"), "delete its file `accepted`"] {
            processes.start(0).exits(101, reason);
        }
        shell("rm S0/accepted");
        let _server = processes.start(0);
        assert_eq!(processes.call(Swap(vec![3])), Ok(values.to_vec()));
    }
}

#[test]
fn a_client_ends_if_most_servers_refuse_its_settings() {
    let processes = Processes::new(3, "certs = 'certs'");
    processes.cluster.create_certs().unwrap();
    let servers = [0, 1, 2].map(|me| processes.start(me));
    for server in &servers {
        server.logs("serves at");
    }
    let file = processes.folder.path().join("client.toml");
    let settings = fs::read_to_string(file.with_file_name("cluster.toml")).unwrap();
    let with = |old: &str, new: &str| {
        fs::write(&file, settings.replace(old, new)).unwrap();
        Cluster::read(&file).unwrap()
    };
    with("'certs'", "'others'").create_certs().unwrap();
    let ending = |client: Cluster| {
        client
            .connect(|servers| eventually(|| servers[0].call(&Touch(0)).ok()))
            .unwrap_err()
            .to_string()
    };
    assert!(ending(with("'c'", "'d'")).contains(r#"belongs to cluster "d", not "c""#));
    assert!(ending(with("certs = 'certs'", "")).contains("this one needs `certs` too"));
    assert!(ending(with("'certs'", "'others'")).contains("`ca.pem` does not vouch"));
    fs::copy(file.with_file_name("certs/ca.pem"), file.with_file_name("others/ca.pem")).unwrap();
    assert!(ending(with("'certs'", "'others'")).contains("rejects this one's certificate"));

    let stranger = Processes::new(1, "");
    let server = stranger.start(0);
    server.logs("serves at");
    let client = with(&processes.addresses[0].to_string(), &stranger.addresses[0].to_string());
    let replies = client.connect(|servers| [0, 0, 1].map(|to| servers[to].call(&Touch(0)).is_ok()));
    assert_eq!(replies.unwrap(), [false, false, true]);
    server.logs("the other side uses TLS");
}

#[test]
fn a_server_says_why_it_ends() {
    for (bytes, code, reason) in [(vec![1], 2, "cannot save"), (vec![], 1, "called `exit`")] {
        let processes = Processes::new(1, "");
        let server = processes.start(0);
        server.logs("serves at");
        fs::create_dir(processes.folder.path().join("S0/state.new")).unwrap();
        assert!(
            processes.cluster.connect(|servers| servers[0].call(&Swap(bytes))).unwrap().is_err()
        );
        server.exits(code, reason);
    }
    Processes::new(1, "listen = '0.0.0.0:0'").start(0).exits(101, "needs `certs`");
}

#[test]
fn one_way_messages_arrive_and_lost_files_are_noticed() {
    let processes = Processes::new(1, "");
    let (server, files) = (processes.start(0), processes.folder.path().join("S0/files"));
    server.logs("serves at");
    processes.cluster.connect(|servers| (0..100).for_each(|n| servers[0].send(&Touch(n)))).unwrap();
    server.stops();
    // The fixtures of all versions of the marks. Version 1 is an empty `has-files` without a twin.
    let marks = [files.join("raftlab-volume"), files.with_file_name("has-files")];
    fs::remove_file(&marks[0]).unwrap();
    assert_eq!(fs::read_dir(&files).unwrap().count(), 100);
    fs::write(&marks[1], "").unwrap();
    processes.start(0).logs("serves at");
    let [twin, line] = marks.each_ref().map(|mark| fs::read_to_string(mark).unwrap());
    assert_eq!(line, "2 S0 in \"c\"\n");
    assert!(twin.starts_with("3 ") && twin.ends_with(&line[1..]), "{twin}");
    // Version 2 has the same line in both. Beside a newer `accepted`, it comes from a backup.
    fs::write(&marks[0], line).unwrap();
    processes.start(0).exits(101, "S0/files was copied");
    fs::remove_file(files.with_file_name("accepted")).unwrap();
    fs::write(files.join("raftlab-volume.new"), "left by a crash").unwrap();
    processes.start(0).logs("serves at");

    let elsewhere = files.with_file_name("elsewhere");
    fs::rename(&files, &elsewhere).unwrap();
    for _ in 0..2 {
        processes.start(0).exits(101, "S0/files is missing");
        fs::create_dir_all(&files).unwrap(); // like a mount point
    }
    fs::rename(elsewhere, files).unwrap();
    processes.start(0).logs("serves at");
}

/// The fixture of wire version 3: a handshake, a call, and a call that is refused.
#[test]
fn the_client_protocol_is_stable() {
    let processes = Processes::new(1, "");
    let server = processes.start(0);
    server.logs("serves at");
    let frames = |frames: [(u64, &[u8]); 3]| {
        frames.map(|(number, body)| labhost::frame::encode(number, &[body]).unwrap()).concat()
    };
    let (mut socket, mut replies) = (TcpStream::connect(processes.addresses[0]).unwrap(), vec![]);
    socket
        .write_all(&frames([(3, b"\x01c\x01\0\0"), (1, b"Swap\0\x01x"), (2, b"Internal\0")]))
        .unwrap();
    socket.read_to_end(&mut replies).unwrap();
    assert_eq!(
        replies,
        frames([(3, b""), (1, b"\0"), (0, br#"clients may call only ["Swap", "Touch"]"#)])
    );
}
