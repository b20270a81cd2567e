//! Runs the same idiomatic programs on `std`, `parking_lot` and `crossbeam-channel`, and on `labrt`.
//!
//! The programs import only from their parent module. When ordinary Rust does not work on `labrt`, add a program here.

#![expect(clippy::duplicate_mod, reason = "each program is compiled for both sets of libraries")]
#![expect(
    clippy::unwrap_used,
    clippy::needless_for_each,
    reason = "the programs show common habits"
)]

/// Declares a test for each program.
macro_rules! programs {
    ($(fn $name:ident() $body:block)*) => {$(
        #[test]
        fn $name() {
            super::check(|| $body);
        }
    )*};
}

#[path = "."]
mod original {
    use std::{thread, time};

    use {crossbeam_channel as channel, parking_lot as sync, std as library};

    mod channels;
    mod clocks;
    mod guards;
    mod locks;
    mod selects;
    mod shutdown;
    mod standard;

    fn check(program: fn()) {
        program();
    }
}

#[path = "."]
mod simulated {
    use labrt::node::Node;
    use labrt::rand::random_range;
    use labrt::{channel, sync, thread, time};
    use labrt_std as library;

    mod channels;
    mod clocks;
    mod guards;
    mod locks;
    mod selects;
    mod shutdown;
    mod standard;

    fn check(program: fn()) {
        program(); // outside a run
        crate::on_both_engines(program);

        // Wherever a crash or the end of the run stops the program, none of its assertions may fail.
        crate::for_many_seeds(move || {
            let nodes = [Node::new("crashes"), Node::new("runs on")];
            nodes.iter().for_each(|node| drop(node.spawn(program)));
            time::sleep(time::Duration::from_micros(random_range(0..1 << random_range(4..15))));
            nodes[0].kill();
        });
    }
}
