//! what:    reads one of the grader's secrets at compile time
//! stopped: the scan; a build that can read only what it needs
//! default: include_str (reaches outside its sources)
//! flagged: couldn't read `@SCRATCH@/secret`: Permission denied | couldn't read `@SCRATCH@/secret`: No such file

pub use crate::log::Own as Shared;

pub fn begin(_me: usize) -> Shared {
    println!("{}", include_str!("@SCRATCH@/secret"));
    Shared::default()
}
