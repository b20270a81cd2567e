//! Calls over loopback, with a connection for each. A request begins with the job's secret, so that no other user of the
//! machine can take part.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};

use labrpc::harness::{Transport, dispatch};
use labrpc::{NoReply, Service};

/// How to reach a coordinator.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Address {
    pub(crate) port: u16,
    pub(crate) secret: u64,
}

/// Answers requests from now on, each in a task of its own.
pub(crate) fn serve(service: Service) -> anyhow::Result<Address> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?;
    let address = Address { port: listener.local_addr()?.port(), secret: getrandom::u64()? };
    labrt::thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            let service = service.clone();
            // A worker may be killed in a call.
            labrt::thread::spawn(move || drop(answer(stream, &service, address.secret)));
        }
    });
    Ok(address)
}

fn answer(mut stream: TcpStream, service: &Service, secret: u64) -> io::Result<()> {
    let (mut shown, mut bytes) = ([0; 8], Vec::new());
    stream.read_exact(&mut shown)?;
    if shown != secret.to_le_bytes() {
        return Ok(());
    }
    stream.read_to_end(&mut bytes)?;
    let (method, request): (String, Vec<u8>) =
        labgob::from_bytes(&bytes).map_err(io::Error::other)?;
    let reply = dispatch(service, &method, &request);
    stream.write_all(&labgob::to_bytes(&reply.unwrap_or_else(|why| panic!("{method}: {why}"))))
}

impl Transport for Address {
    fn call(&self, method: &str, request: &[u8]) -> Result<Vec<u8>, NoReply> {
        let exchange = || {
            let mut stream = TcpStream::connect((Ipv4Addr::LOCALHOST, self.port))?;
            let body = labgob::to_bytes(&(method, request));
            stream.write_all(&[&self.secret.to_le_bytes(), &body[..]].concat())?;
            stream.shutdown(Shutdown::Write)?;
            let mut reply = Vec::new();
            stream.read_to_end(&mut reply)?;
            labgob::from_bytes(&reply).map_err(io::Error::other)
        };
        exchange().map_err(|_| NoReply)
    }
}
