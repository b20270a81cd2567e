//! Observers, which see every event of every message.

use std::sync::Arc;

use super::{FOREVER, Length, Name, Sleep, on_both_engines};
use labrpc::{NetEvent, NetEventKind, NoReply};
use parking_lot::Mutex;

#[test]
fn an_observer_sees_every_event_in_order_of_time() {
    on_both_engines(5, |pair| {
        let seen = Arc::new(Mutex::new(Vec::new()));
        let sink = seen.clone();
        pair.network.observe(move |event| {
            let NetEvent { at, call, kind, from, to, method, bytes, .. } = *event;
            let content = event.content.unwrap_or("-");
            let line = format!("{call} {kind} {from}->{to} {method} {bytes} {content}");
            sink.lock().push((at, line));
        });

        pair.end.call(&Length("abc".to_owned())).expect("no faults");
        pair.network.show_contents();
        pair.end.call(&Length("abc".to_owned())).expect("no faults");
        pair.network.set_link("S0", "C0", false);
        assert_eq!(pair.end.call(&Name(1)), Err(NoReply));
        pair.network.set_link("S0", "C0", true);
        let call = pair.call_until(NetEventKind::RequestDelivered, &Sleep(FOREVER));
        pair.network.remove("S0");
        assert_eq!(call.wait().0, Err(NoReply));
        assert_eq!(pair.end.call(&Name(1)), Err(NoReply));

        let seen = seen.lock().clone();
        assert!(seen.is_sorted_by_key(|(at, _)| *at));
        assert_eq!(pair.events.lock().len(), seen.len(), "an earlier observer sees the same");
        let lines: Vec<_> = seen.into_iter().map(|(_, line)| line).collect();
        assert_eq!(
            lines,
            [
                "0 request sent C0->S0 Junk.Length 4 -",
                "0 request delivered C0->S0 Junk.Length 4 -",
                "0 reply sent C0->S0 Junk.Length 1 -",
                "0 reply delivered C0->S0 Junk.Length 1 -",
                "1 request sent C0->S0 Junk.Length 4 \"abc\"",
                "1 request delivered C0->S0 Junk.Length 4 \"abc\"",
                "1 reply sent C0->S0 Junk.Length 1 3",
                "1 reply delivered C0->S0 Junk.Length 1 3",
                "2 request sent C0->S0 Junk.Name 1 1",
                "2 request delivered C0->S0 Junk.Name 1 1",
                "2 reply sent C0->S0 Junk.Name 9 \"number 1\"",
                "2 no path C0->S0 Junk.Name 9 \"number 1\"",
                "3 request sent C0->S0 Junk.Sleep 6 {\"secs\":1000000,\"nanos\":0}",
                "3 request delivered C0->S0 Junk.Sleep 6 {\"secs\":1000000,\"nanos\":0}",
                "3 cut off C0->S0 Junk.Sleep 0 -",
                "4 request sent C0->S0 Junk.Name 1 1",
                "4 no path C0->S0 Junk.Name 1 1",
            ]
        );
    });
}
