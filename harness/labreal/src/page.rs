//! Serves a cluster's live status page.
//!
//! The page is only served on loopback, and every path starts with a random token. This keeps other websites in the
//! same browser, and other users of the machine, from viewing the cluster or injecting faults.

use std::io;
use std::sync::Arc;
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
    let link = if matches!(verb, "isolate" | "cut") { Link::Cut } else { Link::Up };
    match (verb, &servers[..]) {
        ("kill", &[server]) => cluster.kill(server),
        ("pause", &[server]) => cluster.pause(server),
        ("restart" | "resume", &[server]) => cluster.revive(server)?,
        ("isolate" | "rejoin", &[server]) => cluster.servers().for_each(|other| {
            cluster.set_link(server, other, link);
            cluster.set_link(other, server, link);
        }),
        ("cut" | "repair", &[from, to]) => cluster.set_link(from, to, link),
        ("write", &[server]) => return write(cluster, server),
        ("heal", []) => cluster.heal()?,
        _ => bail!("no such action"),
    }
    Ok(String::new())
}

fn write(cluster: &Cluster, server: usize) -> Result<String> {
    // Time out, because a write may block indefinitely and browsers allow only a few concurrent requests.
    const PATIENCE: Duration = Duration::from_secs(2);
    let mut connection = cluster.connect(server)?;
    connection.get_mut().socket().set_idle_limit(Some(PATIENCE))?;
    let began = Instant::now();
    Ok(match resp::call(&mut connection, &["SET", "page", "hello"]) {
        Ok(_) => format!("the write through S{server} took {} ms", began.elapsed().as_millis()),
        Err(_) => format!("the write through S{server} got no reply; it may still take effect"),
    })
}
