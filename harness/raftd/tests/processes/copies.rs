//! Peers may refuse a folder, but only the operator can accept a copy.

use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::time::Duration;

use labreal::Cluster;

use crate::folders::{contents, refusal, shell};
use crate::{call, cluster, eventually, extended};

pub(crate) const ADVICE: &str = "delete its file `accepted`";

pub(crate) fn accept(cluster: &Cluster, server: usize) {
    fs::remove_file(cluster.path(server, "/accepted")).unwrap();
}

/// Starts each server alone, and accepts its folder once it has refused it.
pub(crate) fn accept_all(cluster: &Cluster) {
    for server in cluster.servers() {
        cluster.revive(server).unwrap();
        let words = eventually(|| cluster.ensure_running().err()).to_string();
        assert!(words.contains(ADVICE), "{server}: {words}");
        accept(cluster, server);
    }
}

/// Returns what stands for the time of a server's `accepted` in release 2027.6, and where files have no birth time.
pub(crate) fn lock_time(cluster: &Cluster, server: usize) -> String {
    let lock = fs::metadata(cluster.path(server, "/lock")).unwrap();
    format!("{}.{:09}", lock.ctime(), lock.ctime_nsec())
}

/// Copies the folder of S0 to `backup` while it is paused, so that no file changes meanwhile.
fn back_up(cluster: &Cluster) {
    cluster.pause(0);
    shell(cluster, "rm -rf backup; cp -Rp S0 backup");
    cluster.revive(0).unwrap();
}

/// Waits until S0 has recorded its last save in `positions` and `accepted`, which it does ten times a second.
fn settle(cluster: &Cluster) {
    let saves = || {
        std::thread::sleep(Duration::from_millis(300));
        ["/positions", "/accepted"].map(|name| fs::read(cluster.path(0, name)).unwrap())
    };
    eventually(|| (saves() == saves()).then_some(()));
}

/// A cluster of one has no peer that could notice.
#[test]
fn every_restore_is_refused_until_the_operator_accepts_it() {
    let cluster = cluster("copies", 1);
    for restore in [
        "rm -r S0; cp -Rp backup S0",
        "rm -r S0; cp -R backup S0",
        "rm -r S0 backup/accepted; cp -Rp backup S0",
        "rm S0/accepted backup/accepted; cp backup/* S0",
        "tar cf backup.tar -C backup .; tar xf backup.tar -C S0",
        "cp -p backup/* S0",
        "cp backup/* S0",
        "cp -p backup/state backup/positions S0",
        "cp backup/state S0",
    ] {
        call(&cluster, 0, &["SET", "k", "old"]);
        back_up(&cluster);
        call(&cluster, 0, &["SET", "k", "new"]);
        cluster.stop();
        shell(&cluster, restore);
        let mut before = contents(&cluster.path(0, ""));
        for _ in 0..2 {
            let words = refusal(&cluster);
            assert!(words.contains("status: 2") && words.contains(ADVICE), "{restore}: {words}");
        }
        before.entry(cluster.path(0, "/accepted")).or_insert(b"3 copy\n".into());
        before.insert(cluster.path(0, "/refused"), Vec::new());
        assert!(contents(&cluster.path(0, "")) == before, "{restore}");

        accept(&cluster, 0);
        for _ in 0..2 {
            cluster.kill(0);
            cluster.revive(0).unwrap();
            assert_eq!(call(&cluster, 0, &["GET", "k"]), "old", "{restore}");
        }
    }
}

#[test]
fn a_backup_of_an_idle_server_is_outdated_by_its_next_write() {
    let cluster = cluster("idle-backup", 1);
    call(&cluster, 0, &["SET", "k", "old"]);
    settle(&cluster);
    back_up(&cluster);
    call(&cluster, 0, &["SET", "k", "new"]);
    cluster.kill(0);
    shell(&cluster, "cp -p backup/* S0");
    assert!(refusal(&cluster).contains(ADVICE));
}

#[test]
fn peers_do_not_vouch_for_a_copy_and_refuse_one_that_the_operator_has_accepted() {
    let cluster = cluster("vouch", 2);
    call(&cluster, 0, &["SET", "k", "old"]);
    cluster.kill(0);
    shell(&cluster, "rm -rf backup; cp -Rp S0 backup; rm -r S0; cp -Rp backup S0");
    assert!(refusal(&cluster).contains(ADVICE));
    accept(&cluster, 0);
    cluster.revive(0).unwrap();
    call(&cluster, 0, &["SET", "k", "new"]);

    cluster.stop();
    shell(&cluster, "rm -r S0; cp -Rp backup S0");
    assert!(refusal(&cluster).contains(ADVICE));
    accept(&cluster, 0);
    cluster.revive(1).unwrap();
    eventually(|| cluster.address(1));
    assert!(refusal(&cluster).contains("S1 reports that S0 had made"));
}

#[test]
fn a_whole_cluster_goes_back_to_its_backup() {
    let cluster = extended("whole", 3, 0);
    call(&cluster, 0, &["SET", "k", "old"]);
    cluster.stop();
    shell(&cluster, "tar cf backup.tar S0 S1 S2");
    cluster.heal().unwrap();
    call(&cluster, 0, &["SET", "k", "new"]);
    cluster.kill_all();

    shell(&cluster, "rm -r S0 S1 S2; tar xf backup.tar");
    accept_all(&cluster);
    cluster.heal().unwrap();
    for server in cluster.servers() {
        assert_eq!(call(&cluster, server, &["APPEND", "k", "+"]), (server + 4).to_string());
    }
    cluster.kill_all();
    cluster.heal().unwrap();
    assert_eq!(call(&cluster, 2, &["GET", "k"]), "old+++");
}

#[test]
fn owners_modes_backups_and_renames_change_nothing() {
    let cluster = cluster("touched", 3);
    cluster.kill(2);
    for change in [
        "chown -R $(id -u):$(id -g) S0",
        "chmod -R g+rX S0",
        "rm -rf backup; cp -Rp S0 backup; tar cf backup.tar S0",
        "rm -r backup; mkdir backup; ln S0/* backup",
        "mv S0 backup/moved; mv backup/moved S0",
    ] {
        call(&cluster, 0, &["SET", "k", change]);
        cluster.kill(0);
        shell(&cluster, &format!("sleep 0.1; {change}"));
        cluster.revive(0).unwrap();
        eventually(|| cluster.ensure_running().map(|()| cluster.address(0)).unwrap());
        assert_eq!(call(&cluster, 0, &["GET", "k"]), change);
    }
}

/// These lines are the fixtures of version 3, and of a crash in release 2027.6.
#[test]
fn a_crash_is_no_copy_and_a_copy_is_noticed_without_birth_times() {
    let cluster = cluster("marks", 1);
    call(&cluster, 0, &["SET", "k", "v"]);
    let mark = cluster.path(0, "/accepted");
    let id = fs::read_to_string(&mark).unwrap().split(' ').nth(2).unwrap().to_owned();
    let unborn = "3 TIME ID founder 2 S0 in \"c\"\n";
    for (line, change, is_copy) in [
        ("", "true", false),
        ("1 renewing ID\n", "touch S0/lock", false),
        ("3 renewing ID founder 2 S0 in \"c\"\n", "touch S0/lock", false),
        (unborn, "true", false),
        (unborn, "cp -R S0 copy; rm -r S0; mv copy S0", true),
        (unborn, "touch -t 202001010000 S0/positions", true),
        ("3 TIME 7 founder 2 S0 in \"c\"\n", "true", true),
        ("4 TIME ID\n", "true", true),
    ] {
        cluster.stop();
        fs::write(&mark, line.replace("TIME", &lock_time(&cluster, 0)).replace("ID", &id)).unwrap();
        shell(&cluster, &format!("sleep 0.1; {change}"));
        if is_copy {
            assert!(refusal(&cluster).contains(ADVICE), "{line}{change}");
            accept(&cluster, 0);
        }
        cluster.revive(0).unwrap();
        eventually(|| cluster.ensure_running().map(|()| cluster.address(0)).unwrap());
        assert_eq!(call(&cluster, 0, &["GET", "k"]), "v");
    }
}
