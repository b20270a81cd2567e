//! The strategies for choosing a test's runs: random seeds, systematic exploration, or a hunt.

/// The strategy that chooses a test's runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Method {
    Seeds,
    Search(Limits),
    Hunt(HuntTarget),
}

/// The limits of a systematic exploration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The maximum number of runs.
    pub runs: u64,
    /// The maximum number of choices forced in one run.
    pub deviations: usize,
}

/// The feedback that guides a hunt. Unguided hunts are a baseline for measuring how much guidance helps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Guide {
    /// Coverage guidance: new runs continue from states that earlier runs have rarely reached.
    Coverage,
    /// No guidance: every run has a new seed and random choices.
    None,
}

/// Where a hunt looks for bugs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HuntTarget {
    /// The servers' protocol, such as Raft. The hunt also checks some of its runs against the protocol's specification.
    Servers,
    /// A service built on top of the servers' protocol.
    Service,
}
