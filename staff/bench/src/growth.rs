//! How the cost of a simulation grows with servers, clients and the log.

use std::fmt::Write as _;
use std::time::Duration;

use crate::plot::Plot;
use crate::{File, costs};

/// Number of times that each size is measured.
const ROUNDS: u32 = 40;

const HEADER: &str =
    "| curve | smallest size | ms | largest size | ms |\n| --- | ---: | ---: | ---: | ---: |\n";

pub(crate) fn run() -> Vec<File> {
    let logs = [500, 1000, 2000, 4000, 8000, 16_000]
        .map(|length| (length, costs::saved_log(length.into())));
    let followers = [2, 4, 6, 8, 10, 14].map(|followers| (followers, followers as usize + 1));
    let clients = [2, 4, 8, 16, 32, 64].map(|clients| (clients, clients));
    let curves = [
        ("followers", measure(&followers, |&servers| costs::commands(servers, &[], 100))),
        ("clients", measure(&clients, |&clients| costs::puts(clients, 100))),
        ("log", measure(&logs, |saved| costs::commands(3, saved, 100))),
    ];
    let mut table = HEADER.to_owned();
    let mut lines = Vec::new();
    for (name, points) in curves {
        let [first, .., last] = points;
        let _ = writeln!(
            table,
            "| {name} | {} | {:.1} | {} | {:.1} |",
            first.0, first.1, last.0, last.1
        );
        let relative = |(size, time): (f64, f64)| {
            (size / first.0, 100.0 * (time / size) / (first.1 / first.0))
        };
        lines.push((name.to_owned(), points.map(relative).to_vec()));
    }
    let plot = Plot {
        x_title: "multiple of the smallest size / 最小规模的倍数",
        y_title: "CPU time per unit / 单位规模的 CPU 时间 (%)",
        x: (1.0, 100.0),
        y: (0.0, 150.0),
        lines,
    };
    vec![("growth.svg", plot.svg()), ("growth.md", table)]
}

/// Returns each size with its mean in ms. Sizes take turns, so that other work on the machine affects them alike.
fn measure<T>(sizes: &[(u32, T); 6], time_of: impl Fn(&T) -> Duration) -> [(f64, f64); 6] {
    let mut points = sizes.each_ref().map(|(size, _)| (f64::from(*size), 0.0));
    for _ in 0..ROUNDS {
        for ((_, mean), (_, input)) in points.iter_mut().zip(sizes) {
            *mean += (time_of(input) / ROUNDS).as_secs_f64() * 1e3;
        }
    }
    points
}
