use std::io::{Read as _, Write as _};
use std::net::SocketAddr;
use std::net::{TcpListener, TcpStream};
use std::thread;

use labrpc::Rpc;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::hello::{self, MAX_HELLO, PLAIN};
use super::*;
use crate::extended::Start;
use crate::fuzz::mutations;
use crate::{Config, frame, net};

#[derive(Serialize, Deserialize)]
struct Join(Vec<String>);

impl Rpc for Join {
    const METHOD: &'static str = "Join";
    type Reply = String;
}

fn service() -> Service {
    Service::new().on(|Join(words)| words.concat())
}

fn member(me: usize) -> Member {
    Member { cluster: "ours".to_owned(), size: 3, me, max_message: 100, tls: None }
}

thread_local! {
    /// The data folders of S0 and S1, which have met.
    static FOLDERS: ([Arc<Data>; 2], TempDir) = {
        let scratch = tempfile::tempdir().unwrap();
        let both = [0, 1].map(|me| {
            let (servers, data) = (vec![net::loopback(1).into(); 3], scratch.path().join(me.to_string()));
            let config = Config { cluster: "ours".to_owned(), servers, me, data, ..Config::default() };
            Data::open(&config, Start::Plain, false, "").unwrap().0
        });
        for (me, other) in [(0, 1), (1, 0)] {
            both[me].positions.is_probing.store(false, Relaxed);
            assert!(both[me].identity.meet(other, both[other].identity.id).unwrap());
        }
        (both, scratch)
    };
}

fn data(me: usize) -> Arc<Data> {
    FOLDERS.with(|(both, _)| Arc::clone(&both[me]))
}

fn peer(caller: Member, to: usize, address: SocketAddr, timeout: Duration) -> Peer {
    let data = data(caller.me);
    Peer::new(caller, to, address, timeout).with_data(data)
}

fn server(member: Member, service: Service) -> impl Fn(&mut Connection) -> io::Result<()> {
    let (data, service) = (data(member.me), OnceLock::from(service));
    move |connection| member.answer(&data, None, connection, &service, |_| ())
}

fn listen(member: Member) -> SocketAddr {
    let tls = member.tls.clone();
    net::listen(net::loopback(0), tls, net::spawn_thread, server(member, service())).unwrap()
}

/// Calls `Join` with the words `a` and `b`. Returns the reply (`ab`), or the error message if the call fails.
fn join(caller: Member, to: usize, address: SocketAddr) -> String {
    let peer = peer(caller, to, address, IDLE);
    let reply = peer.exchange("Join", &labgob::to_bytes(&["a", "b"][..]), None);
    reply.map_or_else(|error| error.to_string(), |reply| labgob::from_bytes(&reply).unwrap())
}

#[test]
fn only_members_of_the_cluster_are_served() {
    let address = listen(member(0));
    assert_eq!(join(member(1), 0, address), "ab");
    let foreign = Member { cluster: "theirs".to_owned(), ..member(1) };
    assert_eq!(join(foreign, 0, address), r#"the caller belongs to cluster "theirs", not "ours""#);
    assert_eq!(
        join(Member { size: 5, ..member(1) }, 0, address),
        "the caller knows 5 servers, not 3"
    );
    assert_eq!(join(member(1), 2, address), "the caller wants S2, but has reached S0");
    let refusal = Peer::new(member(1), 0, address, IDLE).connect(None).map(drop).unwrap_err();
    assert_eq!(refusal.to_string(), "the caller has protocol version 3, not 4");
}

#[test]
fn with_tls_both_sides_prove_who_they_are() {
    let scratch = tempfile::tempdir().unwrap();
    let folder = scratch.path();
    for authority in ["ours", "theirs"] {
        tls::make_certs(&folder.join(authority), &vec!["127.0.0.1".to_owned(); 3]).unwrap();
    }
    // Make the caller with the foreign certificate trust our certificate authority. Otherwise that caller would reject
    // the connection before our server could.
    std::fs::copy(folder.join("ours/ca.pem"), folder.join("theirs/ca.pem")).unwrap();
    let with = |me, authority, owner| Member {
        tls: Some(Tls::load(&folder.join(authority), owner).unwrap()),
        ..member(me)
    };
    let address = listen(with(0, "ours", "S0"));
    assert_eq!(join(with(1, "ours", "S1"), 0, address), "ab");
    assert_eq!(
        join(with(1, "ours", "client"), 0, address),
        "the caller cannot prove that it is S1"
    );
    assert_ne!(join(with(1, "theirs", "S1"), 0, address), "ab");
    assert_ne!(join(member(1), 0, address), "ab");
    assert_ne!(join(with(1, "ours", "S1"), 0, listen(with(0, "ours", "S2"))), "ab");
}

#[test]
fn a_call_to_a_silent_server_ends() {
    let silent = TcpListener::bind(net::loopback(0)).unwrap();
    let peer = peer(member(1), 0, silent.local_addr().unwrap(), BACK_OFF_MIN);
    assert_eq!(peer.call("Join", &[0]), Err(NoReply));
}

#[test]
fn a_stalled_call_waits_only_once_under_tls() {
    const SIZE: usize = 30 << 20;
    let scratch = tempfile::tempdir().unwrap();
    tls::make_certs(scratch.path(), &["127.0.0.1".to_owned()]).unwrap();
    let tls = Tls::load(scratch.path(), "S0").unwrap();
    let address = net::listen(net::loopback(0), Some(tls.clone()), net::spawn_thread, |_| {
        thread::sleep(IDLE);
        Ok(())
    });
    let mut connection =
        net::connect(address.unwrap(), Some((&tls, tls::ANY_SERVER)), IDLE).unwrap();
    let checks = Arc::new(AtomicU64::new(0));
    let counted = Arc::clone(&checks);
    let give_up: GiveUp = Arc::new(move || counted.fetch_add(1, Relaxed) >= 20);
    connection.get_mut().socket().set_patience(IDLE, Some(&give_up)).unwrap();
    assert_eq!(
        connection.get_mut().send(&vec![0; SIZE]).unwrap_err().kind(),
        ErrorKind::WouldBlock
    );
    assert_eq!(checks.load(Relaxed), 21, "the socket has waited again after its wait had ended");
}

/// Each step takes less than the timeout, but both together take more.
#[test]
fn connecting_counts_towards_the_timeout() {
    const STEP: Duration = Duration::from_millis(700);
    let slow = Service::new().on(|Join(_)| (thread::sleep(STEP), String::new()).1);
    let server = server(member(0), slow);
    let answer = move |connection: &mut _| {
        thread::sleep(STEP);
        server(connection)
    };
    let address = net::listen(net::loopback(0), None, net::spawn_thread, answer).unwrap();
    // A delay of this thread can pass for a long round trip, so one failure is enough.
    assert!((0..20).any(|_| {
        peer(member(1), 0, address, Duration::from_secs(1)).call("Join", &[0]).is_err()
    }));
    let peer = peer(member(1), 0, address, Duration::from_secs(1));
    assert!((0..100).any(|_| peer.call("Join", &[0]).is_ok()));
}

#[test]
fn a_call_that_always_outlasts_the_timeout_succeeds_when_retried() {
    const TIMEOUT: Duration = Duration::from_millis(100);
    let slow = Service::new().on(|Join(words)| {
        thread::sleep(TIMEOUT * u32::try_from(words.len()).unwrap());
        words.concat()
    });
    let answer = server(member(0), slow);
    let address = net::listen(net::loopback(0), None, net::spawn_thread, answer).unwrap();
    let peer = peer(member(1), 0, address, TIMEOUT);
    assert!((0..100).any(|_| {
        let _ = peer.call("Join", &[0]); // a quick heartbeat must not reset the timeout
        peer.call("Join", &labgob::to_bytes(&["word"; 5][..])).is_ok()
    }));
}

/// The server reads slowly, so most of the request waits in the caller's send buffer.
#[test]
#[cfg(target_os = "linux")]
fn a_call_does_not_time_out_while_its_request_is_being_received() {
    const SIZE: usize = 3 << 20;
    let large = |me| Member { max_message: 2 * SIZE, ..member(me) };
    let data = data(0);
    let answer = move |connection: &mut Connection| {
        let (_, link) = hello::welcome(&large(0), &data, hello::read(connection)?, connection)?;
        for _ in 0..SIZE >> 16 {
            thread::sleep(Duration::from_millis(50));
            connection.read_exact(&mut vec![0; 1 << 16])?;
        }
        link.send(connection, 1, &[b"done"])?;
        io::copy(connection, &mut io::sink()).map(drop)
    };
    let address = net::listen(net::loopback(0), None, net::spawn_thread, answer).unwrap();
    let peer = peer(large(1), 0, address, Duration::from_secs(1));
    assert_eq!(peer.call("Join", &vec![0; SIZE]).as_deref(), Ok(&b"done"[..]));
}

#[test]
fn both_sides_enforce_the_size_limit() {
    let strict = |me| Member { max_message: 9, ..member(me) };
    let refusal = "Join exceeds the limit of 9 bytes: raise `max_message` on all servers";
    assert_eq!(join(strict(1), 0, listen(member(0))), refusal);
    assert_ne!(join(member(1), 0, listen(strict(0))), "ab");
}

/// Returns both ends of a connection.
fn pair() -> (TcpStream, TcpStream) {
    let listener = TcpListener::bind(net::loopback(0)).unwrap();
    (TcpStream::connect(listener.local_addr().unwrap()).unwrap(), listener.accept().unwrap().0)
}

#[test]
fn a_handshake_that_trickles_in_is_cut_off() {
    let scratch = tempfile::tempdir().unwrap();
    let folder = scratch.path();
    tls::make_certs(folder, &[]).unwrap();
    // A TLS handshake record with a body of 1,024 bytes.
    let record = [&[22, 3, 1, 4, 0][..], &[0; 1024]].concat();
    let hello = frame::encode(PLAIN, &[&[0; MAX_HELLO]]).unwrap();
    for (tls, bytes) in [(None, hello), (Some(Tls::load(folder, "client").unwrap()), record)] {
        let (mut caller, accepted) = pair();
        thread::spawn(move || {
            bytes.chunks(1).try_for_each(|byte| {
                thread::sleep(Duration::from_millis(10));
                caller.write_all(byte)
            })
        });
        let connection = net::accept(accepted, tls.as_ref(), Duration::from_millis(200));
        let error =
            connection.and_then(|mut to| server(member(0), service())(&mut to)).unwrap_err();
        assert!(matches!(error.kind(), ErrorKind::TimedOut | ErrorKind::WouldBlock), "{error}");
    }
}

#[test]
fn the_deadline_ends_with_the_handshake() {
    let (mut caller, server) = pair();
    let mut connection = net::accept(server, None, FRESH).unwrap();
    connection.get_mut().socket().set_idle_limit(None).unwrap();
    thread::sleep(2 * FRESH);
    caller.write_all(&frame::encode(7, &[]).unwrap()).unwrap();
    assert_eq!(frame::read(&mut connection, 0, &mut Vec::new()).unwrap(), 7);
}

#[test]
fn progress_renews_a_deadline_but_a_trickle_does_not() {
    const PERIOD: Duration = Duration::from_secs(2);
    let (mut caller, server) = pair();
    let mut connection = net::accept(server, None, IDLE).unwrap();
    connection.get_mut().socket().require_progress(100, PERIOD);
    let mut receive = |size| {
        thread::sleep(PERIOD / 20);
        caller.write_all(&vec![0; size]).unwrap();
        connection.read_exact(&mut vec![0; size]).is_ok()
    };
    assert!((0..22).all(|_| receive(100)));
    assert!(!(0..22).all(|_| receive(1)));
}

#[test]
fn no_call_is_lost_on_a_connection_from_before_a_restart() {
    let (closed, _) = pair();
    assert_eq!(closed.peek(&mut [0]).unwrap(), 0);
    let peer = peer(member(1), 0, listen(member(0)), IDLE);
    let (connection, link) = (net::accept(closed, None, IDLE).unwrap(), Link::default());
    peer.idle.lock().push(Pooled { connection, link, calls: 9, last_used: Instant::now() });
    for calls in 1..=2 {
        thread::sleep(FRESH);
        assert!(peer.call("Join", &[0]).is_ok());
        assert_eq!(peer.idle.lock()[0].calls, calls, "an open connection is reused");
    }
}

#[test]
fn fuzzed_frames_are_refused_within_the_limit() {
    let frames = [0, 9, 100].map(|size| frame::encode(7, &[&vec![1; size]]).unwrap());
    for bytes in mutations(&frames) {
        let mut body = Vec::new();
        let is_read = frame::read(&mut &bytes[..], 200, &mut body).is_ok();
        assert_eq!(is_read, frames.iter().any(|frame| bytes.starts_with(frame)));
        assert!(body.capacity() <= 200);
    }
}

/// Fuzzes the frame bodies directly. Frame checksums do not protect the parsers, because a hostile caller can compute
/// valid checksums.
#[test]
fn fuzzed_bodies_cause_no_panic() {
    let request = [&b"Join\0"[..], &labgob::to_bytes(&["some", "words"][..])].concat();
    let (service, server, data) = (service(), member(0), data(0));
    let plain = labgob::to_bytes(&("ours", 3_usize, 1_usize, 0_usize));
    let introduced = [plain.clone(), labgob::to_bytes(&(true, u64::MAX, Some(7_u64)))].concat();
    let positioned = [&introduced[..], &[7, 9, 8, 6, 5, 0]].concat();
    assert!(
        hello::admit(&server, &data.identity, &positioned, |_| true)
            .is_err_and(|refusal| refusal.to_string().contains("Lab 6"))
    );
    for body in mutations(&[request, plain, introduced, positioned]) {
        let _ = hello::admit(&server, &data.identity, &body, |_| true);
        let _ = split(&body).map(|(method, request)| dispatch(&service, method, request));
    }
}
