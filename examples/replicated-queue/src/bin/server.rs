//! Runs one server of the queue, or creates the certificates that several machines need.

use raftlab::real::Cluster;
use replicated_queue::{CLIENT_METHODS, start};

const USAGE: &str = "usage: server NUMBER | server certs";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let argument = std::env::args().nth(1).ok_or(USAGE)?;
    let cluster = Cluster::read("cluster.toml")?;
    if argument == "certs" {
        return Ok(cluster.create_certs()?);
    }
    let me = argument.parse().or(Err(USAGE))?;
    Ok(cluster.serve(me, CLIENT_METHODS, |env| start(env.peers, env.me.0, env.persister))?)
}
