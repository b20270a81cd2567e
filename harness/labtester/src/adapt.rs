//! Macros that a lab's tests use to connect the student's `Raft` and servers to the tester.

/// Re-exports the items that the expansion of [`adapt_raft!`](crate::adapt_raft) refers to.
#[doc(hidden)]
pub mod names {
    pub use labrpc::Service;
    pub use labrt::guard::{Guarded, as_solution};
    pub use raftapi::{EntryId, LogIndex, NotLeader, RaftView, Term};
}

/// Selects how [`describe!`](crate::describe) prints a value, since a solution need not implement `Debug`. Method lookup
/// tries the implementations for `Probe` before the one for `&Probe`.
#[doc(hidden)]
pub mod probe {
    use std::fmt::{Debug, Write};

    use labrt::guard::Guarded;

    use crate::system::RaftServer;

    pub struct Probe<'a, T>(pub &'a T);

    pub trait WithDebug {
        fn describe(&self, out: &mut dyn Write);
    }

    impl<T: Debug> WithDebug for Probe<'_, T> {
        fn describe(&self, out: &mut dyn Write) {
            // What was written before an error is still of use.
            _ = write!(out, "{:?}", self.0);
        }
    }

    pub trait Adapted {
        fn describe(&self, out: &mut dyn Write);
    }

    impl<T: RaftServer> Adapted for Probe<'_, Guarded<T>> {
        fn describe(&self, out: &mut dyn Write) {
            self.0.describe(out);
        }
    }

    pub trait WithoutDebug {
        fn describe(&self, _out: &mut dyn Write) {}
    }

    impl<T> WithoutDebug for &Probe<'_, T> {}
}

/// Writes the `Debug` text of a solution's value to `out`, or nothing if its type has none.
#[doc(hidden)]
#[macro_export]
macro_rules! describe {
    ($value:expr, $out:expr) => {{
        #[allow(unused_imports, reason = "only one of the traits applies")]
        use $crate::adapt::probe::{Adapted as _, Probe, WithDebug as _, WithoutDebug as _};
        $crate::adapt::names::as_solution(|| (&Probe($value)).describe($out))
    }};
}

/// Declares a wrapper that implements [`RaftServer`](crate::system::RaftServer) for a Raft type, as in
/// `adapt_raft!(OurRaft, raft::Raft)`.
///
/// The tester cannot provide this implementation itself, because it must not depend on `raft`.
#[macro_export]
macro_rules! adapt_raft {
    ($visibility:vis $wrapper:ident, $raft:ty) => {
        /// A Raft under test.
        $visibility struct $wrapper($visibility $raft);

        const _: () = {
            use $crate::adapt::names::{EntryId, LogIndex, NotLeader, RaftView, Service, Term, as_solution};

            impl $crate::system::RaftServer for $wrapper {
                fn service(&self) -> Service {
                    as_solution(|| self.0.service())
                }

                fn get_state(&self) -> (Term, bool) {
                    as_solution(|| self.0.get_state())
                }

                fn start(&self, command: Vec<u8>) -> Result<EntryId, NotLeader> {
                    as_solution(|| self.0.start(command))
                }

                fn snapshot(&self, index: LogIndex, snapshot: Vec<u8>) {
                    as_solution(|| self.0.snapshot(index, snapshot));
                }

                fn view(&self) -> Option<RaftView> {
                    as_solution(|| self.0.view())
                }

                fn describe(&self, out: &mut dyn std::fmt::Write) {
                    $crate::describe!(&self.0, out);
                }

                fn kill(&self) {
                    as_solution(|| self.0.kill());
                }
            }
        };
    };
}

/// Declares a wrapper for a server that is built on Raft. The last argument is the wrapper type for its Raft.
#[doc(hidden)]
#[macro_export]
macro_rules! adapt_server {
    ($wrapper:ident, $server:ty, $raft:ident) => {
        struct $wrapper($server);

        impl $crate::system::KvServer for $wrapper {
            fn service(&self) -> $crate::adapt::names::Service {
                $crate::adapt::names::as_solution(|| self.0.service())
            }

            fn raft(&self) -> std::sync::Arc<dyn $crate::system::RaftServer> {
                let raft = $crate::adapt::names::Guarded::of_node(|| $raft(self.0.raft().clone()));
                std::sync::Arc::new(raft)
            }

            fn describe(&self, out: &mut dyn std::fmt::Write) {
                $crate::describe!(&self.0, out);
            }

            fn kill(&self) {
                $crate::adapt::names::as_solution(|| self.0.kill());
            }
        }
    };
}
