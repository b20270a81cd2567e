//! Sets `cfg(coroutines)` on platforms with coroutines, so that the code need not repeat the list in `Cargo.toml`; and
//! `cfg(optimized)`, for advice.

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
