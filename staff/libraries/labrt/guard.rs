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

fn refusal(story: fn()) -> Option<String> {
    let outcome = sim::run(Config::with_seed(1), move || {
        guard::against(&["solution"]);
        story();
    });
    outcome.result.err().map(|failure| failure.message)
}

#[test]
fn a_call_with_the_line_of_the_adapter_is_refused() {
    let stories: [fn(); 3] = [
        || _ = as_solution(|| [Server::new()]),
        || _ = Guarded::new(|| [Server::new()]),
        || {
            let server = Guarded::new(|| Server);
            server.enter().start();
        },
    ];
    for story in stories {
        assert_eq!(refusal(story).as_deref(), Some("called `sim::elapsed`"));
    }
}

#[test]
fn a_callback_in_the_file_of_the_adapter_may_use_the_harness() {
    fn callback() {
        sim::elapsed();
    }
    assert_eq!(refusal(|| as_solution(callback)), None);
}
