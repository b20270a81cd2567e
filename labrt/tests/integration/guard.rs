//! `#[track_caller]` in a solution hides no call from the guard.

use labrt::guard::{self, Guarded, as_solution};
use labrt::sim::{self, Config};

/// Stands for a solution whose calls have the lines of its callers.
struct Server;

impl Server {
    #[track_caller]
    fn new() -> Server {
        sim::elapsed();
        Server
    }

    #[track_caller]
    fn start(&self) -> &Server {
        sim::elapsed();
        self
    }
}

fn refusal(scenario: fn()) -> Option<String> {
    let outcome = sim::run(Config::with_seed(1), move || {
        guard::against(&["solution"]);
        scenario();
    });
    outcome.result.err().map(|failure| failure.message)
}

#[test]
fn a_call_with_the_line_of_the_adapter_is_refused() {
    let scenarios: [fn(); 3] = [
        || _ = as_solution(|| [Server::new()]),
        || _ = Guarded::new(|| [Server::new()]),
        || {
            let server = Guarded::new(|| Server);
            server.enter().start();
        },
    ];
    for scenario in scenarios {
        assert_eq!(refusal(scenario).as_deref(), Some("called `sim::elapsed`"));
    }
}

#[test]
fn a_callback_in_the_file_of_the_adapter_may_use_the_harness() {
    fn callback() {
        sim::elapsed();
    }
    assert_eq!(refusal(|| as_solution(callback)), None);
}
