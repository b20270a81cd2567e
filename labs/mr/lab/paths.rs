//! Checks that `map` receives the full path when an input file is in a directory.
//!
//! A solution may derive its own file names from the input names. Such a solution cannot finish a job if an input is in
//! a directory, and the lab does not require it to. The check therefore runs the job in a separate simulation, and ends
//! that simulation at the first call to `map`. Only the file name passed to that call is checked.

use std::sync::Arc;
use std::time::Duration;

use labfs::Volume;
use labrpc::Network;
use labrt::channel::{self, Sender};
use labrt::node::Node;
use labrt::sim::{self, Config};
use labrt::{rand, time};
use labworld::Failure;
use mr::Coordinator;
use mrapi::App;

const FOLDER: &str = "more";
const INPUT: &str = "more/notes.txt";

/// How long a worker may take to begin its first task.
const PATIENCE: Duration = Duration::from_mins(1);

pub(crate) fn expect_whole_name() {
    let config = Config { quiet: true, ..Config::with_seed(rand::seed()) };
    let given = sim::run_aside(config, first_name).result.ok().flatten();
    if let Some(given) = given.filter(|given| given != INPUT) {
        Failure::safety("map got another name than its input has")
            .expected("`map` receives the file name exactly as it was passed to `Coordinator::new`")
            .observed(format!(
                "in an additional job with the single input {INPUT:?}, `map` received {given:?}"
            ))
            .hint("the name that the worker passes to `map`: it must include the directory")
            .always()
            .raise();
    }
}

/// Returns the file name passed to the first call to `map`, or `None` if there is no call.
fn first_name() -> Option<String> {
    labfs::create_dir(FOLDER).and_then(|()| labfs::write(INPUT, "a")).expect("the volume is new");
    let volume = Volume::of(&Node::current().name());
    volume.add_temporary_folder();
    let [coordinator, worker] = ["S0", "S1"].map(|name| {
        volume.share_with(name);
        Node::new(name)
    });

    let network = Network::new();
    let started = coordinator.run(|| Coordinator::new(vec![INPUT.to_owned()], 1)).ok()?;
    network.serve(&coordinator, coordinator.run(|| started.service()).ok()?);
    let end = network.client_end(&worker, "S0");
    let (report, names) = channel::unbounded();
    let app: Arc<dyn App> = Arc::new(Reporter(report));
    worker.spawn(move || mr::worker(&end, &app));
    names.recv_timeout(PATIENCE).ok()
}

/// An application whose `map` sends the input's name to the tester, and then blocks until the run ends.
struct Reporter(Sender<String>);

impl App for Reporter {
    fn map(&self, file: &str, _contents: &str) -> Vec<(String, String)> {
        let _ = self.0.send(file.to_owned());
        time::sleep(PATIENCE);
        Vec::new()
    }

    fn reduce(&self, _key: &str, _values: &[String]) -> String {
        String::new()
    }
}
