//! A cluster of etcd, and enough of gRPC for two of its calls. Its JSON gateway would be simpler, but slower.

use std::io::Read as _;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use labhost::net::{self, Connection};

use crate::{Client, Store, folder};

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
    fn client(&self, server: usize) -> Result<Box<dyn Client>> {
        let address = net::loopback(self.port + u16::try_from(server)?);
        let connection = net::connect(address, None, Duration::from_secs(10))?;
        let mut client =
            Grpc { connection, stream: 1, output: b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".into() };
        client.queue(SETTINGS, 0, 0, &[]);
        client.queue(WINDOW_UPDATE, 0, 0, &(1_u32 << 30).to_be_bytes());
        client.leads()?;
        Ok(Box::new(client))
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

// Frame types and flags of HTTP/2 (RFC 9113).
const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const WINDOW_UPDATE: u8 = 8;
const ACK: u8 = 1;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// It ignores the pings with which etcd estimates bandwidth, which saves etcd some work.
struct Grpc {
    connection: Connection,
    stream: u32,
    output: Vec<u8>,
}

impl Grpc {
    fn queue(&mut self, kind: u8, flags: u8, stream: u32, payload: &[u8]) {
        let length = (payload.len() as u64).to_be_bytes();
        self.output.extend([&length[5..], &[kind, flags], &stream.to_be_bytes(), payload].concat());
    }

    fn call(&mut self, path: &str, message: &[u8]) -> Result<Vec<u8>> {
        // POST, http, :path and content-type, by their numbers in HPACK's static table.
        let headers =
            [short(&[0x83, 0x86, 4], path.as_bytes()), short(&[15, 16], b"application/grpc")];
        self.queue(HEADERS, END_HEADERS, self.stream, &headers.concat());
        self.queue(DATA, END_STREAM, self.stream, &short(&[0; 4], message));
        self.stream += 2;
        self.connection.get_mut().send(&std::mem::take(&mut self.output))?;
        let mut reply = Vec::new();
        loop {
            let mut head = [0; 9];
            self.connection.read_exact(&mut head)?;
            let mut payload = vec![0; u16::from_be_bytes([head[1], head[2]]).into()];
            self.connection.read_exact(&mut payload)?;
            match (head[3], head[4]) {
                (DATA, _) => reply.append(&mut payload),
                (SETTINGS, 0) => self.queue(SETTINGS, ACK, 0, &[]),
                (HEADERS, flags) if flags & END_STREAM != 0 => break,
                _ => {}
            }
        }
        ensure!(reply.len() > 5, "etcd has refused {path}");
        Ok(reply.split_off(5))
    }
}

/// Returns a prefix, a length of one byte, and that many bytes.
fn short(prefix: &[u8], bytes: &[u8]) -> Vec<u8> {
    let length = i8::try_from(bytes.len()).expect("a short message");
    [prefix, &length.to_be_bytes(), bytes].concat()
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
    fn put(&mut self, key: &str, value: &str) -> Result<()> {
        let request = [short(&[0x0a], key.as_bytes()), short(&[0x12], value.as_bytes())];
        self.call("/etcdserverpb.KV/Put", &request.concat()).map(drop)
    }

    fn leads(&mut self) -> Result<bool> {
        let status = self.call("/etcdserverpb.Maintenance/Status", &[])?;
        let (member, leader) = (field(field(&status, 1)?, 2)?, field(&status, 4));
        Ok(leader.is_ok_and(|leader| leader == member))
    }
}
