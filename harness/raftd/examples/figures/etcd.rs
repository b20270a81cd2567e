//! A cluster of etcd, and enough of gRPC for three of its calls. Its JSON gateway would be simpler, but slower.

use std::collections::BTreeMap;
use std::io::Read as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail};
use labhost::net::{self, Connection};

use crate::folder;
use crate::store::{Client, Store};

pub(crate) struct Etcd {
    port: u16,
    flags: &'static [&'static str],
    servers: Vec<Child>,
}

impl Etcd {
    pub(crate) fn start(port: u16, flags: &'static [&'static str]) -> Result<Etcd> {
        let _ = std::fs::remove_dir_all(folder(port));
        let mut etcd = Etcd { port, flags, servers: Vec::new() };
        for server in 0..3 {
            etcd.servers.push(etcd.spawn(server)?);
        }
        Ok(etcd)
    }

    fn spawn(&self, me: usize) -> Result<Child> {
        let url = |offset| format!("http://127.0.0.1:{}", usize::from(self.port) + offset);
        let all = [0, 1, 2].map(|n| format!("S{n}={}", url(100 + n))).join(",");
        let (name, clients, peers) = (format!("S{me}"), url(me), url(100 + me));
        Command::new("etcd")
            .args(["--name", &name, "--initial-cluster", &all, "--data-dir"])
            .arg(folder(self.port).join(&name))
            .args(["--listen-client-urls", &clients, "--advertise-client-urls", &clients])
            .args(["--listen-peer-urls", &peers, "--initial-advertise-peer-urls", &peers])
            .args(self.flags)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .context("cannot run etcd (in Debian: etcd-server)")
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        let _ = (0..self.servers.len()).try_for_each(|server| self.kill(server));
    }
}

impl Store for Etcd {
    fn connect_within(&self, server: usize, timeout: Duration) -> Result<Box<dyn Client>> {
        let address = net::loopback(self.port + u16::try_from(server)?);
        Ok(Box::new(Grpc::new(net::connect(address, None, timeout)?)))
    }

    fn process(&self, server: usize) -> Result<u32> {
        Ok(self.servers[server].id())
    }

    fn kill(&mut self, server: usize) -> Result<()> {
        self.servers[server].kill()?;
        Ok(self.servers[server].wait().map(drop)?)
    }

    fn restart(&mut self, server: usize) -> Result<()> {
        self.servers[server] = self.spawn(server)?;
        Ok(())
    }
}

// Frame types, flags and defaults of HTTP/2 (RFC 9113).
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RESET: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const WINDOW_UPDATE: u8 = 8;
const ACK: u8 = 1;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const MAX_FRAME: usize = 16_384;
const FIRST_WINDOW: usize = 65_535;

/// A connection with any number of calls in flight.
struct Grpc {
    connection: Connection,
    output: Vec<u8>,
    /// The stream of the latest call.
    stream: u32,
    /// How many more bytes may be sent on the connection, and on the latest stream.
    windows: [usize; 2],
    /// What has arrived on the streams that have not ended.
    partial: BTreeMap<u32, Vec<u8>>,
    /// The messages of the streams that have ended.
    replies: Vec<Vec<u8>>,
}

impl Grpc {
    fn new(connection: Connection) -> Grpc {
        let mut grpc = Grpc {
            connection,
            output: b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".into(),
            stream: 1,
            windows: [FIRST_WINDOW; 2],
            partial: BTreeMap::new(),
            replies: Vec::new(),
        };
        grpc.queue(SETTINGS, 0, 0, &[]);
        grpc.queue(WINDOW_UPDATE, 0, 0, &(1_u32 << 30).to_be_bytes());
        grpc
    }

    fn queue(&mut self, kind: u8, flags: u8, stream: u32, payload: &[u8]) {
        let length = (payload.len() as u64).to_be_bytes();
        for part in [&length[5..], &[kind, flags], &stream.to_be_bytes(), payload] {
            self.output.extend_from_slice(part);
        }
    }

    fn begin(&mut self, path: &str, message: &[u8]) -> Result<()> {
        self.stream += 2;
        self.windows[1] = FIRST_WINDOW;
        // POST, http, :path and content-type, by their numbers in HPACK's static table.
        let headers = [sized(&[0x83, 0x86, 4], path), sized(&[15, 16], "application/grpc")];
        self.queue(HEADERS, END_HEADERS, self.stream, &headers.concat());
        let body = [&[0][..], &u32::try_from(message.len())?.to_be_bytes(), message].concat();
        let mut rest = body.as_slice();
        while !rest.is_empty() {
            let size = rest.len().min(MAX_FRAME).min(self.windows[0]).min(self.windows[1]);
            if size == 0 {
                self.receive_frame()?;
                continue;
            }
            let flags = if size == rest.len() { END_STREAM } else { 0 };
            self.queue(DATA, flags, self.stream, &rest[..size]);
            self.windows = self.windows.map(|window| window - size);
            rest = &rest[size..];
        }
        Ok(())
    }

    fn receive_frame(&mut self) -> Result<()> {
        if self.connection.buffer().is_empty() {
            self.connection.get_mut().send(&std::mem::take(&mut self.output))?;
        }
        let mut head = [0; 9];
        self.connection.read_exact(&mut head)?;
        let [_, high, low, kind, flags, stream @ ..] = head;
        let stream = u32::from_be_bytes(stream);
        let mut payload = vec![0; u16::from_be_bytes([high, low]).into()];
        self.connection.read_exact(&mut payload)?;
        match (kind, flags) {
            (DATA, _) => self.partial.entry(stream).or_default().append(&mut payload),
            (HEADERS, _) if flags & END_STREAM != 0 => {
                let body = self.partial.remove(&stream).context("etcd has refused a request")?;
                self.replies.push(body[5..].to_vec());
            }
            (RESET, _) => bail!("etcd has reset a stream"),
            (SETTINGS, 0) => self.queue(SETTINGS, ACK, 0, &[]),
            (PING, 0) => self.queue(PING, ACK, 0, &payload),
            (WINDOW_UPDATE, _) if stream == 0 || stream == self.stream => {
                let more = u32::from_be_bytes(payload.as_slice().try_into()?);
                self.windows[usize::from(stream != 0)] += more as usize;
            }
            _ => {}
        }
        Ok(())
    }

    fn finish(&mut self) -> Result<Vec<u8>> {
        loop {
            match self.replies.pop() {
                Some(reply) => return Ok(reply),
                None => self.receive_frame()?,
            }
        }
    }
}

/// Returns a prefix, the length of a text as a variable-length integer, and the text.
fn sized(prefix: &[u8], text: &str) -> Vec<u8> {
    let mut bytes = prefix.to_vec();
    let mut length = text.len();
    while length >= 128 {
        bytes.push(length.to_le_bytes()[0] | 128);
        length >>= 7;
    }
    bytes.push(length.to_le_bytes()[0]);
    bytes.extend_from_slice(text.as_bytes());
    bytes
}

/// Returns the bytes of a field of a short protobuf message.
fn field(mut message: &[u8], number: u8) -> Result<&[u8]> {
    while let [tag, rest @ ..] = message {
        let (value, rest) = match tag & 7 {
            0 => rest.split_at(1 + rest.iter().take_while(|byte| **byte >= 128).count()),
            _ => rest[1..].split_at(rest[0].into()),
        };
        if tag >> 3 == number {
            return Ok(value);
        }
        message = rest;
    }
    bail!("no field {number}")
}

impl Client for Grpc {
    fn request(&mut self, key: &str, value: Option<&str>) -> Result<()> {
        let key = sized(&[0x0a], key);
        match value {
            Some(value) => {
                self.begin("/etcdserverpb.KV/Put", &[key, sized(&[0x12], value)].concat())
            }
            None => self.begin("/etcdserverpb.KV/Range", &key),
        }
    }

    fn reply(&mut self) -> Result<()> {
        self.finish().map(drop)
    }

    fn state(&mut self) -> Result<(u64, bool)> {
        self.begin("/etcdserverpb.Maintenance/Status", &[])?;
        let status = self.finish()?;
        let (member, leader) = (field(field(&status, 1)?, 2)?, field(&status, 4));
        let digits = field(&status, 6)?.iter().rev();
        let term = digits.fold(0, |term, digit| term << 7 | u64::from(digit & 127));
        Ok((term, leader.is_ok_and(|leader| leader == member)))
    }
}
