//! Text as people save it: in any encoding, and with any line ends.

pub(crate) struct Decoded {
    pub(crate) text: String,
    /// The name of the encoding, if it had to be guessed.
    #[expect(dead_code, reason = "names of files need no warning")]
    pub(crate) guess: Option<&'static str>,
}

/// Decodes UTF-8 and UTF-16, with or without a byte order mark, and guesses any other encoding.
pub(crate) fn decode(bytes: &[u8]) -> Decoded {
    let utf16 = |unit: fn([u8; 2]) -> u16| {
        let units: Vec<u16> = bytes.as_chunks().0.iter().copied().map(unit).collect();
        String::from_utf16_lossy(&units)
    };
    let text = match (bytes, str::from_utf8(bytes)) {
        ([0xff, 0xfe, ..] | [1..=0xff, 0, ..], _) => utf16(u16::from_le_bytes),
        ([0xfe, 0xff, ..] | [0, 1..=0xff, ..], _) => utf16(u16::from_be_bytes),
        (_, Ok(text)) => text.to_owned(),
        ([0xef, 0xbb, 0xbf, ..], _) => String::from_utf8_lossy(bytes).into_owned(),
        _ => return guessed(bytes),
    };
    // Files that were joined have a mark in the middle as well.
    Decoded { text: text.replace('\u{feff}', ""), guess: None }
}

#[cfg(feature = "formats")]
fn guessed(bytes: &[u8]) -> Decoded {
    use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};

    let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
    detector.feed(bytes, true);
    let encoding: &encoding_rs::Encoding = detector.guess(None, Utf8Detection::Deny);
    Decoded { text: encoding.decode(bytes).0.into_owned(), guess: Some(encoding.name()) }
}

#[cfg(not(feature = "formats"))]
fn guessed(bytes: &[u8]) -> Decoded {
    Decoded { text: bytes.iter().copied().map(char::from).collect(), guess: Some("ISO-8859-1") }
}
