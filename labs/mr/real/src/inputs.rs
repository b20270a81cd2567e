//! Turns any files into the inputs that a solution of the lab can map: each is UTF-8, and is mapped long before the
//! coordinator takes its worker for dead.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};

/// The size of a piece of a large file, apart from the rest of its last word. The paper calls it a split (3.1, step 1).
const PIECE: u64 = 2 << 20;

/// The inputs of a job. Copies are removed when this is dropped.
#[derive(Default)]
pub(crate) struct Inputs {
    pub(crate) names: Vec<String>,
    copies: Vec<PathBuf>,
}

impl Inputs {
    /// Adds a file as it is, or else as copies of its pieces in `folder`. Both paths are absolute.
    pub(crate) fn add(&mut self, file: &Path, folder: &Path) -> Result<()> {
        let mut reader = BufReader::new(File::open(file)?);
        let metadata = reader.get_ref().metadata()?;
        let mut piece = read_piece(&mut reader)?;
        // A pipe cannot be read again by a worker.
        let is_whole = metadata.is_file() && metadata.len() == piece.len() as u64;
        if let Some(name) = file.to_str().filter(|_| is_whole && str::from_utf8(&piece).is_ok()) {
            self.names.push(name.to_owned());
            return Ok(());
        }

        let mut is_utf_8 = true;
        while !piece.is_empty() {
            is_utf_8 &= str::from_utf8(&piece).is_ok();
            // Workers run in `folder`, whose own name need not be UTF-8.
            let name = format!("input-{}", self.names.len());
            let copy = folder.join(&name);
            self.copies.push(copy.clone());
            fs::write(&copy, &*String::from_utf8_lossy(&piece))
                .with_context(|| format!("cannot write {}", copy.display()))?;
            self.names.push(name);
            piece = read_piece(&mut reader)?;
        }
        if !is_utf_8 {
            eprintln!(
                "wordcount: {} is not UTF-8; treating invalid bytes as word separators",
                file.display()
            );
        }
        Ok(())
    }
}

impl Drop for Inputs {
    fn drop(&mut self) {
        for copy in &self.copies {
            let _ = fs::remove_file(copy);
        }
    }
}

/// Reads the next piece. It ends with an ASCII character that is no letter, so it cuts neither a word nor a character.
fn read_piece(reader: &mut impl BufRead) -> io::Result<Vec<u8>> {
    let mut piece = Vec::new();
    reader.take(PIECE).read_to_end(&mut piece)?;
    for byte in reader.bytes() {
        let byte = byte?;
        piece.push(byte);
        if byte.is_ascii() && !byte.is_ascii_alphabetic() {
            break;
        }
    }
    Ok(piece)
}
