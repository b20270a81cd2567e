//! The `LAB_LOG` filter, which selects the log lines to print.

use std::str::FromStr;

use tracing::Level;

/// A log filter that selects lines by topic, by server, or both.
///
/// For example, `vote,fault@S1,@S2` selects all lines about votes, the faults that involve S1, and
/// all lines that involve S2. Names are case-insensitive, and `all` matches every topic.
///
/// A line's topic is its target, which defaults to its module path. As in `RUST_LOG`, `raft` also
/// matches `raft::election`, `debug` filters by level, and `raft=debug` does both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Topics(Vec<Wanted>);

/// One comma-separated item of a filter, such as `vote@S1`, as a pair of topic and node. `None` matches any topic or
/// any node.
type Wanted = (Option<String>, Option<String>);

impl Topics {
    /// Selects every line.
    pub fn all() -> Topics {
        Topics(vec![(None, None)])
    }

    /// Returns `true` if the filter can match any line with this topic.
    pub fn may_include(&self, topic: &str) -> bool {
        selects(self, topic, None, None)
    }

    /// Returns `true` if the filter matches a line that has this topic and involves these nodes
    /// (servers or clients).
    pub fn include(&self, topic: &str, nodes: &[&str]) -> bool {
        selects(self, topic, None, Some(nodes))
    }
}

/// Like [`Topics::include`], but also takes the line's log level, if any. If `nodes` is `None`, any node matches. Pass
/// `None` when the line's nodes are not known yet.
pub fn selects(topics: &Topics, topic: &str, level: Option<Level>, nodes: Option<&[&str]>) -> bool {
    topics.0.iter().any(|(wanted, node)| {
        let concerns_node = match (node, nodes) {
            (Some(node), Some(nodes)) => nodes.iter().any(|name| name.eq_ignore_ascii_case(node)),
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
