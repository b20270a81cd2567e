//! `LAB_LOG`: which lines of the log are printed.

use std::str::FromStr;

use tracing::Level;

/// Which lines of the log are printed: those of certain topics, of certain servers, or both.
///
/// `vote,fault@S1,@S2` selects all lines about votes, faults that concern S1, and all lines that concern
/// S2. Names are case-insensitive, and `all` stands for every topic.
///
/// A line without a target has its module path as its topic. As in `RUST_LOG`, `raft` also selects `raft::election`,
/// `debug` selects lines by level, and `raft=debug` does both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topics(Vec<Wanted>);

/// An item of the list, such as `vote@S1`: a topic and a node. `None` matches everything.
type Wanted = (Option<String>, Option<String>);

impl Topics {
    /// Selects every line.
    pub fn all() -> Topics {
        Topics(vec![(None, None)])
    }

    /// Returns `true` if some lines of this topic may be printed.
    pub fn may_include(&self, topic: &str) -> bool {
        selects(self, topic, None, None)
    }

    /// Returns `true` if a line of this topic that concerns these nodes (servers or clients) is printed.
    pub fn include(&self, topic: &str, nodes: &[&str]) -> bool {
        selects(self, topic, None, Some(nodes))
    }
}

/// Like [`Topics::include`], for a line that may have a level, or whose nodes are not known yet.
pub fn selects(topics: &Topics, topic: &str, level: Option<Level>, nodes: Option<&[&str]>) -> bool {
    topics.0.iter().any(|(wanted, node)| {
        let concerns_node = match (node, nodes) {
            (Some(node), Some(nodes)) => nodes.iter().any(|it| it.eq_ignore_ascii_case(node)),
            _ => true,
        };
        concerns_node && wanted.as_ref().is_none_or(|wanted| matches(wanted, topic, level))
    })
}

fn matches(wanted: &str, topic: &str, level: Option<Level>) -> bool {
    let has_path = |path: &str| {
        let delimited = |path: &str| format!("::{}::", path.to_ascii_lowercase());
        delimited(topic).contains(&delimited(path))
    };
    let has_level =
        |name: &str| level.zip(name.parse::<Level>().ok()).is_some_and(|(own, max)| own <= max);
    match wanted.split_once('=') {
        Some((path, name)) => has_path(path) && has_level(name),
        None => has_path(wanted) || has_level(wanted),
    }
}

impl FromStr for Topics {
    type Err = ();

    fn from_str(text: &str) -> Result<Topics, ()> {
        let one = |part: &str| {
            let (topic, node) = match part.trim().split_once('@') {
                None => (part.trim(), None),
                Some((topic, node)) => (topic.trim(), Some(node.trim())),
            };
            let topic = Some(topic).filter(|topic| !topic.is_empty());
            if node == Some("") || (topic.is_none() && node.is_none()) {
                return Err(());
            }
            let topic = topic.filter(|topic| !topic.eq_ignore_ascii_case("all"));
            Ok((topic.map(str::to_owned), node.map(str::to_owned)))
        };
        text.split(',').map(one).collect::<Result<_, _>>().map(Topics)
    }
}
