//! The staff version of `grade doctor`, which also checks whether this machine can grade submissions.

use std::fs;
use std::path::Path;
use std::process::ExitCode;

use anyhow::{Context as _, Result};
use labbase::Root;
use labstudent::commands::doctor::{self, Finding, bad, good, note};

use crate::grading::compiler::Compiler;
use crate::policy::Policy;
use crate::sandbox::{self, Barrier, Probe};
use crate::testing::cargo;

/// Checks the toolchain, system resources, the sandbox, test speed, and whether runs are reproducible.
pub fn run(root: &Path) -> Result<ExitCode> {
    doctor::run_with(root, |root| {
        if !cfg!(unix) {
            let advice = "real clusters have the same requirement; the labs themselves work here";
            return Ok(vec![note(sandbox::NEEDS_UNIX, advice)]);
        }
        Ok(confinement()?.into_iter().chain(sandboxed_build(root)?).collect())
    })
}

fn confinement() -> Result<Vec<Finding>> {
    let Probe { confinement, barrier } = sandbox::probe()?;
    if barrier == Barrier::Missing {
        return Ok(vec![note("grade run: will not start on this machine", sandbox::UNCONFINED)]);
    }
    let missing = confinement.missing();
    if missing.is_empty() {
        return Ok(vec![good("grade run: all sandbox features are available".to_owned())]);
    }
    let advice = "submissions still cannot read your files; see Machines in grade/PLATFORMS.md";
    let missing = missing.into_iter();
    Ok(missing.map(|what| note(&format!("grade run: not available: {what}"), advice)).collect())
}

/// Checks that the compiler works in the sandbox, under the resource limits set in the workspace's policy.
fn sandboxed_build(root: &Root) -> Result<Vec<Finding>> {
    let work = std::path::absolute(cargo::target(root))?.join("tmp");
    fs::create_dir_all(&work).with_context(|| work.display().to_string())?;
    let compiler = Compiler::new(&Policy::find(None, root)?.limits, &work)?;
    let mut findings = Vec::new();
    for deviation in compiler.sandbox.deviations()? {
        let advice = if deviation.is_stricter() {
            "submissions that exceed this limit need manual review; raise it, or lower the limits \
             in grade.toml"
        } else {
            "a submission can exhaust this machine's memory; grade untrusted code on Linux"
        };
        findings.push(note(&format!("grade run: {deviation}"), advice));
    }
    findings.push(match compiler.try_out(&work) {
        Ok(()) => good("grade run: the compiler and the linker work in the sandbox".to_owned()),
        Err(error) => bad("grade run: cannot build in the sandbox", &format!("{error:#}")),
    });
    Ok(findings)
}
