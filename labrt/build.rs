//! Passes the target triple to the crate, and sets two `cfg` flags:
//!
//! - `coroutines`, on platforms that support the coroutine backend. With this flag, the source code need not repeat the
//!   list of platforms from `Cargo.toml`.
//! - `optimized`, if the crate is compiled with optimization. If this flag is not set, `raftlab` advises the user to
//!   turn optimization on.

fn main() {
    // Otherwise any file in this folder, such as an editor's swap file, would make cargo rebuild the whole harness.
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(coroutines, optimized)");
    let target = |key: &str| std::env::var(key).unwrap_or_default();
    println!("cargo::rustc-env=TARGET={}", target("TARGET"));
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
