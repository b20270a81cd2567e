//! Splits a sweep, or the grading of a class, into shards that can run on different machines.

use std::fmt;
use std::str::FromStr;

use anyhow::{Context as _, Result, ensure};
use serde::{Deserialize, Serialize};

/// One of `count` equal parts of a sweep. `number` says which part, counting from 1. A shard is written as `3/8`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Shard {
    pub number: u64,
    pub count: u64,
}

impl Shard {
    pub const WHOLE: Shard = Shard { number: 1, count: 1 };

    /// Returns true if the `n`-th run of each test, counted from 0, belongs to this shard.
    ///
    /// Runs are assigned round-robin, so every shard covers every test. If a shard ends early, its missing runs are
    /// spread across the range of seeds.
    pub fn has(self, n: u64) -> bool {
        n % self.count == self.number - 1
    }

    /// Returns the shard that an environment variable selects, along with that variable's name. Returns `None` if no
    /// variable selects a shard. These variables are recognized:
    ///
    /// | set by | variables |
    /// | --- | --- |
    /// | a Slurm job array | `SLURM_ARRAY_TASK_ID`, `_COUNT`, `_MIN`, `_STEP` |
    /// | a Kubernetes indexed Job | `JOB_COMPLETION_INDEX`, and `GRADE_SHARD_COUNT` in its manifest |
    /// | you, for example in a GitHub Actions matrix | `GRADE_SHARD_INDEX`, from 0, and `GRADE_SHARD_COUNT` |
    pub(crate) fn from_environment(
        lookup: impl Fn(&str) -> Option<String>,
    ) -> Result<Option<(Shard, &'static str)>> {
        let number = |name: &str| -> Result<Option<u64>> {
            let Some(value) = lookup(name).filter(|value| !value.is_empty()) else {
                return Ok(None);
            };
            value.parse().map(Some).with_context(|| format!("{name}={value} is not a number"))
        };
        for (name, count) in [
            ("GRADE_SHARD_INDEX", "GRADE_SHARD_COUNT"),
            ("JOB_COMPLETION_INDEX", "GRADE_SHARD_COUNT"),
            ("SLURM_ARRAY_TASK_ID", "SLURM_ARRAY_TASK_COUNT"),
        ] {
            let Some(id) = number(name)? else { continue };
            let count =
                number(count)?.with_context(|| format!("{name} is set, but not {count}"))?;
            let (mut first, mut step) = (0, 1);
            // The task IDs of a Slurm array can have any starting value and step.
            if name == "SLURM_ARRAY_TASK_ID" {
                first = number("SLURM_ARRAY_TASK_MIN")?.unwrap_or(0);
                step = number("SLURM_ARRAY_TASK_STEP")?.unwrap_or(1).max(1);
                ensure!(id >= first, "{name}={id} is below SLURM_ARRAY_TASK_MIN={first}");
            }
            return Ok(Some((Shard::new((id - first) / step + 1, count)?, name)));
        }
        Ok(None)
    }

    /// Returns the shard to run: `named` if it is given, otherwise the shard that the environment selects, and
    /// otherwise the whole sweep.
    pub fn chosen(named: Option<Shard>) -> Result<Shard> {
        if let Some(shard) = named {
            return Ok(shard);
        }
        let selected = Shard::from_environment(|name| std::env::var(name).ok())?;
        if let Some((shard, variable)) = selected {
            eprintln!("running shard {shard} ({variable})");
        }
        Ok(selected.map_or(Shard::WHOLE, |(shard, _)| shard))
    }

    fn new(number: u64, count: u64) -> Result<Shard> {
        ensure!((1..=count).contains(&number), "shard {number}/{count} is out of range");
        Ok(Shard { number, count })
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.count)
    }
}

impl FromStr for Shard {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Shard> {
        let (number, count) = text.split_once('/').context("expected a shard such as 3/8")?;
        Shard::new(number.parse().context("expected a shard such as 3/8")?, count.parse()?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shards_are_read_and_written() {
        assert_eq!("3/8".parse::<Shard>().unwrap().to_string(), "3/8");
        for text in ["", "3", "0/8", "9/8", "3/8/2", "a/b", "0/0", "-1/3"] {
            assert!(text.parse::<Shard>().is_err(), "{text}");
        }
    }

    #[test]
    fn batch_systems_select_the_shard() {
        let slurm = "SLURM_ARRAY_TASK_ID=14 SLURM_ARRAY_TASK_COUNT=8 SLURM_ARRAY_TASK_MIN=10 \
                     SLURM_ARRAY_TASK_STEP=2";
        for (environment, selected) in [
            ("", "none"),
            (slurm, "3/8 SLURM_ARRAY_TASK_ID"),
            ("JOB_COMPLETION_INDEX=2 GRADE_SHARD_COUNT=8", "3/8 JOB_COMPLETION_INDEX"),
            ("GRADE_SHARD_INDEX=2 GRADE_SHARD_COUNT=8", "3/8 GRADE_SHARD_INDEX"),
            ("GRADE_SHARD_INDEX=8 GRADE_SHARD_COUNT=8", "shard 9/8 is out of range"),
            ("GRADE_SHARD_INDEX=two", "GRADE_SHARD_INDEX=two is not a number"),
            ("GRADE_SHARD_INDEX=2", "GRADE_SHARD_INDEX is set, but not GRADE_SHARD_COUNT"),
        ] {
            let lookup = |name: &str| {
                let mut variables = environment.split(' ').filter_map(|one| one.split_once('='));
                variables.find(|(variable, _)| *variable == name).map(|(_, value)| value.to_owned())
            };
            let found = match Shard::from_environment(lookup) {
                Ok(Some((shard, variable))) => format!("{shard} {variable}"),
                Ok(None) => "none".to_owned(),
                Err(error) => error.to_string(),
            };
            assert_eq!(found, selected, "{environment}");
        }
    }
}
