//! Authenticates and encrypts connections with mutual TLS. Each cluster has its own certificate authority.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Arc;

use anyhow::{Context as _, Result};
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose};
use rustls::client::verify_server_name;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject};
use rustls::server::WebPkiClientVerifier;
use rustls::{
    ClientConfig, ClientConnection, RootCertStore, ServerConfig, ServerConnection, StreamOwned,
};

use crate::frame::invalid;
use crate::net::{Mismatch, Socket, Stream};

/// A DNS name that appears in every server's certificate, so that a client can use it to verify any server.
pub const ANY_SERVER: &str = "server.raftd";

/// Returns the DNS name that identifies `server`. It appears only in that server's certificate.
pub(crate) fn name_of(server: usize) -> String {
    format!("s{server}.raftd")
}

/// Creates a certificate authority and a cluster's certificates in `folder`.
///
/// Writes the authority's certificate to `ca.pem`. Also writes a certificate (`.pem`) and a key (`.key`) for `client`,
/// and for one server per host, named `S0`, `S1` and so on.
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

/// The certificate and key of a server or client, and the certificate authority that it trusts. Cheap to clone.
#[derive(Clone)]
pub struct Tls {
    client: Arc<ClientConfig>,
    server: Arc<ServerConfig>,
}

impl Tls {
    /// Reads the files that [`make_certs`] has written for `owner`, such as `S0` or `client`.
    pub fn load(folder: &Path, owner: &str) -> Result<Tls> {
        let mut roots = RootCertStore::empty();
        roots.add(read_pem(&folder.join("ca.pem"), "certificate")?)?;
        let chain: Vec<CertificateDer<'_>> =
            vec![read_pem(&folder.join(format!("{owner}.pem")), "certificate")?];
        let key: PrivateKeyDer<'_> = read_pem(&folder.join(format!("{owner}.key")), "private key")?;
        #[expect(deprecated, reason = "ring has no post-quantum algorithms, but builds quickly")]
        let ring = || Arc::new(rustls::crypto::ring::default_provider());
        let verifier = WebPkiClientVerifier::builder_with_provider(roots.clone().into(), ring());
        let server = ServerConfig::builder_with_provider(ring())
            .with_safe_default_protocol_versions()?
            .with_client_cert_verifier(verifier.build()?)
            .with_single_cert(chain.clone(), key.clone_key())
            .with_context(|| format!("{owner}.key does not fit {owner}.pem"))?;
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
        if let Err(error) = session.complete_io(&mut socket) {
            if error.kind() == io::ErrorKind::InvalidData {
                let _ = socket.linger(); // so that the caller gets the alert
            }
            return Err(error);
        }
        Ok(Box::new(StreamOwned::new(session, socket)))
    }
}

fn read_pem<T: PemObject>(path: &Path, what: &str) -> Result<T> {
    let bytes = fs::read(path).with_context(|| path.display().to_string())?;
    T::from_pem_slice(&bytes)
        .with_context(|| format!("{} has no {what} in PEM format", path.display()))
}

/// Returns `true` if these bytes begin like a TLS greeting or alert. As a frame, they would exceed any handshake.
pub(crate) fn is_record(bytes: &[u8]) -> bool {
    matches!(bytes, [21 | 22, 3, 1..=4, ..])
}

/// Replaces the error of a TLS handshake with its cause.
pub(crate) fn explain(error: io::Error) -> io::Error {
    use rustls::AlertDescription::{
        BadCertificate, CertificateRequired, CertificateUnknown, DecryptError, UnknownCA,
    };
    use rustls::CertificateError::NotValidForNameContext;
    use rustls::Error::{AlertReceived, InvalidCertificate, InvalidMessage};

    let Some(tls) = error.get_ref().and_then(|error| error.downcast_ref()) else { return error };
    let cause = match tls {
        InvalidCertificate(NotValidForNameContext { .. }) => {
            "the other side has the certificate of a different server"
        }
        InvalidCertificate(_) => {
            "`ca.pem` does not vouch for the other side's certificate; both need `certs` from one set"
        }
        AlertReceived(
            BadCertificate | CertificateRequired | CertificateUnknown | DecryptError | UnknownCA,
        ) => "the other side rejects this one's certificate; both need `certs` from one set",
        InvalidMessage(rustls::InvalidMessage::InvalidContentType) => {
            "the other side does not use TLS; both need `certs`, or neither"
        }
        _ => return error,
    };
    Mismatch::error(format!("{cause} ({tls})"))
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
