//! Lets a scene wait until requests have arrived. A clerk may first sleep, or try servers that it cannot reach.

use labrpc::NetEvent;
use labrt::time::Duration;
use parking_lot::Mutex;
use raftapi::ServerId;

use super::KvCluster;

/// How long a clerk may take to try every server, even if it retries the unreachable ones several times.
const ONE_TOUR: Duration = Duration::from_secs(3);

/// The names of each client and server between which a request is awaited.
#[derive(Default)]
pub(super) struct Arrivals(Mutex<Vec<(String, String)>>);

impl Arrivals {
    pub(super) fn on_request(&self, event: &NetEvent<'_>) {
        self.0.lock().retain(|(client, server)| client != event.from || server != event.to);
    }
}

impl KvCluster {
    /// Waits until a request of each client has reached `server`, and counts that as `moment`. Call this right after the
    /// clients have begun. Returns `false` if it takes too long.
    #[doc(hidden)]
    pub fn await_requests<'a>(
        &self,
        moment: &str,
        server: ServerId,
        clients: impl IntoIterator<Item = &'a str>,
    ) -> bool {
        let awaited = &self.shared.arrivals.0;
        let link = |client: &str| (client.to_owned(), self.name_of(server).to_owned());
        *awaited.lock() = clients.into_iter().map(link).collect();
        self.world().await_moment(moment, ONE_TOUR, &|| awaited.lock().is_empty())
    }
}
