//! Sends and reads the frames of calls. A frame between servers with data folders ends with the sender's
//! [position](crate::positions), as a little-endian `u64`.

use std::io;
use std::sync::Arc;

use crate::data::Data;
use crate::frame::{self, invalid};
use crate::net::Connection;
use crate::positions::{Position, Report};

/// What the handshake of a connection has agreed on. By default, frames have no positions.
#[derive(Default)]
pub(crate) struct Link(Option<Watched>);

struct Watched {
    data: Arc<Data>,
    /// The ID of the peer's data folder.
    peer: u64,
    run: u64,
}

impl Link {
    /// Compares the reports of a handshake with the given server and data folder. Exits if this server is behind, and
    /// fails if the other one is.
    pub(super) fn between(
        data: &Arc<Data>,
        ours: &Report,
        (server, peer): (usize, u64),
        theirs: &Report,
    ) -> io::Result<Link> {
        if ours.is_behind(theirs) {
            data.stop_as_behind(server, ours, theirs);
        }
        if theirs.is_behind(ours) {
            return Err(invalid(format!("S{server} has gone back to older data")));
        }
        data.positions.see(peer, theirs.now);
        Ok(Link(Some(Watched { data: Arc::clone(data), peer, run: theirs.now.run })))
    }

    pub(super) fn send(&self, to: &mut Connection, number: u64, parts: &[&[u8]]) -> io::Result<()> {
        let Some(Watched { data, .. }) = &self.0 else {
            return frame::send(to.get_mut(), number, parts);
        };
        let saves = data.positions.saves().to_le_bytes();
        frame::send(to.get_mut(), number, &[parts, &[&saves]].concat())
    }

    /// Like [`frame::read`].
    pub(super) fn read(
        &self,
        from: &mut Connection,
        limit: usize,
        body: &mut Vec<u8>,
    ) -> io::Result<u64> {
        let Some(Watched { data, peer, run }) = &self.0 else {
            return frame::read(from, limit, body);
        };
        let number = frame::read(from, limit + size_of::<u64>(), body)?;
        let (rest, saves) =
            body.split_last_chunk().ok_or_else(|| invalid("a frame has no position"))?;
        data.positions.see(*peer, Position { run: *run, saves: u64::from_le_bytes(*saves) });
        body.truncate(rest.len());
        Ok(number)
    }
}
