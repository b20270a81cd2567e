//! Pushes an item, or pops and prints one. Prints nothing if the queue is empty.

use raftlab::real::Cluster;
use replicated_queue::{Clerk, Op};

const USAGE: &str = "usage: client push NUMBER | client pop";

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let op = match &arguments[..] {
        [verb, item] if verb == "push" => Op::Push(item.parse().or(Err(USAGE))?),
        [verb] if verb == "pop" => Op::Pop,
        _ => return Err(USAGE.into()),
    };
    let cluster = Cluster::read("cluster.toml")?;
    if let Some(item) = cluster.connect(move |servers| Clerk::new(servers).execute(op))? {
        println!("{item}");
    }
    Ok(())
}
