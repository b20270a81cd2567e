//! Computes the output of a sequential run, and describes how the job's output files differ from it.

use std::collections::BTreeMap;

use labfs::Volume;
use labrecord::words::clip;
use mrapi::{output_name, partition};

use crate::calls::Misfit;
use crate::plan::Plan;

pub(crate) struct Expected {
    /// For each key, the values that `map` produces, each paired with the input file that it came from.
    values: BTreeMap<String, Vec<(String, String)>>,
    /// The expected output of each reduce task, as a map from key to output line.
    pub(crate) lines: Vec<BTreeMap<String, String>>,
}

/// A difference between one of the job's output files and the output of a sequential run.
pub(crate) struct Difference {
    pub(crate) flaw: Flaw,
    pub(crate) file: String,
    pub(crate) text: String,
}

pub(crate) enum Flaw {
    Absent,
    /// The file looks exactly as if the key/value pairs from the named input had been counted twice.
    Doubled(String),
    /// The file looks exactly as if the key/value pairs from the named input had been left out.
    Omitted(String),
    Incomplete,
    Wrong,
}

impl Expected {
    pub(crate) fn of(plan: &Plan) -> Expected {
        let mut values = BTreeMap::<_, Vec<_>>::new();
        for (file, contents) in &plan.inputs {
            for (key, value) in plan.app.map(file, contents) {
                values.entry(key).or_default().push((value, file.clone()));
            }
        }
        let mut lines = vec![BTreeMap::new(); plan.reduces];
        for (key, values) in &values {
            let values: Vec<String> = values.iter().map(|(value, _)| value.clone()).collect();
            let line = format!("{key} {}", plan.app.reduce(key, &values));
            lines[partition(key, plan.reduces)].insert(key.clone(), line);
        }
        Expected { values, lines }
    }

    /// Returns the first difference between the files on `volume` and the expected output, or `None` if they match.
    /// Lines may be in any order, and a reduce task without keys need not create a file.
    pub(crate) fn difference(&self, plan: &Plan, volume: &Volume) -> Option<Difference> {
        self.lines.iter().enumerate().find_map(|(reduce, lines)| {
            let file = output_name(reduce);
            let (flaw, problem) = match volume.peek(&file) {
                Ok(bytes) => {
                    let text = String::from_utf8_lossy(&bytes);
                    let problem = self.difference_in(&text, lines)?;
                    (self.flaw(plan, &text, lines), problem)
                }
                Err(_) if lines.is_empty() => return None,
                Err(_) => (Flaw::Absent, "does not exist".to_owned()),
            };
            let remark = match &flaw {
                Flaw::Doubled(input) => {
                    format!(". The file looks as if the pairs from {input} were counted twice")
                }
                Flaw::Omitted(input) => {
                    format!(". The file looks as if the pairs from {input} were left out")
                }
                _ => String::new(),
            };
            Some(Difference { text: format!("{file} {problem}{remark}"), flaw, file })
        })
    }

    /// Classifies the flaw in a file whose `text` does not match the expected `lines`.
    fn flaw(&self, plan: &Plan, text: &str, lines: &BTreeMap<String, String>) -> Flaw {
        let mut found: Vec<&str> = text.lines().filter(|line| !line.is_empty()).collect();
        found.sort_unstable();
        let results_from = |input: &str, copies: usize| {
            let line = |key: &String| {
                let all = self.values[key].iter();
                let values = all.flat_map(|(value, file)| {
                    vec![value.clone(); if file == input { copies } else { 1 }]
                });
                let values: Vec<String> = values.collect();
                (!values.is_empty()).then(|| format!("{key} {}", plan.app.reduce(key, &values)))
            };
            let mut result: Vec<String> = lines.keys().filter_map(line).collect();
            result.sort_unstable();
            !found.is_empty() && result == found
        };
        // Blame an input file only if it is the only one that explains the output.
        let only = |copies| {
            let mut inputs = plan.inputs.iter().filter(|(input, _)| results_from(input, copies));
            inputs.next().filter(|_| inputs.next().is_none()).map(|(input, _)| input.clone())
        };
        let is_part = found.len() < lines.len()
            && found.iter().all(|actual| lines.values().any(|line| line == actual));
        let other = if is_part { Flaw::Incomplete } else { Flaw::Wrong };
        only(2).map(Flaw::Doubled).or_else(|| only(0).map(Flaw::Omitted)).unwrap_or(other)
    }

    fn difference_in(&self, text: &str, lines: &BTreeMap<String, String>) -> Option<String> {
        let (mut missing, mut extra): (Vec<_>, Vec<_>) = (lines.iter().collect(), Vec::new());
        for line in text.lines().filter(|line| !line.is_empty()) {
            match missing.iter().position(|(_, wanted)| *wanted == line) {
                Some(position) => drop(missing.remove(position)),
                None => extra.push(line),
            }
        }
        let quoted = |line: &str| format!("{:?}", clip(line, 100));
        let Some((key, wanted)) = missing.first() else {
            return Some(format!("has an extra line: {}", quoted(extra.first()?)));
        };
        let instead = missing.iter().find_map(|(key, wanted)| {
            Some((extra.iter().find(|line| line.starts_with(&format!("{key} ")))?, wanted))
        });
        Some(match (instead, extra.first()) {
            _ if text.is_empty() => "is empty".to_owned(),
            (Some((line, wanted)), _) => {
                format!("has {} in place of {}", quoted(line), quoted(wanted))
            }
            (None, Some(line)) => {
                format!("lacks the line {}, and has {}", quoted(wanted), quoted(line))
            }
            (None, None) => format!(
                "lacks the line {}, whose key is in {}",
                quoted(wanted),
                self.values[*key][0].1
            ),
        })
    }

    /// Compares the arguments of a call to `reduce` with what `map` produces.
    pub(crate) fn misfit(&self, key: &str, values: &[String]) -> Option<Misfit> {
        let Some(all) = self.values.get(key) else {
            return Some(Misfit::Foreign("no map produces this key".to_owned()));
        };
        let foreign = values.iter().find(|value| all.iter().all(|(own, _)| own != *value));
        if let Some(value) = foreign {
            let [value, own] = [value, &all[0].0].map(|value| clip(value, 40));
            return Some(Misfit::Foreign(format!(
                "it gets {value:?}, which no map produces for this key (one produces {own:?})"
            )));
        }
        (values.len() != all.len()).then_some(Misfit::Count { given: values.len(), all: all.len() })
    }
}
