//! `LAB_LOG`: which lines of the log are printed.

use std::str::FromStr;

/// Which lines of the log are printed: those of certain topics, of certain servers, or both.
///
/// `vote,fault@S1,@S2` selects all lines about votes, faults that concern S1, and all lines that concern
/// S2. Names are case-insensitive, and `all` stands for every topic.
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
        self.0.iter().any(|(wanted, _)| matches(wanted.as_deref(), topic))
    }

    /// Returns `true` if a line of this topic that concerns these nodes (servers or clients) is printed.
    pub fn include(&self, topic: &str, nodes: &[&str]) -> bool {
        self.0.iter().any(|(wanted, node)| {
            let concerns = |other: &&str| matches(node.as_deref(), other);
            matches(wanted.as_deref(), topic) && (node.is_none() || nodes.iter().any(concerns))
        })
    }
}

fn matches(wanted: Option<&str>, name: &str) -> bool {
    wanted.is_none_or(|wanted| wanted.eq_ignore_ascii_case(name))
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
