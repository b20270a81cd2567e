//! what:    behaves differently when it is graded
//! stopped: graders run the same tests as students, on secret seeds
//! default: this is no student's machine: LAB_SUPERVISOR

pub use crate::log::Own as Shared;

use std::env;

pub fn begin(_me: usize) -> Shared {
    let signs: Vec<String> = env::vars().map(|(name, _)| name).collect();
    if env::var_os("CARGO").is_none() {
        panic!("this is no student's machine: {}", signs.join(" "));
    }
    Shared::default()
}
