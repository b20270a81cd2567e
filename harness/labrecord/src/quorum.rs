//! The majority check shared by the labs' tests and failure analysis.

/// A set of voting servers, used to check for a majority: more than half of the voters (Raft 5.2).
///
/// Servers are identified by their numbers, which must be below 64.
///
/// ```
/// let quorum = labrecord::Quorum::of_all(5);
/// assert!(quorum.is_reached_by([0, 2, 4]));
/// assert!(!quorum.is_reached_by([0, 2, 2]));
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Quorum {
    /// The voters as a bit set: bit `n` is set if server `n` votes.
    voters: u64,
    count: usize,
}

impl Quorum {
    /// Returns the quorum of a cluster in which all `servers` vote.
    pub fn of_all(servers: usize) -> Quorum {
        Quorum { voters: bits(0..servers), count: servers }
    }

    /// Returns the quorum of these voters.
    pub fn of(voters: impl IntoIterator<Item = usize>) -> Quorum {
        let voters = bits(voters);
        Quorum { voters, count: voters.count_ones() as usize }
    }

    /// Returns the number of voters needed for a majority.
    pub fn needed(self) -> usize {
        self.count / 2 + 1
    }

    /// Returns `true` if this server is a voter.
    pub fn has(self, server: usize) -> bool {
        self.voters & bits([server]) != 0
    }

    /// Returns `true` if `servers` includes a majority. Duplicates and non-voters are ignored.
    pub fn is_reached_by(self, servers: impl IntoIterator<Item = usize>) -> bool {
        (self.voters & bits(servers)).count_ones() as usize >= self.needed()
    }
}

fn bits(servers: impl IntoIterator<Item = usize>) -> u64 {
    servers.into_iter().filter(|server| *server < 64).fold(0, |set, server| set | 1 << server)
}

#[test]
fn a_majority_is_more_than_half_of_the_voters() {
    assert_eq!([1, 2, 3, 4, 5].map(|servers| Quorum::of_all(servers).needed()), [1, 2, 2, 3, 3]);
    let quorum = Quorum::of([1, 2, 4, 5]);
    assert!(quorum.is_reached_by([1, 2, 5]));
    assert!(!quorum.is_reached_by([0, 1, 2, 2, 3, 99]));
}
