//! The program as a client.

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::os::unix::ffi::OsStrExt as _;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, Result, anyhow};
use clap::Args;
use labhost::tls::{self, Tls};
use labhost::{Address, resp};

#[derive(Args)]
pub(crate) struct Server {
    /// The host name or IP address of any server, and its port for clients.
    #[arg(long, global = true, default_value = "127.0.0.1:6380")]
    server: Address,
    /// The folder that `raftd certs` has written, if the cluster uses it.
    #[arg(long, global = true)]
    certs: Option<PathBuf>,
}

impl Server {
    /// Sends a command, and prints the bytes of the reply.
    pub(crate) fn call(&self, command: &[OsString]) -> Result<()> {
        let tls = self.certs.as_ref().map(|certs| Tls::load(certs, "client")).transpose()?;
        let tls = tls.as_ref().map(|tls| (tls, tls::ANY_SERVER));
        let mut connection = self
            .server
            .connect(tls, Duration::from_secs(30))
            .with_context(|| format!("cannot connect to {}", self.server))?;
        // If this fails, nothing can have taken effect.
        resp::call(&mut connection, &["PING"]).with_context(|| {
            let question = if tls.is_some() {
                "are the certificates its own"
            } else {
                "does it need `--certs`"
            };
            format!("{} does not answer; is that a port for clients, and {question}?", self.server)
        })?;

        let words: Vec<&[u8]> = command.iter().map(|word| word.as_bytes()).collect();
        let sent = connection.get_mut().send(&resp::encode_command(&words));
        let reply = sent.and_then(|()| resp::read_reply(&mut connection));
        let reply = reply.context("no result; the command may still take effect")?;
        let mut bytes =
            reply.map_err(|refusal| anyhow!("{}", refusal.trim_start_matches("ERR ")))?;
        bytes.push(b'\n');
        Ok(io::stdout().write_all(&bytes)?)
    }
}
