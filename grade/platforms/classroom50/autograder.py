"""Grades one submission in Classroom 50, which runs this file in the student's checkout.

Only the sources of the labs are read from the checkout. Everything runs in another folder,
so that the student's tests, manifests and settings of cargo and rustup have no effect.
"""

import json
import os
import subprocess
import sys
import tempfile
import textwrap
import time
from pathlib import Path

# GitHub refuses the description of a release if it has more than 125,000 characters.
LONGEST_REPORT: int = 100_000


def grade(checkout: Path, work: Path) -> int:
    """Writes result.json, and returns 0 if its score counts."""
    here = Path(__file__).resolve().parent
    options = json.loads((here / "options.json").read_text())
    deadline = time.monotonic() + options["seconds"]

    workspace = work / "workspace"
    workspace.mkdir()
    subprocess.run(["tar", "-xzf", here / "workspace.tar.gz"], cwd=workspace, check=True)
    build = ["cargo", "build", "--quiet", "--locked", "-p", "grade", "--target-dir", "../grader"]
    subprocess.run(build, cwd=workspace, check=True)

    (work / "secret").write_text(options["secret"])
    seconds = max(1, int(deadline - time.monotonic()))
    command = [f"{work}/grader/debug/grade", "run", str(checkout), "--root=workspace", "--quiet"]
    command += ["--build=build", "--out=out", "--secret-file=secret", f"--time={seconds}s"]
    command += [f"--tests={tests}" for tests in options["tests"]]
    command += [f"--classroom50={checkout}/result.json"]
    # The package is public, so there is no secret to hide if the runner has no sandbox.
    command += ["--allow-unconfined"]
    # Status 1 means that the time ran out, or that the submission needs staff.
    if subprocess.run(command, cwd=work, check=False).returncode not in (0, 1):
        return 1

    [results] = work.glob("out/*/results.json")
    for_staff = json.loads(results.read_text(encoding="utf-8"))["extra_data"]
    if for_staff["needs_staff"] and not for_staff.get("score_stands"):
        # Classroom 50 then shows an error, which a low score would hide.
        print((results.parent / "feedback/report.txt").read_text(encoding="utf-8")[:2000])
        return 1
    show(results.parent / "feedback/report.txt", checkout / "release-body.md")
    return 0


def show(report: Path, page: Path) -> None:
    """Writes the page that the student sees. Indentation keeps the text from being Markdown."""
    text = textwrap.indent(report.read_text(encoding="utf-8"), "    ")
    page.unlink(missing_ok=True)
    page.write_text(text[:LONGEST_REPORT], encoding="utf-8")


if __name__ == "__main__":
    with tempfile.TemporaryDirectory(dir=os.environ.get("RUNNER_TEMP")) as folder:
        sys.exit(grade(Path.cwd(), Path(folder)))
