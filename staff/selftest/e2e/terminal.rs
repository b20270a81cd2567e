//! An interactive shell in an 80-column pseudo-terminal, whose screen a test can read.

use std::io::Write;
use std::num::NonZeroU16;
use std::sync::Arc;
use std::thread;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use portable_pty::{Child, CommandBuilder, PtySize, native_pty_system};

use testkit::{Folder, Output, TIMEOUT, environment};

pub(crate) const CTRL_C: &str = "\x03";
pub(crate) const CTRL_Z: &str = "\x1a";

/// The emulated screen is this tall, so that it also holds what would have scrolled away.
const HISTORY: NonZeroU16 = NonZeroU16::new(1000).unwrap();
const COLUMNS: NonZeroU16 = NonZeroU16::new(80).unwrap();

pub(crate) struct Terminal {
    shell: Box<dyn Child + Send + Sync>,
    keyboard: Box<dyn Write + Send>,
    screen: Arc<Mutex<vt100::Parser>>,
}

impl Terminal {
    /// Opens a shell whose prompt shows the last exit code: `[0]$`.
    pub(crate) fn open(folder: &Folder) -> Terminal {
        let pty = native_pty_system().openpty(PtySize::default()).unwrap();
        // A CI runner may ignore Ctrl-Z, and the shell's jobs would inherit that.
        let mut bash = CommandBuilder::new("env");
        bash.args(["--default-signal", "bash", "--norc", "+o", "history"]);
        bash.cwd(&folder.0);
        bash.env_clear();
        environment().for_each(|(name, value)| bash.env(name, value));
        bash.env("TERM", "xterm");
        bash.env("PS1", "[$?]$ ");

        let screen = Arc::new(Mutex::new(vt100::Parser::new(HISTORY, COLUMNS, 0)));
        let (mut reader, shown) = (pty.master.try_clone_reader().unwrap(), Arc::clone(&screen));
        thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(count @ 1..) = reader.read(&mut buffer) {
                shown.lock().process(&buffer[..count]);
            }
        });
        let shell = pty.slave.spawn_command(bash).unwrap();
        let terminal = Terminal { shell, keyboard: pty.master.take_writer().unwrap(), screen };
        terminal.wait_for("[0]$");
        terminal
    }

    /// Runs a command that must exit with this code, and returns the screen.
    #[track_caller]
    pub(crate) fn run(&mut self, line: &str, code: u8) -> Output {
        self.start(line);
        self.wait_for(&format!("[{code}]$"))
    }

    /// Clears the screen, and enters a command.
    pub(crate) fn start(&mut self, line: &str) {
        self.screen.lock().process(b"\x1b[H\x1b[2J");
        self.press(&format!("{line}\n"));
    }

    pub(crate) fn press(&mut self, keys: &str) {
        self.keyboard.write_all(keys.as_bytes()).unwrap();
    }

    /// Returns the screen once it shows these words. Gives up soon after the prompt is back.
    #[track_caller]
    pub(crate) fn wait_for(&self, words: &str) -> Output {
        let mut deadline = Instant::now() + TIMEOUT;
        loop {
            let screen = Output(self.screen.lock().screen().contents());
            if screen.count(words) > 0 || Instant::now() > deadline {
                screen.has(words);
                return screen;
            }
            if ["]$", "^C", "Points:", "No score:"].iter().any(|end| screen.count(end) > 0) {
                deadline = deadline.min(Instant::now() + Duration::from_secs(30));
            }
            thread::sleep(Duration::from_millis(100));
        }
    }

    /// Waits until this shell has started a test worker, and returns the worker's process ID.
    pub(crate) fn worker(&self) -> String {
        let session = self.shell.process_id().unwrap();
        let find = format!("pgrep --oldest --session {session} --full -- --test-threads=1");
        let wait = format!("until {find}; do sleep 0.1; done");
        Folder::workspace().ok(&wait).0.trim().to_owned()
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let session = self.shell.process_id().unwrap();
        Folder::workspace().ok(&format!("pkill -KILL --session {session} || true"));
        self.shell.wait().unwrap();
    }
}
