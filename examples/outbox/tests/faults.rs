//! The outbox on a bad network.

use std::sync::Arc;
use std::time::{Duration, Instant};

use outbox::{Inbox, Outbox};
use raftlab::net::{Rpc, Service};
use raftlab::serde::{Deserialize, Serialize};
use raftlab::test::{UNRELIABLE, scenario, start};

#[derive(Serialize, Deserialize)]
#[serde(crate = "raftlab::serde")]
struct Deliver(usize, String);

impl Rpc for Deliver {
    const METHOD: &'static str = "Deliver";
    type Reply = ();
}

#[test]
fn every_message_arrives_once() {
    scenario("every message arrives once").run(|world| {
        let inbox = Arc::new(Inbox::default());
        let served = Arc::clone(&inbox);
        let _server = start(world, 1, move |_, _| {
            let inbox = Arc::clone(&served);
            Service::new().on(move |Deliver(number, message)| inbox.accept(number, &message))
        });
        let client = world.client();
        let server = client.end("S0");
        let outbox = Outbox::start(move |number, message| {
            server.call(&Deliver(number, message.into())).is_ok()
        });

        world.set_conditions(UNRELIABLE);
        let began = Instant::now();
        let messages = ["one", "two", "three", "four", "five"];
        for message in messages {
            outbox.post(message);
            world.sleep(Duration::from_secs(10));
        }
        outbox.close();
        assert_eq!(inbox.messages(), messages);
        assert!(began.elapsed() >= Duration::from_secs(50), "std's clock is the simulated one");
    });
}
