//! Mutual TLS, with a certificate authority that belongs to one cluster.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _};
use rustls::server::WebPkiClientVerifier;
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection, StreamOwned,
};

use crate::frame::invalid;
use crate::net::{Socket, Stream};

/// A name in the certificate of every server.
pub const ANY_SERVER: &str = "server.raftd";

/// Returns the name that only this server's certificate has.
pub(crate) fn name_of(server: usize) -> String {
    format!("s{server}.raftd")
}

/// Writes `ca.pem`, and a certificate (`.pem`) and key (`.key`) for `client` and for each host: `S0`, `S1`, ...
///
/// The authority's key is not saved, so nobody can issue another certificate. No file is overwritten.
pub fn make_certs(folder: &Path, hosts: &[String]) -> Result<()> {
    fs::create_dir_all(folder).with_context(|| folder.display().to_string())?;
    let write = |name: &str, text: String| {
        let path = folder.join(name);
        let file = File::options().write(true).create_new(true).mode(0o600).open(&path);
        file.and_then(|mut file| file.write_all(text.as_bytes()))
            .with_context(|| path.display().to_string())
    };
    let (mut authority, key) = (CertificateParams::default(), KeyPair::generate()?);
    authority.distinguished_name.push(DnType::CommonName, "raftd authority");
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    write("ca.pem", authority.self_signed(&key)?.pem())?;
    let issuer = Issuer::new(authority, key);
    let issue = |owner: &str, names: Vec<String>| {
        let (mut params, key) = (CertificateParams::new(names)?, KeyPair::generate()?);
        params.distinguished_name.push(DnType::CommonName, owner);
        params.use_authority_key_identifier_extension = true;
        write(&format!("{owner}.pem"), params.signed_by(&key, &issuer)?.pem())?;
        write(&format!("{owner}.key"), key.serialize_pem())
    };
    for (server, host) in hosts.iter().enumerate() {
        issue(&format!("S{server}"), vec![name_of(server), ANY_SERVER.to_owned(), host.clone()])?;
    }
    issue("client", vec!["client.raftd".to_owned()])
}

/// The identity of a server or a client, and the authority that it trusts. Cheap to clone.
#[derive(Clone)]
pub struct Tls {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

impl Tls {
    /// Reads the files that [`make_certs`] has written for `owner`, such as `S0` or `client`.
    pub fn load(folder: &Path, owner: &str) -> Result<Tls> {
        let read = |name: &str| {
            let path = folder.join(name);
            fs::read(&path).with_context(|| path.display().to_string())
        };
        let mut roots = RootCertStore::empty();
        roots.add(CertificateDer::from_pem_slice(&read("ca.pem")?)?)?;
        let chain = vec![CertificateDer::from_pem_slice(&read(&format!("{owner}.pem"))?)?];
        let key = PrivateKeyDer::from_pem_slice(&read(&format!("{owner}.key"))?)?;
        #[expect(deprecated, reason = "ring has no post-quantum algorithms, but builds quickly")]
        let ring = || Arc::new(rustls::crypto::ring::default_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone().into(), ring());
        let server = ServerConfig::builder_with_provider(ring())
            .with_safe_default_protocol_versions()?
            .with_client_cert_verifier(verifier.build()?)
            .with_single_cert(chain.clone(), key.clone_key())?;
        let client = ClientConfig::builder_with_provider(ring())
            .with_safe_default_protocol_versions()?
            .with_root_certificates(roots)
            .with_client_auth_cert(chain, key)?;
        Ok(Tls { client: client.into(), server: server.into() })
    }

    pub(crate) fn connect(&self, mut socket: Socket, name: &str) -> io::Result<Box<dyn Stream>> {
        let name = name.to_owned().try_into().map_err(invalid)?;
        let mut session = ClientConnection::new(Arc::clone(&self.client), name).map_err(invalid)?;
        session.complete_io(&mut socket)?;
        Ok(Box::new(StreamOwned::new(session, socket)))
    }

    pub(crate) fn accept(&self, mut socket: Socket) -> io::Result<Box<dyn Stream>> {
        let mut session = ServerConnection::new(Arc::clone(&self.server)).map_err(invalid)?;
        session.complete_io(&mut socket)?;
        Ok(Box::new(StreamOwned::new(session, socket)))
    }
}

impl Stream for StreamOwned<ClientConnection, Socket> {
    fn socket(&mut self) -> &mut Socket {
        &mut self.sock
    }
}

impl Stream for StreamOwned<ServerConnection, Socket> {
    fn socket(&mut self) -> &mut Socket {
        &mut self.sock
    }

    fn may_be(&self, server: usize) -> bool {
        let verify = || {
            let certificate = self.conn.peer_certificates()?.first()?.try_into().ok()?;
            verify_server_name(&certificate, &name_of(server).try_into().ok()?).ok()
        };
        verify().is_some()
    }
}
