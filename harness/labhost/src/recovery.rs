//! Rebuilds a cluster from one data folder: `raftd inspect` and `raftd recover`.
//!
//! Two rules make that safe, in whatever order servers start:
//!
//! - The cluster gets a new name, such as `ours#recovery-1799039657123456-T7`. The state file and the handshake both
//!   contain the name, so no older folder can take part.
//! - Under such a name, a server with a new folder is *copying*: its Raft answers calls but makes none, so it cannot be
//!   elected. That ends when it applies an entry whose term is above the one in the name. Such an entry follows the
//!   chosen folder's whole log, so every candidate has that log.

mod view;

use std::fmt::Write as _;
use std::fs::{self, File};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::UNIX_EPOCH;

use anyhow::{Context as _, Result, ensure};
use labrt::node::Node;
use raftapi::harness::system::System;
use raftapi::{Persister, ServerId, SnapshotWrite, Term};

use self::view::{Log, is_candidate, shows_entries};
use crate::disk::{self, CURRENT, copy_access, create_like};
use crate::extended::{Lab6, Start};
use crate::peers::{POOL, Peers};
use crate::server::{Running, start_server};
use crate::{Config, Host, TOPIC, log, process};

const MARK: &str = "#recovery-";

const NO_LOG: &str = "cannot compare this folder with others, because the Raft's `view` does not show its log. \
                      Make `view` return `entries` and `last_included`, and rebuild raftd";

/// The highest term of an entry that this process has applied.
pub(crate) static APPLIED_TERM: AtomicU64 = AtomicU64::new(0);

/// Splits a cluster's name into the original name, and the time (in Unix microseconds) and term of its last recovery.
pub(crate) fn split(name: &str) -> (&str, Option<(u128, u64)>) {
    let (original, suffix) = name.rsplit_once(MARK).unwrap_or_default();
    let recovery = suffix.split_once("-T").and_then(|(n, t)| n.parse().ok().zip(t.parse().ok()));
    (if recovery.is_some() { original } else { name }, recovery)
}

/// Lets a copying server call its peers once it has the recovered log.
pub(crate) fn check_copy(server: &Running, peers: &Peers) -> Result<()> {
    let (_, Some((_, term))) = split(&peers.member.cluster) else { return Ok(()) };
    if peers.is_mute.load(Relaxed) {
        let has_copied = APPLIED_TERM.load(Relaxed) > term;
        // If an old part of the log makes it the only voter, it can win without a call.
        let error = "elected itself without the recovered data. Its folder looks newest, but is incomplete: stop all \
                     servers, move it aside, and repeat `raftd recover` on the server that you chose before";
        ensure!(!server.get_state().1, error);
        if has_copied {
            peers.data.identity.finish_copying().context("cannot save `identity`")?;
            peers.is_mute.store(false, Relaxed);
            tracing::info!(target: TOPIC, "has copied the recovered data");
        }
    }
    Ok(())
}

/// Returns `true` if the cluster `name` has been recovered since it was called `earlier`.
pub fn supersedes(name: &str, earlier: &str) -> bool {
    split(name).0 == split(earlier).0 && split(name).1 > split(earlier).1
}

/// Returns advice for a state file whose owner is not the `expected` one.
pub(crate) fn advice(found: &str, expected: &str) -> &'static str {
    if found.contains(MARK) || expected.contains(MARK) {
        ". If `raftd recover` has chosen this folder, set `cluster` to the name that it belongs to, and repeat that \
         command if it was interrupted. If it has chosen another, move this folder aside and run `raftd init`"
    } else {
        ". Correct the configuration file. To found another cluster instead, without this data, move every server's folder \
         aside and initialize it again"
    }
}

/// Describes the log in a stopped server's folder, and leaves the folder unchanged.
pub fn inspect(system: System, lab6: Option<Lab6>, config: Config) -> Result<String> {
    examine(system, lab6, config, |config, _, server, log| {
        let mut text = log.last.map_or(NO_LOG.to_owned(), |last| {
            format!("last entry: term {}, index {}", last.term.0, last.index.0)
        });
        if let Running::Extended(server) = server
            && let Some(members) = server.extended_view().map(|view| view.configuration)
        {
            write!(text, "; members: {members}")?;
            for member in members.members() {
                if let Some(address) = members.addresses.get(&member) {
                    write!(
                        text,
                        "\n{member} {address} (stored in the log, so it must keep this address)"
                    )?;
                } else if let Some(address) = config.servers.get(member.0) {
                    write!(text, "\n{member} {address}")?;
                }
            }
        }
        Ok(text)
    })
}

/// Makes a stopped server's folder the origin of a renamed cluster, and returns the operator's next steps.
pub fn recover(system: System, lab6: Option<Lab6>, config: Config) -> Result<String> {
    examine(system, lab6, config, |config, host, server, log| {
        let (me, size, identity) = (config.me, config.servers.len(), &host.data.identity);
        if let Running::Extended(server) = server
            && let Some(members) = server.extended_view().map(|view| view.configuration)
        {
            let can_lead = members.voters.is_empty() || members.is_voter(ServerId(me));
            ensure!(can_lead, "S{me} is not a voter in {members}: choose another folder");
            host.peers.follow(&members);
        }
        let mut others = (0..POOL.max(size)).filter(|peer| *peer != me);
        let running = others.find(|peer| host.peers.greet_once(*peer).is_ok());
        ensure!(running.is_none(), "S{} is running: stop all servers first", running.unwrap_or(me));
        let (original, last) = split(&config.cluster);
        let time = UNIX_EPOCH.elapsed()?.as_micros().max(last.map_or(0, |(time, _)| time + 1));
        let name = format!("{original}{MARK}{time}-T{}", log.term.0);
        let copy = config.data.join(format!("before-recovery-{time}"));
        let inode = || fs::metadata(config.data.join(CURRENT)).map(|file| file.ino()).ok();
        let before = inode();
        // In this order, no crash leaves a folder that has forgotten its peers but still has their cluster's name.
        let renamed = copy_files(&config.data, &copy)
            .with_context(|| copy.display().to_string())
            .and_then(|()| host.data.file.set_owner(crate::data::owner(me, size, &name)));
        if renamed.is_err() && inode() == before {
            let _ = fs::remove_dir_all(&copy);
        } else {
            host.is_announced.store(true, Relaxed);
        }
        renamed?;
        identity.forget_peers().context("cannot save `identity`")?;
        host.data.acceptance.accept(&host.data.positions).context("cannot save `accepted`")?;
        let warning = log.last.map_or(format!("\nWarning: {NO_LOG}."), |_| String::new());
        let flag = if identity.is_extended { "" } else { " --no-extensions" };
        Ok(format!(
            "S{me} has forgotten its peers. Its previous files are in {}.\n\
             1. Put this line in every server's configuration file, including this one's:\n\ncluster = {name:?}\n\n\
             2. Move the other servers' data folders aside, and run `raftd init FILE` once for each of those servers.\n   \
             Writes that only they have are lost.\n\
             3. Start all members with `raftd serve{flag} FILE`. Add `--join` for those that once joined.\n   \
             All must run release 2027.4 or later: older ones would start a separate, empty cluster.\n\
             4. Write a key. Keep S{me} running until the others log that they have copied the recovered data.{warning}",
            copy.display()
        ))
    })
}

/// Runs the solution, which alone can decode its state, on a copy in memory and without a network.
fn examine(
    system: System,
    lab6: Option<Lab6>,
    config: Config,
    finish: fn(&Config, &Host, &Running, Log) -> Result<String>,
) -> Result<String> {
    let main = move || {
        let remedy = "Otherwise, stop all servers and try again, or choose another folder";
        let place = config.data.display();
        ensure!(!disk::is_unused(&config.data), "{place} holds no data");
        let mut host = Host::open(&config, Start::AsBefore, lab6.map(|lab6| lab6.parts), remedy)?;
        exit_on_panic(&host, &config.data);
        let (saved, snapshot) = (host.disk.read_raft_state(), host.disk.read_snapshot());
        let has_snapshot = !snapshot.is_empty();
        host.disk = Arc::new(Persister::new());
        host.disk.save(saved.clone(), SnapshotWrite::Replace(snapshot));
        host.peers.is_mute.store(true, Relaxed);
        let lab6 = lab6.filter(|_| host.data.identity.is_extended);
        let server = start_server(system, lab6, &host, None).0;
        // The Raft is running, and may start an election between two calls.
        let ((now, leads), view, has_saved) = loop {
            let (state, view) = (server.get_state(), server.view());
            let has_saved = host.disk.read_raft_state() != saved;
            if server.get_state() == state {
                break (state, view, has_saved);
            }
        };
        // With Lab 6, a candidate that gets no answers is still in its pre-vote, in the saved term.
        let has_campaigned =
            leads || (has_saved && lab6.is_none() && is_candidate(view.as_ref(), config.me));
        let saved_term = Term(now.0.saturating_sub(has_campaigned.into()));
        let view = view.filter(|view| !view.entries.is_empty() || shows_entries(system.raft));
        let log = Log::of(view.as_ref(), has_snapshot, saved_term);
        // A sole voter has elected itself, and may have appended an entry in memory.
        finish(&config, &host, &server, if leads { Log { term: saved_term, ..log } } else { log })
    };
    process::on_real_engine(|| {
        Node::new("raftd").run(main).ok().context("the service called `exit`")?
    })
}

/// Turns a panic in any of the solution's tasks into an error, since that is how a solution rejects data.
fn exit_on_panic(host: &Host, folder: &Path) {
    let (data, folder) = (Arc::clone(&host.data), folder.display().to_string());
    let advice = if data.identity.was_missing() {
        "Its file `identity` is missing, which says whether it needs Lab 6: restore that file, or choose another folder"
    } else {
        "Use a raftd that is built from the solution that wrote it, or choose another folder"
    };
    std::panic::set_hook(Box::new(move |panic| {
        let cause = panic.payload_as_str().unwrap_or("unknown cause");
        let place = panic.location().map_or_default(|place| format!(", at {place}"));
        let line = format!("the solution cannot load {folder} ({cause}{place}). {advice}");
        data.undo(|| log::exit_with_line(2, &line));
    }));
}

/// Copies the files that [`recover`] changes. They are enough for a data folder. The copy gets its name only once it is
/// complete.
fn copy_files(folder: &Path, copy: &Path) -> std::io::Result<()> {
    let draft = folder.join("before-recovery.new");
    let _ = fs::remove_dir_all(&draft);
    fs::DirBuilder::new().mode(0o700).create(&draft)?;
    let fill = || {
        let directory = File::open(&draft)?;
        for name in ["identity", CURRENT] {
            let mut file = create_like(&draft.join(name), &folder.join(name))?;
            std::io::copy(&mut File::open(folder.join(name))?, &mut file)?;
            file.sync_all()?;
        }
        copy_access(&directory, folder);
        directory.sync_all()?;
        fs::rename(&draft, copy)?;
        File::open(folder)?.sync_all()
    };
    fill().inspect_err(|_| _ = fs::remove_dir_all(&draft))
}
