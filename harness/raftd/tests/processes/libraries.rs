//! Real clients with their default settings. `make real-clients` installs them in `target/clients`, and runs these.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use labreal::Cluster;

use crate::{cluster, eventually, extended};

fn installed() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../target/clients")
}

/// Runs a line of the shell, in which `$PORT` is that of S0, and returns all that it prints.
fn shell(cluster: &Cluster, line: &str, script: &str) -> String {
    let port = eventually(|| cluster.address(0)).port().to_string();
    let mut shell = Command::new("sh");
    shell.args(["-c", line]).current_dir(installed()).env("PYTHONPATH", "python");
    let output = shell.env("PORT", port).env("SCRIPT", script).output().unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.success(), "{line} {script}: {printed}");
    printed
}

/// Checks that a client prints `common` and then `committed` with Lab 6, and the reason for the refusal without.
/// `APPENDED` in `common` stands for the reply to an `APPEND` that makes two bytes.
fn expect(name: &str, line: &str, script: &str, common: &str, committed: &str) {
    let printed = shell(&extended(name, 3, 0), line, script);
    assert_eq!(printed, format!("{}\n{committed}\n", common.replace("APPENDED", "2")));
    let printed = shell(&cluster(name, 3), line, script);
    let common = common.replace("APPENDED", "OK");
    let refusal = printed.strip_prefix(&common).unwrap_or_else(|| panic!("{printed}"));
    assert!(refusal.contains("transactions need the extensions of Lab 6"), "{printed}");
}

#[test]
#[ignore = "needs `make real-clients`"]
fn redis_cli() {
    let cluster = extended("redis-cli", 3, 0);
    let cli = |rest: &str| shell(&cluster, &format!("redis-cli -h 127.0.0.1 -p $PORT {rest}"), "");
    assert_eq!(cli("set k 'a b'"), "OK\n");
    assert_eq!(cli("-3 get k"), "a b\n");
    let pipe = "seq 100000 | sed 's/.*/SET k &/' | redis-cli -h 127.0.0.1 -p $PORT --pipe";
    assert!(shell(&cluster, pipe, "").contains("errors: 0, replies: 100000"));
    assert_eq!(cli("get k"), "100000\n");
}

#[test]
#[ignore = "needs `make real-clients`"]
fn redis_py() {
    for options in ["", ", protocol=2", ", protocol=3, client_name='me'"] {
        let script = [
            "import os, redis",
            &format!("r = redis.Redis('127.0.0.1', int(os.environ['PORT']){options})"),
            "p = r.pipeline(transaction=False).append('once', 'x')",
            "for _ in range(100): p.set('p', 'v' * 100000).get('p')",
            "print(r.set('k', 'a'), r.get('k'), r.get('none'), len(p.execute()), r.get('once'))",
            "try: r.set('k', 'v' * 5000000)",
            "except redis.ResponseError as error: print(error)",
            "try: print(r.pipeline().set('k', 'b').append('k', 'c').get('k').execute())",
            "except redis.ResponseError as error: print(error)",
        ];
        let common = "True b'a' None 201 b'x'\na command may have at most 4 MiB and 1024 words";
        let line = r#"python3 -c "$SCRIPT""#;
        expect("redis-py", line, &script.join("\n"), common, "[True, 2, b'bc']");
    }
}

const NODE: &str = r#"node --input-type=module -e "$SCRIPT""#;

#[test]
#[ignore = "needs `make real-clients`"]
fn node_redis() {
    let script = "import { createClient } from 'redis';
        const r = await createClient({ url: `redis://127.0.0.1:${process.env.PORT}` }).connect();
        console.log(...await Promise.all([r.set('k', 'a'), r.append('k', 'b'), r.get('k'), r.get('none')]));
        console.log(await r.multi().set('k', 'c').get('k').exec().catch(String));
        await r.quit();";
    expect("node-redis", NODE, script, "OK APPENDED ab null", "[ 'OK', 'c' ]");
}

#[test]
#[ignore = "needs `make real-clients`"]
fn ioredis() {
    let script = "import Redis from 'ioredis';
        const r = new Redis(Number(process.env.PORT), '127.0.0.1');
        console.log(...(await r.pipeline().set('k', 'a').append('k', 'b').get('k').exec()).map(([, it]) => it));
        console.log(await r.multi().set('k', 'c').get('k').exec().then(String, String));
        await r.quit();";
    expect("ioredis", NODE, script, "OK APPENDED ab", ",OK,,c");
}

#[test]
#[ignore = "needs `make real-clients`"]
fn the_rust_crate() {
    let manifest =
        "[package]\nname = 'client'\nedition = '2024'\n[dependencies]\nredis = '1'\n[workspace]";
    let program = r#"fn main() -> redis::RedisResult<()> {
        let url = format!("redis://127.0.0.1:{}", std::env::var("PORT").unwrap());
        let r = &mut redis::Client::open(url)?.get_connection()?;
        println!("{:?}", redis::pipe().set("k", "a").append("k", "b").get("k").query::<(String, String, String)>(r)?);
        match redis::pipe().atomic().set("k", "c").get("k").query::<Vec<String>>(r) {
            Ok(results) => Ok(println!("{results:?}")),
            Err(error) => Ok(println!("{error}")),
        }
    }"#;
    let package = installed().join("rust");
    fs::create_dir_all(package.join("src")).unwrap();
    fs::write(package.join("Cargo.toml"), manifest).unwrap();
    fs::write(package.join("src/main.rs"), program).unwrap();
    expect("rust", "cd rust && cargo run -q", "", r#"("OK", "APPENDED", "ab")"#, r#"["OK", "c"]"#);
}

#[test]
#[ignore = "needs `make real-clients`"]
fn promtool() {
    let cluster = cluster("promtool", 1);
    let response = crate::converse(&cluster, "metrics at ", b"GET /metrics HTTP/1.1\r\n\r\n");
    let metrics = response.split_once(r"\r\n\r\n").unwrap().1.replace(r"\n", "\n");
    assert!(metrics.contains("\nraftd_term "));
    assert_eq!(shell(&cluster, r#"printf %s "$SCRIPT" | promtool check metrics"#, &metrics), "");
}
