//! The format of a *mark*, which is one line.
//!
//! Version 3 is the one that is written. Version 2 was only for `raftlab::real`, and names no time.

use std::io::ErrorKind;
use std::path::Path;
use std::{fmt, fs};

pub(super) const FOUNDER: &str = "founder";

/// Stands for any time while the server changes its own files, so that a crash does not make them look copied.
pub(super) const RENEWING: &str = "renewing";

/// An invalid mark, for a refused folder that had none.
pub(super) const COPY: &str = "3 copy\n";

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Mark {
    Missing,
    /// The power failed before the file's sync.
    Empty,
    /// `3 TIME founder`, from `raftd init`. Version 1 is the same.
    New {
        time: String,
    },
    /// `3 renewing CLAIM S0 in "name"`, or `1 renewing ID`.
    Renewing(Claim),
    /// `3 TIME CLAIM S0 in "name"`.
    Used {
        time: String,
        claim: Claim,
    },
    /// `1 TIME ID`.
    Version1 {
        time: String,
        id: u64,
    },
    /// Anything else, or an unreadable file.
    Invalid,
}

/// What a server says of itself: `ID ROLE SAVES`, where `ROLE` is `founder` or `member`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Claim {
    /// The [ID](crate::identity) of its folder.
    pub(super) id: u64,
    /// Whether it must have met all other founders.
    pub(super) is_founder: bool,
    pub(super) saves: u64,
}

impl Mark {
    pub(super) fn read(file: &Path) -> Mark {
        match fs::read_to_string(file) {
            Ok(line) => Mark::parse(&line).unwrap_or(Mark::Invalid),
            Err(error) if error.kind() == ErrorKind::NotFound => Mark::Missing,
            Err(_) => Mark::Invalid,
        }
    }

    fn parse(line: &str) -> Option<Mark> {
        Some(match line.split_whitespace().collect::<Vec<_>>()[..] {
            [] => Mark::Empty,
            ["1" | "3", time, FOUNDER] => Mark::New { time: time.to_owned() },
            ["1", RENEWING, id] => {
                Mark::Renewing(Claim { id: id.parse().ok()?, ..Claim::default() })
            }
            ["1", time, id] => Mark::Version1 { time: time.to_owned(), id: id.parse().ok()? },
            ["3", time, id, role, saves, ..] => {
                let (id, saves) = (id.parse().ok()?, saves.parse().ok()?);
                let claim = Claim { id, is_founder: role == FOUNDER, saves };
                match time {
                    RENEWING => Mark::Renewing(claim),
                    time => Mark::Used { time: time.to_owned(), claim },
                }
            }
            _ => return None,
        })
    }

    pub(super) fn claim(self) -> Option<Claim> {
        let (Mark::Renewing(claim) | Mark::Used { claim, .. }) = self else { return None };
        Some(claim)
    }
}

impl fmt::Display for Claim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = if self.is_founder { FOUNDER } else { "member" };
        write!(f, "{} {role} {}", self.id, self.saves)
    }
}

pub(super) fn line(time: &str, rest: &str) -> String {
    format!("3 {time} {rest}\n")
}
