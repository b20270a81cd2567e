//! Client commands: sends a request to a running server.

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
    /// Client address of any server in the cluster, as HOST:PORT.
    #[arg(long, global = true, default_value = "127.0.0.1:6380")]
    server: Address,
    /// Certificate directory created by `raftd certs`, if the cluster uses TLS.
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
                "that the certificates belong to this cluster"
            } else {
                "whether the server requires `--certs`"
            };
            format!(
                "no response from {}; check that this is a client port, and {question}",
                self.server
            )
        })?;

        let words: Vec<&[u8]> = command.iter().map(|word| word.as_bytes()).collect();
        let sent = connection.get_mut().send(&resp::encode_command(&words));
        let reply = sent.and_then(|()| resp::read_reply(&mut connection));
        let reply = reply.context("no reply received; the command may still take effect")?;
        let mut bytes =
            reply.map_err(|refusal| anyhow!("{}", refusal.trim_start_matches("ERR ")))?;
        bytes.push(b'\n');
        Ok(io::stdout().write_all(&bytes)?)
    }
}
