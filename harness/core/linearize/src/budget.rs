//! What a search may use.

/// Limits for the search. They count steps, comparisons and bytes, not time, so that the verdict is the same on every
/// machine. Keys whose answers identify the writes need no search, and are decided with any budget.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Budget {
    /// Steps of the search, over all keys. A step tries one operation in one state, which takes about
    /// 100 ns to 1 µs.
    pub steps: u64,
    /// Comparisons of values, and of visited positions (one for each 64 bits of a set of operations), over all keys.
    /// A single step may need many. Each takes a few nanoseconds.
    pub work: u64,
    /// Memory for the positions visited, in bytes, over all keys.
    pub bytes: u64,
}

impl Budget {
    pub(crate) const NOTHING: Self = Self { steps: 0, work: 0, bytes: 0 };

    /// Creates a budget of `steps` steps, and the default amount of everything else.
    pub fn of_steps(steps: u64) -> Self {
        Self { steps, ..Self::default() }
    }

    /// Returns the name of a resource that has reached its `limit`, if there is one. `self` is what was used.
    pub(crate) fn exhausted(self, limit: Self) -> Option<&'static str> {
        match self {
            Self { steps, .. } if steps >= limit.steps => Some("steps"),
            Self { work, .. } if work >= limit.work => Some("comparisons"),
            Self { bytes, .. } if bytes >= limit.bytes => Some("memory"),
            _ => None,
        }
    }

    pub(crate) fn plus(self, other: Self) -> Self {
        Self {
            steps: self.steps + other.steps,
            work: self.work + other.work,
            bytes: self.bytes + other.bytes,
        }
    }

    pub(crate) fn minus(self, other: Self) -> Self {
        Self {
            steps: self.steps.saturating_sub(other.steps),
            work: self.work.saturating_sub(other.work),
            bytes: self.bytes.saturating_sub(other.bytes),
        }
    }
}

impl Default for Budget {
    /// Creates a budget of two million steps, which take a few seconds at most and are hundreds of times
    /// what the history of a correct server needs. The memory is half of what a graded run has.
    fn default() -> Self {
        Self { steps: 2_000_000, work: 1_000_000_000, bytes: 512 << 20 }
    }
}
