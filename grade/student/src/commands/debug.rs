//! `grade debug`: builds a test with debug information, and opens gdb or lldb at one of its steps.

mod request;
mod scripts;

use std::fs;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::sync::Arc;

use anyhow::{Context as _, Result, bail, ensure};
use labbase::Root;
use labrecord::Stop;
use labworkspace::files::workspace;
use labworkspace::labs::{Labs, crates_of};

use self::request::Request;
use crate::testing::cargo::Build;
use crate::testing::sources;
use crate::testing::suite::TestBinary;

/// Run a test in a debugger, pausing the whole cluster in one server's code at a given virtual time.
///
/// The easiest way to start is to paste the `debug` line from a failure report. To stop elsewhere, give a server and a
/// time, such as S1@2.996, and then paste the command from the report's `rerun` or `replay` line. In the debugger, use
/// `onward` to continue to that server's next step.
#[derive(Debug, clap::Args)]
pub struct Options {
    /// Debugger to use [default: gdb if installed, otherwise lldb; always lldb on macOS and Windows].
    #[arg(long, value_parser = ["gdb", "lldb"])]
    with: Option<String>,
    /// Run this debugger command at the breakpoint, then quit. May be given more than once.
    #[arg(long, value_name = "COMMAND")]
    ex: Vec<String>,
    /// Build the test and write scripts to target/debugger for use by an editor, without starting a debugger.
    #[arg(long, conflicts_with_all = ["with", "ex"])]
    prepare: bool,
    /// Where to stop (SERVER@SECONDS), the test name, and the seed or replay file.
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    run: Vec<String>,
}

pub fn run(options: &Options, root: &Path) -> Result<ExitCode> {
    let root = workspace::find(root)?;
    let request = Request::parse(&options.run)?;
    let debugger = (!options.prepare).then(|| find(options.with.as_deref())).transpose()?;
    let binary = build(&request, &root)?;

    let (folder, arguments) = (root.join(Stop::SCRIPTS), request.arguments());
    fs::create_dir_all(&folder).context(Stop::SCRIPTS)?;
    for (name, text) in scripts::all(&folder, &binary.path, &arguments)? {
        fs::write(folder.join(name), text).context(Stop::SCRIPTS)?;
    }
    let Some(debugger) = debugger else { return Ok(ExitCode::SUCCESS) };

    let mut command = Command::new(&debugger);
    command.current_dir(root.path()).args((!options.ex.is_empty()).then_some("--batch"));
    let commands = std::iter::once("run").chain(options.ex.iter().map(String::as_str));
    if debugger.ends_with("gdb") {
        command.args(["--quiet", "-x"]).arg(folder.join(scripts::GDB));
        command
            .args(commands.flat_map(|line| ["-ex", line]))
            .arg("--args")
            .arg(&binary.path)
            .args(arguments);
    } else {
        command.arg("--source").arg(folder.join(scripts::LLDB));
        command.args(commands.flat_map(|line| ["--one-line", line]));
    }
    // Ignore Ctrl-C in this process, so that it only interrupts the debugger.
    signal_hook::flag::register(signal_hook::consts::SIGINT, Arc::default())?;
    Ok(if command.status().context(debugger)?.success() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// Finds the debugger. Prefers Rust's wrappers, which pretty-print vectors, maps and strings.
fn find(wanted: Option<&str>) -> Result<String> {
    let usual = if cfg!(target_os = "linux") { vec!["gdb", "lldb"] } else { vec!["lldb"] };
    let names = wanted.map_or(usual, |name| vec![name]);
    for program in names.iter().flat_map(|name| [format!("rust-{name}"), (*name).to_owned()]) {
        if Command::new(&program)
            .arg("--version")
            .output()
            .is_ok_and(|output| output.status.success())
        {
            return Ok(program);
        }
    }
    bail!(
        "no debugger found; install {}, or press F5 in VS Code with the CodeLLDB extension",
        names.join(" or ")
    )
}

/// Builds the test with optimization disabled for the students' crates. Cargo stores this build separately from the
/// normal one, and reuses the harness crates that are already compiled.
fn build(request: &Request, root: &Root) -> Result<TestBinary> {
    let labs = Labs::read(root)?.narrowed_to(std::slice::from_ref(&request.test));
    sources::refresh(root, &labs)?;
    let build = Build { root: root.to_owned() };
    let profile = if request.is_release { "release" } else { "dev" };
    for lab in labs.binaries() {
        let mut cargo = build.command_for(lab);
        // A solution's generic code is instantiated in the test crate, so the test crate needs debug information too.
        cargo
            .args(request.is_release.then_some("--release"))
            .arg(format!("--config=profile.{profile}.debug=2"));
        for name in crates_of(labs.all()) {
            cargo.arg(format!("--config=profile.{profile}.package.{name}.opt-level=0"));
        }
        if cfg!(windows) {
            // Windows executables have no symbol table, so the debugger needs debug information to find `labrt_stop`.
            cargo.arg(format!("--config=profile.{profile}.package.labrt.debug=1"));
        }
        let binary = build.run_announced("building the test for the debugger", cargo)?;
        if binary.list(&[])?.contains(&request.test) {
            ensure!(
                !request.test.starts_with("real::"),
                "cannot debug tests that run in real processes"
            );
            return Ok(binary);
        }
    }
    bail!("no test named `{}`; use the full name shown in the report", request.test)
}
