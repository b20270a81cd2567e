//! Data folders that an operator has restored, moved or emptied.

use std::collections::BTreeMap;
use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use labhost::{frame, resp};
use labreal::Cluster;

use crate::copies::accept_all;
use crate::members::member;
use crate::{RAFTD, call, cluster, eventually, extended, figure, founded, options, raftd};

pub(crate) fn contents(folder: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path());
    files.map(|file| (file.clone(), fs::read(file).unwrap())).collect()
}

/// Starts three servers that know each other, and writes a key.
fn acquainted(name: &str) -> Cluster {
    let cluster = cluster(name, 3);
    call(&cluster, 0, &["SET", "k", "old"]);
    cluster
}

/// Starts S0, and returns its last words.
pub(crate) fn refusal(cluster: &Cluster) -> String {
    cluster.revive(0).unwrap();
    let words = eventually(|| cluster.ensure_running().err()).to_string();
    cluster.kill(0);
    words
}

/// Runs a line of the shell in the cluster's folder.
pub(crate) fn shell(cluster: &Cluster, line: &str) {
    let folder = cluster.path(0, "").with_file_name("");
    assert!(Command::new("sh").args(["-ec", line]).current_dir(folder).status().unwrap().success());
}

#[test]
fn a_restored_folder_is_refused_until_the_latest_is_back() {
    let cluster = acquainted("restored");
    cluster.kill(0);
    let backup = contents(&cluster.path(0, ""));

    // The majority needs S0 for this write, so S1 hears of its save.
    cluster.kill(2);
    cluster.revive(0).unwrap();
    call(&cluster, 0, &["SET", "k", "new"]);
    cluster.kill(0);
    let latest = contents(&cluster.path(0, ""));
    let restore = |copy: &BTreeMap<PathBuf, Vec<u8>>| {
        for (file, bytes) in copy {
            fs::write(file, bytes).unwrap();
        }
    };
    restore(&backup);
    let words = refusal(&cluster);
    assert!(
        words.contains("S1 reports that S0 had made") && words.contains("older copy"),
        "{words}"
    );

    restore(&latest);
    cluster.heal().unwrap();
    assert_eq!(call(&cluster, 0, &["GET", "k"]), "new");
}

#[test]
fn a_backup_of_running_servers_is_refused_but_one_of_stopped_servers_is_not() {
    let cluster = cluster("backups", 2);
    let backup = |value| {
        cluster.heal().unwrap();
        call(&cluster, 0, &["SET", "k", value]);
        let positions = || fs::read(cluster.path(1, "/positions")).unwrap_or_default();
        let before = positions();
        // S1 saves what it has seen of S0 only now and then.
        eventually(|| {
            (call(&cluster, 0, &["SET", "k", value]), positions() != before).1.then_some(())
        });
        cluster.kill_all();
        [0, 1].map(|server| contents(&cluster.path(server, "")))
    };
    let [old, middle, _] = ["old", "middle", "new"].map(backup);
    let restore = |files: &BTreeMap<PathBuf, Vec<u8>>| {
        for (file, bytes) in files {
            fs::write(file, bytes).unwrap();
        }
    };
    // S1 was copied later than S0, and while it ran: its `positions` is newer than its `state`.
    let state = cluster.path(1, "/state");
    restore(&old[0]);
    fs::write(&state, &middle[1][&state]).unwrap();
    accept_all(&cluster);
    cluster.revive(1).unwrap();
    eventually(|| cluster.address(1));
    assert!(refusal(&cluster).contains("older copy"));

    cluster.kill_all();
    old.iter().for_each(restore);
    accept_all(&cluster);
    cluster.heal().unwrap();
    assert_eq!(call(&cluster, 0, &["GET", "k"]), "old");
}

#[test]
fn a_folder_that_was_moved_can_be_put_back() {
    let cluster = acquainted("moved");
    // S1 must not take the empty folder for S0's, even if it has never met S0, like a founder from an earlier release.
    cluster.kill_all();
    let mark = cluster.path(1, "/accepted");
    fs::write(&mark, fs::read_to_string(&mark).unwrap().replace("founder", "member")).unwrap();
    let file = cluster.path(1, "/identity");
    let mut identity: serde_json::Value =
        serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    identity["met"].as_object_mut().unwrap().remove("0");
    fs::write(file, identity.to_string()).unwrap();
    for server in [1, 2] {
        cluster.revive(server).unwrap();
    }
    call(&cluster, 1, &["GET", "k"]);
    let settings = fs::read_to_string(cluster.path(0, ".toml")).unwrap();
    fs::write(cluster.path(0, ".toml"), settings.replace("_ms = 1000", "_ms = 100000")).unwrap();
    eventually(|| cluster.address(2));
    let (folder, elsewhere) = (cluster.path(0, ""), cluster.path(0, ".moved"));
    let _ = fs::remove_dir_all(&elsewhere);
    fs::rename(&folder, &elsewhere).unwrap();
    let words = refusal(&cluster);
    assert!(words.contains("is missing or empty") && words.contains("raftd recover"), "{words}");
    let words = raftd(&["init", cluster.path(0, ".toml").to_str().unwrap()]);
    assert!(words.contains("S2 reports that S0 previously ran"), "{words}");
    assert!(words.contains("raftd member remove 0"), "{words}");
    assert!(!folder.exists());
    fs::rename(elsewhere, folder).unwrap();
    cluster.kill(2);
    cluster.revive(0).unwrap();
    assert_eq!(call(&cluster, 0, &["GET", "k"]), "old");
}

#[test]
fn a_start_that_fails_changes_nothing() {
    let cluster = cluster("unchanged", 1);
    call(&cluster, 0, &["SET", "k", "old"]);
    cluster.kill(0);
    let (folder, file) = (cluster.path(0, ""), cluster.path(0, ".other.toml"));
    fs::write(folder.join("state.new"), "a draft").unwrap();
    let (before, taken) = (contents(&folder), TcpListener::bind("127.0.0.1:0").unwrap());
    let clients = taken.local_addr().unwrap();
    let settings = fs::read_to_string(cluster.path(0, ".toml")).unwrap();
    let name = settings.lines().find(|line| line.starts_with("cluster")).unwrap();
    for (name, data, flag, cause) in [
        (name, "S0", "--extensions", "cannot listen"),
        ("cluster = 'other'", "S0", "--extensions", "it belongs to"),
        (name, "S0", "--join", "requires a new data folder"),
        (name, "new/S0", "--join", "raftd init"),
        (name, "new/S0", "--extensions", "raftd init"),
    ] {
        let rest =
            format!("servers = ['127.0.0.1:0']\nme = 0\nclients = '{clients}'\ndata = '{data}'");
        fs::write(&file, format!("{name}\n{rest}")).unwrap();
        let output = raftd(&["serve", flag, file.to_str().unwrap()]);
        assert!(output.contains(cause), "{output}");
        assert!(contents(&folder) == before && !folder.with_file_name("new").exists(), "{cause}");
    }
}

#[test]
fn only_init_and_a_wholly_new_cluster_create_a_founder() {
    let cluster = cluster("founder", 1);
    call(&cluster, 0, &["SET", "k", "old"]);
    let (folder, file) = (cluster.path(0, ""), cluster.path(0, ".toml"));
    drop(cluster);
    let init = || raftd(&["init", file.to_str().unwrap()]);
    assert!(init().contains("already initialized"));

    for name in ["state", "used"] {
        fs::remove_file(folder.join(name)).unwrap();
    }
    let cluster = Cluster::start(options("founder", 1)).unwrap();
    assert!(refusal(&cluster).contains("is missing or empty"));
    fs::remove_dir_all(folder).unwrap();
    assert!(refusal(&cluster).contains("is missing or empty"));
    assert_eq!(init(), "");
    assert!(init().contains("already initialized"));
    cluster.revive(0).unwrap();
    assert_eq!(call(&cluster, 0, &["GET", "k"]), "");
}

#[test]
fn a_running_peer_with_lab_6_objects_only_to_a_second_init() {
    let cluster = extended("one-by-one", 2, 0);
    cluster.kill_all();
    shell(&cluster, "rm -r S0 S1");
    let init = |server| raftd(&["init", cluster.path(server, ".toml").to_str().unwrap()]);
    for server in [0, 1] {
        assert_eq!(init(server), "");
        cluster.revive(server).unwrap();
        eventually(|| cluster.address(server));
    }
    call(&cluster, 0, &["SET", "k", "v"]);
    let log = fs::read_to_string(cluster.path(0, ".log")).unwrap();
    assert!(!log.contains("but S1 does not"), "{log}");

    cluster.kill(1);
    shell(&cluster, "rm -r S1");
    assert!(init(1).contains("S0 reports that S1 previously ran"));
}

#[test]
fn an_interrupted_init_can_be_repeated() {
    let (scratch, silent) = (options("init", 2).folder, TcpListener::bind("127.0.0.1:0").unwrap());
    let _ = fs::remove_dir_all(&scratch);
    fs::create_dir_all(&scratch).unwrap();
    let (file, peer) = (scratch.join("S0.toml"), silent.local_addr().unwrap());
    let settings =
        format!("cluster = 'c'\nservers = ['127.0.0.1:0', '{peer}']\nme = 0\ndata = 'S0'");
    fs::write(&file, settings).unwrap();
    let mut init = Command::new(RAFTD).arg("init").arg(&file).spawn().unwrap();
    let _question = silent.accept().unwrap();
    init.kill().unwrap();
    init.wait().unwrap();
    drop(silent);

    // On a slow machine, the first one may have finished.
    raftd(&["init", file.to_str().unwrap()]);
    let folder = scratch.join("S0");
    let names: Vec<_> = contents(&folder).into_keys().collect();
    assert_eq!(names, [folder.join("accepted"), folder.join("lock")]);
}

/// A disk's snapshot from before the change would ask only the old members, so they must know that it is out of date.
#[test]
fn a_change_of_members_tells_followers_of_each_others_saves() {
    let cluster = extended("grown", 4, 1);
    let (_, leader) = eventually(|| cluster.leader());
    let (follower, witness) = ((leader + 1) % 3, (leader + 2) % 3);
    for _ in 0..20 {
        call(&cluster, follower, &["SET", "k", "v"]);
        call(&cluster, follower, &["GET", "k"]);
    }
    let identity = fs::read(cluster.path(follower, "/identity")).unwrap();
    let identity: serde_json::Value = serde_json::from_slice(&identity).unwrap();
    eventually(|| cluster.address(witness));
    member(&cluster, &["add", "3", &cluster.peer_address(3).unwrap().to_string()]);
    eventually(|| {
        let (mut file, mut body) =
            (fs::File::open(cluster.path(witness, "/positions")).ok()?, vec![]);
        frame::read(&mut file, 1000, &mut body).ok()?;
        let seen: BTreeMap<u64, (u64, u64)> = labgob::from_bytes(&body).unwrap();
        let (_run, saves) = *seen.get(&identity["id"].as_u64().unwrap())?;
        (saves >= 20).then_some(())
    });
}

#[test]
fn founders_wait_for_each_other_but_answer_ping() {
    let cluster = cluster("founders", 3);
    cluster.kill_all();
    shell(&cluster, "rm -r S0 S1 S2; : > S0.log");
    for server in cluster.servers() {
        assert_eq!(raftd(&["init", cluster.path(server, ".toml").to_str().unwrap()]), "");
    }
    // Two are a majority, and a restart does not end their wait, although they have saved the terms of their elections.
    for _ in 0..2 {
        cluster.kill_all();
        for server in [0, 1] {
            cluster.revive(server).unwrap();
            assert_eq!(call(&cluster, server, &["PING"]), "PONG");
        }
        let term = figure(&cluster, 0, "term");
        eventually(|| (figure(&cluster, 0, "term") > term + 2).then_some(()));
        assert_eq!((cluster.leader(), figure(&cluster, 0, "waits_for_S2")), (None, 1));
    }
    eventually(|| fs::read_to_string(cluster.path(0, ".log")).ok()?.find("waits for S2 at"));

    cluster.revive(2).unwrap();
    let cluster = founded(cluster);
    cluster.kill_all();
    for server in [1, 2] {
        cluster.revive(server).unwrap();
    }
    call(&cluster, 1, &["SET", "k", "v"]);
}

#[test]
fn a_founder_that_waits_refuses_commands_and_names_a_way_out_that_works() {
    let cluster = extended("unfounded", 2, 0);
    cluster.kill_all();
    shell(&cluster, "rm -rf S0 S1 aside");
    let file = cluster.path(0, ".toml");
    let run = |command| raftd(&[command, file.to_str().unwrap()]);
    assert_eq!(run("init"), "");
    cluster.revive(0).unwrap();
    let address = eventually(|| cluster.address(0)).to_string();
    for command in [&["put", "k", "refused"][..], &["member", "remove", "1"]] {
        let words = raftd(&[command, &["--server", &address]].concat());
        assert!(words.contains("S0 waits for S1 at 127.0.0.1:"), "{words}");
        assert!(words.contains("folders aside") && !words.contains("recover"), "{words}");
    }

    cluster.kill(0);
    let settings = fs::read_to_string(&file).unwrap();
    let servers = settings.lines().find(|line| line.starts_with("servers")).unwrap();
    fs::write(&file, settings.replace(servers, "servers = ['127.0.0.1:0']")).unwrap();
    for words in [refusal(&cluster), run("init")] {
        assert!(words.contains("To found another cluster") && words.contains("aside"), "{words}");
    }
    shell(&cluster, "mv S0 aside");
    assert_eq!(run("init"), "");
    cluster.revive(0).unwrap();
    assert_eq!(call(&cluster, 0, &["GET", "k"]), "");
}

#[test]
fn a_command_waits_briefly_for_the_last_founder() {
    let cluster = cluster("nearly-founded", 2);
    cluster.kill_all();
    shell(&cluster, "rm -r S0 S1");
    for server in cluster.servers() {
        assert_eq!(raftd(&["init", cluster.path(server, ".toml").to_str().unwrap()]), "");
    }
    cluster.revive(0).unwrap();
    let mut connection = eventually(|| cluster.connect(0).ok());
    let began = Instant::now();
    connection.get_mut().send(b"SET k v\r\n").unwrap();
    cluster.revive(1).unwrap();
    let reply = resp::read_reply(&mut connection).unwrap();
    assert!(reply.is_ok() || began.elapsed() > Duration::from_secs(5), "{reply:?}");
}

/// A script runs `raftd init` before each start, and two volumes are not mounted yet.
#[test]
fn a_majority_that_has_lost_its_folders_cannot_found_the_cluster_again() {
    let cluster = acquainted("refounded");
    cluster.kill_all();
    shell(&cluster, "rm -r S1 S2");
    for server in [1, 2] {
        assert_eq!(raftd(&["init", cluster.path(server, ".toml").to_str().unwrap()]), "");
        cluster.revive(server).unwrap();
    }
    eventually(|| (figure(&cluster, 1, "term") > 2).then_some(()));
    assert_eq!(cluster.leader(), None);
    cluster.revive(0).unwrap();
    for _ in [1, 2] {
        let words = eventually(|| cluster.ensure_running().err()).to_string();
        assert!(words.contains("S0 reports that") && words.contains("different data"), "{words}");
    }
}

#[test]
fn default_modes_become_private_and_others_stay() {
    let cluster = cluster("modes", 1);
    let mode = |name| fs::metadata(cluster.path(0, name)).unwrap().permissions().mode() & 0o777;
    let modes_after = |change| {
        cluster.kill(0);
        shell(&cluster, change);
        cluster.revive(0).unwrap();
        call(&cluster, 0, &["SET", "k", "v"]);
        ["", "/state", "/identity", "/positions"].map(mode)
    };
    assert_eq!(modes_after("true"), [0o700, 0o600, 0o600, 0o600]);
    assert_eq!(modes_after("chmod 755 S0; chmod 644 S0/*"), [0o700, 0o600, 0o600, 0o600]);
    assert_eq!(modes_after("chmod 750 S0; chmod 640 S0/state"), [0o750, 0o640, 0o600, 0o600]);
    let shared = modes_after("touch S0/notes; chmod 755 S0; chmod 644 S0/*");
    assert_eq!((shared, mode("/notes")), ([0o755, 0o600, 0o600, 0o600], 0o644));
}
