//! The output of a sequential run, and how the files differ from it.

use std::collections::BTreeMap;

use labfs::Volume;
use labrecord::words::clip;
use mrapi::{output_name, partition};

use crate::plan::Plan;

pub(crate) struct Expected {
    /// The values of each key, each with the file that it comes from.
    values: BTreeMap<String, Vec<(String, String)>>,
    /// For each reduce task, its keys and their lines.
    pub(crate) lines: Vec<BTreeMap<String, String>>,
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

    /// Describes the first difference. Lines may be in any order, and a task without keys needs no file.
    pub(crate) fn difference(&self, volume: &Volume) -> Option<String> {
        self.lines.iter().enumerate().find_map(|(reduce, lines)| {
            let name = output_name(reduce);
            let problem = match volume.peek(&name) {
                Ok(bytes) => self.difference_in(&String::from_utf8_lossy(&bytes), lines)?,
                Err(_) if lines.is_empty() => return None,
                Err(_) => "does not exist".to_owned(),
            };
            Some(format!("{name} {problem}"))
        })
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
            return Some(format!("has a line too many: {}", quoted(extra.first()?)));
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

    /// Returns the number of values that a key has.
    pub(crate) fn count(&self, key: &str) -> usize {
        self.values.get(key).map_or(0, Vec::len)
    }
}
