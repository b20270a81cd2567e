//! `raftd inspect` and `raftd recover`. A seed decides when the backups are taken, and in which order servers start.
//! Set `RECOVERY_SEED` to a number to try other seeds.

use std::fs;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::path::Path;

use labreal::Cluster;
use rand::rngs::Xoshiro256PlusPlus;
use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};

use crate::folders::contents;
use crate::members::member;
use crate::{call, cluster, eventually, extended, figure, options, raftd};

fn run(cluster: &Cluster, command: &str, server: usize) -> String {
    raftd(&[command, cluster.path(server, ".toml").to_str().unwrap()])
}

fn seeded(test: u64) -> Xoshiro256PlusPlus {
    let seed: u64 = std::env::var("RECOVERY_SEED").map_or(0, |seed| seed.parse().unwrap());
    Xoshiro256PlusPlus::seed_from_u64(seed.wrapping_mul(3).wrapping_add(test))
}

/// Gives a server the name that `raftd recover` has printed in `steps`.
fn rename(cluster: &Cluster, server: usize, steps: &str) {
    let name = steps.lines().find(|line| line.starts_with("cluster = ")).expect(steps);
    let file = cluster.path(server, ".toml");
    let settings = fs::read_to_string(&file).unwrap();
    fs::write(file, settings.replace(settings.lines().next().unwrap(), name)).unwrap();
}

/// Makes a server wait long for its peers, which may be slow to answer on a busy machine.
fn be_patient(cluster: &Cluster, server: usize) {
    let file = cluster.path(server, ".toml");
    fs::write(&file, fs::read_to_string(&file).unwrap().replace("_ms = 1000", "_ms = 100000"))
        .unwrap();
}

fn move_over(from: &Path, to: &Path) {
    let _ = fs::remove_dir_all(to);
    fs::rename(from, to).unwrap();
}

/// Appends to `k`, enough for a snapshot now and then, and returns the new value.
fn append(cluster: &Cluster, server: usize, rng: &mut Xoshiro256PlusPlus) -> String {
    for _ in 0..rng.random_range(1..4) {
        call(cluster, server, &["APPEND", "k", &rng.random::<u64>().to_string().repeat(30)]);
    }
    call(cluster, server, &["GET", "k"])
}

fn last_words(cluster: &Cluster, server: usize) -> String {
    cluster.revive(server).unwrap();
    eventually(|| cluster.ensure_running().err()).to_string()
}

/// Stops the members one by one while the others take writes, and recovers from a folder that may be older than others.
fn survive_a_disaster(cluster: &Cluster, members: &mut [usize], rng: &mut Xoshiro256PlusPlus) {
    members.shuffle(rng);
    let chosen = members[rng.random_range(0..=members.len() / 2)];
    let mut kept = String::new();
    for &server in &members[..=members.len() / 2] {
        let value = append(cluster, server, rng);
        if server == chosen {
            kept = value;
        }
        // A follower can answer through the leader before it has the entry itself.
        let last = members.iter().filter(|n| cluster.pid(**n).is_some());
        let last = last.map(|n| figure(cluster, *n, "commit_index")).max();
        eventually(|| (Some(figure(cluster, server, "commit_index")) >= last).then_some(()));
        cluster.kill(server);
    }
    cluster.kill_all();

    let steps = run(cluster, "recover", chosen);
    assert!(steps.contains("must run release 2027.4 or later"), "{steps}");
    assert!(run(cluster, "recover", chosen).contains("set `cluster` to the name"));
    let others: Vec<usize> = members.iter().copied().filter(|n| *n != chosen).collect();
    let old = fs::read_to_string(cluster.path(others[0], ".toml")).unwrap();
    for &server in &*members {
        rename(cluster, server, &steps);
    }
    // The old folders would be a majority.
    for &server in &others {
        assert!(last_words(cluster, server).contains("move this folder aside"));
        move_over(&cluster.path(server, ""), &cluster.path(server, ".old"));
        assert!(last_words(cluster, server).contains("is missing or empty"));
        assert_eq!(run(cluster, "init", server), "");
        fs::write(cluster.path(server, ".log"), "").unwrap();
        cluster.revive(server).unwrap();
    }
    // So are the empty ones, and a follower does not wait this long to become a candidate.
    for &server in &others {
        let log = cluster.path(server, ".log");
        eventually(|| fs::read_to_string(&log).ok()?.find("cannot be elected until"));
    }
    std::thread::sleep(std::time::Duration::from_millis(rng.random_range(0..2000)));
    assert_eq!(cluster.leader(), None);
    cluster.kill(others[0]);
    cluster.revive(chosen).unwrap();
    assert_eq!(call(cluster, chosen, &["GET", "k"]), kept);
    let value = append(cluster, others[1], rng);

    // A machine returns with its old folder and its old settings.
    let (folder, file) = (cluster.path(others[0], ""), cluster.path(others[0], ".toml"));
    let new = fs::read(&file).unwrap();
    move_over(&folder, &cluster.path(others[0], ".new"));
    move_over(&cluster.path(others[0], ".old"), &folder);
    fs::write(&file, &old).unwrap();
    let advice = format!("renamed the cluster from {:?}", old.split('"').nth(1).unwrap());
    assert!(last_words(cluster, others[0]).contains(&advice));
    move_over(&cluster.path(others[0], ".new"), &folder);
    fs::write(&file, new).unwrap();
    cluster.revive(others[0]).unwrap();

    for &server in &others {
        eventually(|| {
            fs::read_to_string(cluster.path(server, ".log")).ok()?.find("copied the recovered")
        });
    }
    cluster.kill(chosen);
    for &server in &others {
        assert_eq!(call(cluster, server, &["GET", "k"]), value);
    }
    cluster.revive(chosen).unwrap();
}

#[test]
fn three_servers_survive_two_disasters() {
    let (cluster, mut rng) = (cluster("recover-3", 3), seeded(1));
    for _ in 0..2 {
        survive_a_disaster(&cluster, &mut [0, 1, 2], &mut rng);
    }
}

#[test]
fn five_servers_survive_a_disaster() {
    let mut rng = seeded(2);
    survive_a_disaster(&extended("recover-5", 5, 0), &mut [0, 1, 2, 3, 4], &mut rng);
}

#[test]
fn changed_members_survive_two_disasters() {
    let (cluster, mut rng) = (extended("recover-members", 4, 1), seeded(3));
    member(&cluster, &["add", "3", &cluster.peer_address(3).unwrap().to_string()]);
    member(&cluster, &["remove", "1"]);
    cluster.kill(1);
    for _ in 0..2 {
        survive_a_disaster(&cluster, &mut [0, 2, 3], &mut rng);
    }
    assert_eq!(member(&cluster, &["list"]), ["S0", "S2", "S3"]);
}

#[test]
fn a_local_cluster_creates_folders_only_at_the_first_start_after_a_recovery() {
    let cluster = cluster("recover-local", 2);
    call(&cluster, 0, &["SET", "k", "v"]);
    cluster.kill_all();
    let (steps, lost) = (run(&cluster, "recover", 0), cluster.path(1, ""));
    fs::write(lost.with_file_name("name"), steps.split('"').nth(1).unwrap()).unwrap();
    drop(cluster);
    let start_without_s1 = || {
        fs::remove_dir_all(&lost).unwrap();
        Cluster::start(options("recover-local", 2)).unwrap()
    };
    assert_eq!(call(&start_without_s1(), 1, &["GET", "k"]), "v");
    assert!(last_words(&start_without_s1(), 1).contains("is missing or empty"));
}

#[test]
fn a_sole_voter_is_recovered_as_saved_and_never_leads_while_it_copies() {
    let cluster = extended("recover-sole", 2, 0);
    member(&cluster, &["remove", "1"]);
    eventually(|| (figure(&cluster, 0, "is_leader") == 1).then_some(()));
    call(&cluster, 0, &["SET", "k", "v"]);
    let term = figure(&cluster, 0, "term");
    cluster.kill(0);
    // While `recover` waits for S1, S0 has time to elect itself in memory.
    cluster.pause(1);
    let steps = run(&cluster, "recover", 0);
    assert!(steps.contains(&format!("-T{term}\"")), "{steps}");
    cluster.kill(1);

    // This is the folder of a server that has copied only the part of the log in which it is the sole voter.
    rename(&cluster, 0, &steps);
    let file = cluster.path(0, "/identity");
    let identity = fs::read_to_string(&file).unwrap();
    fs::write(file, identity.replace(r#""version":1"#, r#""version":2"#)).unwrap();
    assert!(last_words(&cluster, 0).contains("move it aside, and repeat `raftd recover`"));
}

#[test]
fn a_member_that_has_joined_is_listed_and_noticed() {
    let cluster = extended("recover-joined", 2, 1);
    let address = cluster.peer_address(1).unwrap().to_string();
    member(&cluster, &["add", "1", &address]);
    cluster.kill(0);
    be_patient(&cluster, 0);
    assert!(run(&cluster, "recover", 0).contains("S1 is running"));
    assert!(run(&cluster, "inspect", 0).contains(&format!("\nS1 {address} (stored")));

    // Without `identity`, the solution starts without Lab 6, and panics on this data.
    fs::remove_file(cluster.path(0, "/identity")).unwrap();
    let before = contents(&cluster.path(0, ""));
    for command in ["inspect", "recover"] {
        let error = run(&cluster, command, 0);
        assert!(error.contains("`identity` is missing") && !error.contains("panicked"), "{error}");
        assert_eq!(contents(&cluster.path(0, "")), before);
    }
}

#[test]
fn recover_refuses_a_server_that_cannot_be_elected() {
    // A leader has its own removal in its log, which a follower may not. So try again if it has just lost an election.
    let attempt = |_| {
        let cluster = extended("recover-removed", 2, 0);
        let (term, leader) = eventually(|| cluster.leader());
        member(&cluster, &["remove", &leader.to_string()]);
        // A successor from before the removal would have needed this server's vote, in a later term.
        let has_led_throughout = figure(&cluster, leader, "term") == term;
        cluster.kill_all();
        has_led_throughout.then(|| run(&cluster, "recover", leader))
    };
    let refusal = (0..20).find_map(attempt).expect("a leader lasts until its removal");
    assert!(refusal.contains("is not a voter"), "{refusal}");
}

#[test]
fn recover_keeps_owners_and_modes_and_leaves_nothing_if_it_fails() {
    let cluster = cluster("recover-files", 1);
    call(&cluster, 0, &["SET", "k", "v"]);
    cluster.kill(0);
    let file = |name: &str| cluster.path(0, "").join(name);
    let (before, obstacle) = (contents(&file("")), file("state.new"));
    let _ = fs::remove_file(&obstacle);
    fs::create_dir(&obstacle).unwrap();
    assert!(run(&cluster, "recover", 0).contains("cannot save"));
    fs::remove_dir(obstacle).unwrap();
    assert!(contents(&file("")).iter().all(|(name, bytes)| before.get(name) == Some(bytes)));

    // Only root can recover a read-only backup. Either way, no read-only `lock` may remain.
    fs::remove_file(file("lock")).unwrap();
    fs::set_permissions(file("state"), fs::Permissions::from_mode(0o444)).unwrap();
    let steps = run(&cluster, "recover", 0);
    assert!(!fs::metadata(file("lock")).is_ok_and(|lock| lock.permissions().readonly()));
    if !steps.contains("state: Permission denied") {
        rename(&cluster, 0, &steps);
    }

    for (name, mode) in [("state", 0o660), ("identity", 0o600)] {
        // Only root can give a file away.
        let _ = chown(file(name), Some(4321), Some(4322));
        fs::set_permissions(file(name), fs::Permissions::from_mode(mode)).unwrap();
    }
    let _ = fs::remove_file(file("lock"));
    let access = |name| fs::metadata(file(name)).map(|m| (m.uid(), m.gid(), m.mode())).unwrap();
    let before = ["state", "identity", "state"].map(access);
    assert!(run(&cluster, "recover", 0).contains("has forgotten its peers"));
    assert_eq!(["state", "identity", "lock"].map(access), before);
}

#[test]
fn an_empty_log_is_not_taken_for_a_missing_view() {
    let cluster = cluster("recover-empty", 3);
    eventually(|| cluster.leader());
    cluster.kill_all();
    assert_eq!(run(&cluster, "inspect", 0), "last entry: term 0, index 0\n");
    let steps = run(&cluster, "recover", 0);
    assert!(steps.contains("-T0\"") && !steps.contains("Warning"), "{steps}");
}

#[test]
fn nothing_changes_before_all_servers_have_stopped_and_a_copy_is_kept() {
    let cluster = cluster("recover-guards", 2);
    call(&cluster, 0, &["SET", "k", "v"]);
    assert!(run(&cluster, "recover", 0).contains("another process is using it"));
    let index = figure(&cluster, 0, "last_index");
    cluster.kill(0);
    let (folder, before) = (cluster.path(0, ""), contents(&cluster.path(0, "")));
    be_patient(&cluster, 0);
    assert!(run(&cluster, "recover", 0).contains("S1 is running"));
    assert!(run(&cluster, "inspect", 0).ends_with(&format!(", index {index}\n")));
    assert_eq!(contents(&folder), before);

    cluster.kill(1);
    fs::remove_dir_all(cluster.path(1, "")).unwrap();
    assert!(run(&cluster, "recover", 1).contains("holds no data") && !cluster.path(1, "").exists());
    let steps = run(&cluster, "recover", 0);
    let copy = steps.split_once("are in ").unwrap().1.split_once(".\n").unwrap().0;
    for name in ["identity", "state"] {
        assert_eq!(fs::read(Path::new(copy).join(name)).unwrap(), before[&folder.join(name)]);
    }
}
