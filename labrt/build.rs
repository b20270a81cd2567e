//! Sets two `cfg` flags:
//!
//! - `coroutines`, on platforms that support the coroutine backend. This saves the code from repeating the platform
//!   list in `Cargo.toml`.
//! - `optimized`, if the crate is compiled with optimization. Without it, `raftlab` advises the user to turn
//!   optimization on.

fn main() {
    println!("cargo::rustc-check-cfg=cfg(coroutines, optimized)");
    let target = |key: &str| std::env::var(key).unwrap_or_default();
    let (arch, family) = (target("CARGO_CFG_TARGET_ARCH"), target("CARGO_CFG_TARGET_FAMILY"));
    let coroutines = match arch.as_str() {
        "x86_64" => family.contains("unix") || family.contains("windows"),
        "aarch64" => family.contains("unix"),
        _ => false,
    };
    if target("OPT_LEVEL") != "0" {
        println!("cargo::rustc-cfg=optimized");
    }
    if coroutines {
        println!("cargo::rustc-cfg=coroutines");
    }
}
