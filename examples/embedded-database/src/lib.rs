//! A key/value server on redb, an embedded database that knows nothing of raftlab. Outside a simulation, the same code uses
//! a real file.

use std::mem;

use raftlab::fs::{self, File, FileExt as _};
use raftlab::net::{Rpc, Service};
use raftlab::serde::{Deserialize, Serialize};
use raftlab::sync::Mutex;
use redb::{BackendError, Database, ReadableDatabase as _, ReadableTable as _};
use redb::{StorageBackend, TableDefinition};

const TABLE: TableDefinition<&str, &str> = TableDefinition::new("values");

/// How the adapter syncs. All but the first are bugs, for the tests to find.
#[derive(Debug, Clone, Copy)]
pub enum Syncing {
    Correct,
    Never,
    AgainAfterAnError,
}

/// Puts redb's storage into a file of raftlab.
#[derive(Debug)]
struct Adapter(File, Syncing);

impl StorageBackend for Adapter {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.metadata()?.len())
    }

    fn read(&self, offset: u64, buffer: &mut [u8]) -> Result<(), BackendError> {
        Ok(self.0.read_exact_at(buffer, offset)?)
    }

    fn write(&self, offset: u64, bytes: &[u8]) -> Result<(), BackendError> {
        Ok(self.0.write_all_at(bytes, offset)?)
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        Ok(self.0.set_len(len)?)
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        Ok(match self.1 {
            Syncing::Correct => self.0.sync_data(),
            Syncing::Never => Ok(()),
            Syncing::AgainAfterAnError => self.0.sync_data().or_else(|_| self.0.sync_data()),
        }?)
    }
}

/// A request about a key. Each is answered with the value that the key had before, or with a disk error.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(crate = "raftlab::serde")] // not needed if you depend on serde yourself
pub enum Request {
    Get(String),
    Put(String, String),
}

impl Rpc for Request {
    const METHOD: &'static str = "Store";
    type Reply = Result<Option<String>, String>;
}

enum State {
    /// The first request opens the database, so a power loss can also hit its creation and its recovery.
    Closed,
    Open(Database),
    /// After a failed sync, reads can return data that is not on the disk. So the server waits for its machine to restart.
    Failed,
}

/// Starts the server.
pub fn start(syncing: Syncing) -> Service {
    // redb holds locks of `std` while it does I/O, and a task that waited for one would stop the whole simulation.
    // So this lock, which raftlab knows, lets in one task at a time.
    let state = Mutex::new(State::Closed);
    Service::new().on(move |request: Request| {
        let mut state = state.lock();
        // A crash in a request drops the database while it unwinds. Dropped later, redb would panic at its poisoned locks.
        let database = match mem::replace(&mut *state, State::Failed) {
            State::Closed => open(syncing).map_err(disk_error)?,
            State::Open(database) => database,
            State::Failed => return Err("an earlier disk error".to_owned()),
        };
        let answer = execute(&database, &request).map_err(disk_error)?;
        *state = State::Open(database);
        Ok(answer)
    })
}

/// Describes an error of the disk. Any other error fails the test.
fn disk_error(error: redb::Error) -> String {
    let redb::Error::Io(error) = error else { panic!("redb fails: {error}") };
    error.to_string()
}

fn open(syncing: Syncing) -> Result<Database, redb::Error> {
    let on = |file, syncing| Database::builder().create_with_backend(Adapter(file, syncing));
    // redb refuses a file whose creation was interrupted, so a new one gets its name when it is complete.
    if !fs::exists("data")? {
        let file =
            File::options().read(true).write(true).create(true).truncate(true).open("new")?;
        let database = on(file, Syncing::Correct)?;
        let transaction = database.begin_write()?;
        transaction.open_table(TABLE)?;
        transaction.commit()?;
        database.close()?;
        fs::rename("new", "data")?;
    }
    File::open(".")?.sync_all()?;
    Ok(on(File::options().read(true).write(true).open("data")?, syncing)?)
}

fn execute(database: &Database, request: &Request) -> Result<Option<String>, redb::Error> {
    match request {
        Request::Get(key) => {
            let table = database.begin_read()?.open_table(TABLE)?;
            Ok(table.get(key.as_str())?.map(|stored| stored.value().to_owned()))
        }
        Request::Put(key, value) => {
            let transaction = database.begin_write()?;
            let mut table = transaction.open_table(TABLE)?;
            let before = table
                .insert(key.as_str(), value.as_str())?
                .map(|previous| previous.value().to_owned());
            drop(table);
            transaction.commit()?;
            Ok(before)
        }
    }
}
