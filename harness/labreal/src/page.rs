//! Serves a cluster's live status page.
//!
//! The page is only served on loopback, and every path starts with a random token. This keeps other websites in the
//! same browser, and other users of the machine, from viewing the cluster or injecting faults.

use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail};
use labhost::http::{self, respond};
use labhost::net::{self, Connection};
use labhost::resp;
use labstress::real::Link;

use crate::{Cluster, random};

const PAGE: [&str; 7] = [
    "<!doctype html><html lang=en><meta charset=utf-8><title>raftd</title><style>",
    timeline::STYLE,
    "</style>",
    include_str!("../page/live.html"),
    "<script>",
    include_str!("../page/live.js"),
    "</script></html>",
];

/// The value of the page's next write. Each write has a different value, so that a stale read can be recognized.
static NEXT_VALUE: AtomicU64 = AtomicU64::new(1);

/// Serves the page until the process ends, and returns its URL.
pub fn serve(cluster: Arc<Cluster>) -> Result<String> {
    let root = format!("/{:016x}{:016x}/", random(), random());
    let expected = format!(" {root}");
    let address = net::listen(net::loopback(0), None, net::spawn_thread, move |to| {
        match http::request(to)?.split_once(&expected) {
            Some(("GET", "")) => respond(to, "200 OK", "html", Some(&PAGE.concat())),
            Some(("GET", "events")) => stream(&cluster, to),
            Some(("POST", action)) => match act(&cluster, action) {
                Ok(result) => respond(to, "200 OK", "plain", Some(&result)),
                Err(error) => respond(to, "400 Bad Request", "plain", Some(&format!("{error:#}"))),
            },
            _ => respond(to, "403 Forbidden", "plain", Some("open the URL that raftd has printed")),
        }
    })?;
    Ok(format!("http://{address}{root}"))
}

fn stream(cluster: &Cluster, to: &mut Connection) -> io::Result<()> {
    respond(to, "200 OK", "event-stream", None)?;
    loop {
        let state = serde_json::to_string(&*cluster.state.lock())?;
        to.get_mut().send(format!("data: {state}\n\n").as_bytes())?;
        std::thread::sleep(Duration::from_millis(100));
    }
}

/// Performs an action such as `kill/2` or `cut/0/1`, and returns the message to show on the page.
fn act(cluster: &Cluster, action: &str) -> Result<String> {
    let mut words = action.split('/');
    let verb = words.next().unwrap_or_default();
    let server = |word: &str| word.parse().ok().filter(|server| cluster.servers().contains(server));
    let servers: Vec<usize> = words.map(server).collect::<Option<_>>().context("no such server")?;
    match (verb, &servers[..]) {
        ("kill", &[server]) => cluster.kill(server),
        ("pause", &[server]) => cluster.pause(server),
        ("restart" | "resume", &[server]) => cluster.revive(server)?,
        ("isolate", &[server]) => _ = cluster.state.lock().isolated.insert(server),
        ("rejoin", &[server]) => _ = cluster.state.lock().isolated.remove(&server),
        ("cut", &[from, to]) => cluster.set_link(from, to, Link::Cut),
        ("repair", &[from, to]) => cluster.set_link(from, to, Link::Up),
        ("write", &[server]) => {
            let value = NEXT_VALUE.fetch_add(1, Relaxed).to_string();
            return send(cluster, server, &["SET", "page", &value]);
        }
        ("read", &[server]) => return send(cluster, server, &["GET", "page"]),
        ("heal", []) => cluster.heal()?,
        _ => bail!("no such action"),
    }
    Ok(String::new())
}

/// Sends a client's command to a server, and describes the outcome.
fn send(cluster: &Cluster, server: usize, command: &[&str]) -> Result<String> {
    // Time out, because a command may block indefinitely and browsers allow only a few concurrent requests.
    const PATIENCE: Duration = Duration::from_secs(2);
    let mut connection = cluster.connect(server).with_context(|| format!("S{server} is down"))?;
    connection.get_mut().socket().set_idle_limit(Some(PATIENCE))?;
    let began = Instant::now();
    let reply = resp::call(&mut connection, command);
    let millis = began.elapsed().as_millis();
    let outcome = match reply {
        Ok(value) if value.is_empty() => format!("no value ({millis} ms)"),
        Ok(value) => format!("{value:.40} ({millis} ms)"),
        Err(refusal) if refusal.kind() == ErrorKind::InvalidData => refusal.to_string(),
        Err(_) if command[0] == "SET" => "no reply; it may still take effect".to_owned(),
        Err(_) => "no reply".to_owned(),
    };
    Ok(format!("{} through S{server}: {outcome}", command.join(" ")))
}
