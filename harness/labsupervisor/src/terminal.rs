//! Prints messages for the user, wrapping them to the terminal's width and erasing the progress line first.
//!
//! Unlike `println!`, these functions are not captured by libtest, and never panic. [`finish`] reports write errors.

use std::collections::BTreeSet;
use std::io::{self, Write};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, LazyLock, Once, OnceLock};
use std::thread;
use std::time::Duration;

use console::Term;
use parking_lot::Mutex;

static COLUMNS: OnceLock<Option<usize>> = OnceLock::new();

/// `true` while the progress line is on screen. The lock also keeps output from different threads from interleaving.
static SHOWS_PROGRESS: Mutex<bool> = Mutex::new(false);

/// The deduplication keys of the messages that `remark` has printed so far.
static KEYS: Mutex<BTreeSet<String>> = Mutex::new(BTreeSet::new());

/// The first write error other than a broken pipe.
static ERROR: OnceLock<io::Error> = OnceLock::new();

/// Whether Ctrl-C has killed cargo. If so, the shell prints its prompt while this process is still running.
static IS_ORPHANED: LazyLock<Arc<AtomicBool>> = LazyLock::new(Arc::default);

/// How long to wait after Ctrl-C for the shell to print its prompt, before printing anything more.
const PROMPT_DELAY: Duration = Duration::from_millis(300);

/// Detects whether standard output is a terminal, and if so, sets the width of reports to match it. Only the first call
/// has any effect.
pub fn detect(has_colours: Option<bool>) {
    let size = Term::stdout().size_checked();
    adopt(size.map(|(_rows, columns)| columns.into()), has_colours);
}

/// Like [`detect`], but uses terminal settings that another process detected.
pub(crate) fn adopt(columns: Option<usize>, has_colours: Option<bool>) {
    if COLUMNS.set(columns).is_err() {
        return;
    }
    if let Some(columns) = columns {
        labrecord::set_width(columns);
    }
    if let Some(has_colours) = has_colours {
        console::set_colors_enabled(has_colours);
        console::set_colors_enabled_stderr(has_colours);
    }
}

/// Returns the terminal's width in columns, or `None` if standard output is a pipe or a file.
pub fn columns() -> Option<usize> {
    COLUMNS.get().copied().flatten()
}

/// Returns `true` if text on standard error, such as log lines, may be coloured.
pub fn has_colours() -> bool {
    console::colors_enabled_stderr()
}

/// Wraps plain text to the terminal's width. Without a terminal, the text is left unwrapped, so that scripts can parse
/// it.
pub fn fit(text: &str) -> String {
    if columns().is_none() {
        return text.to_owned();
    }
    text.lines().map(|line| labrecord::wrap(line, 4) + "\n").collect()
}

pub fn out(text: &str) {
    write(io::stdout(), text.as_bytes());
}

pub fn err(text: &str) {
    write(io::stderr(), text.as_bytes());
}

/// Like [`err`], but prints nothing if a remark with the same `key` has already been printed.
pub fn remark(text: &str, key: Option<&str>) {
    if key.is_none_or(|key| KEYS.lock().insert(key.to_owned())) {
        err(text);
    }
}

/// Returns `true` if a remark with this key has been printed.
pub fn has_remarked(key: &str) -> bool {
    KEYS.lock().contains(key)
}

pub(crate) fn write(mut stream: impl Write, bytes: &[u8]) {
    static PASSED_PROMPT: Once = Once::new();
    let mut shows_progress = SHOWS_PROGRESS.lock();
    if IS_ORPHANED.load(Relaxed) {
        PASSED_PROMPT.call_once(|| {
            thread::sleep(PROMPT_DELAY);
            let _ = screen().write_line("");
        });
    } else if std::mem::take(&mut *shows_progress) {
        let _ = Term::stdout().clear_line();
    }
    if let Err(error) = stream.write_all(bytes).and_then(|()| stream.flush())
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        let _ = ERROR.set(error);
    }
}

/// Returns the stream that the user is most likely to see: standard output if it is a terminal, and standard error
/// otherwise. Output piped to a program such as `tee` would be lost after Ctrl-C, which kills that program too.
fn screen() -> Term {
    if columns().is_some() { Term::stdout() } else { Term::stderr() }
}

/// Arranges for any output after Ctrl-C to start on a new line below the shell's prompt. The prompt appears early
/// because an interrupted `cargo test` exits without waiting for its tests.
pub fn expect_prompt_at_interrupt() -> io::Result<()> {
    if screen().is_term() {
        signal_hook::flag::register(signal_hook::consts::SIGINT, Arc::clone(&IS_ORPHANED))?;
    }
    Ok(())
}

/// Finishes the output. Returns an error if any of it was lost, for example because the disk is full.
pub fn finish() -> Result<(), String> {
    if IS_ORPHANED.load(Relaxed) {
        write(screen(), b"Interrupted. Press Enter for a new prompt.\n");
    }
    ERROR.get().map_or(Ok(()), |error| Err(format!("cannot write the test output: {error}")))
}

/// Shows a progress line on the terminal, until anything else is printed.
pub fn progress(line: &str) {
    let Some(columns) = columns().filter(|_| !IS_ORPHANED.load(Relaxed)) else { return };
    let mut shows_progress = SHOWS_PROGRESS.lock();
    *shows_progress = true;
    let line = labrecord::words::clip(line, columns.saturating_sub(4));
    let terminal = Term::stdout();
    // End with `\r`, so that the next line that libtest prints overwrites the progress line.
    let _ = terminal.clear_line().and_then(|()| terminal.write_str(&format!("{line}\r")));
}
