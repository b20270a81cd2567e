//! How the runs of a test are chosen.

/// How the runs of a test are chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Method {
    Seeds,
    Search(Limits),
    Hunt(HuntTarget),
}

/// The bounds of an exploration.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The maximum number of runs.
    pub runs: u64,
    /// The maximum number of deviations in one run.
    pub deviations: usize,
}

/// What guides a hunt. A hunt without a guide serves to measure what the guide contributes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Guide {
    /// The default, which is the same as [`Guide::Coverage`].
    Both,
    /// The corpus of rare states.
    Coverage,
    /// The same as [`Guide::None`].
    Lineage,
    /// Nothing: every run has a new seed and random choices.
    None,
}

/// Where a hunt looks for bugs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HuntTarget {
    /// In the protocol that servers speak with each other. Some runs are checked against its specification.
    Servers,
    /// In a service on top of it.
    Service,
}

/// The former name of [`HuntTarget`].
#[deprecated = "use `HuntTarget`"]
pub type Quarry = HuntTarget;
