//! Instants, as people, spreadsheets and platforms write them. What could mean two instants is an error.

use std::str::FromStr;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use serde::{Deserialize, Serialize};

use crate::text;

const MONTHS: [&str; 12] = [
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

const WEEKDAYS: [&str; 7] =
    ["monday", "tuesday", "wednesday", "thursday", "friday", "saturday", "sunday"];

/// Words in a date that say nothing about it.
const FILLERS: [&str; 8] = ["t", "at", "of", "on", "st", "nd", "rd", "th"];

/// The same in Chinese: units and weekdays.
const CHINESE_FILLERS: &str = "年月日星期周一二三四五六天";

/// An instant. It is saved as in RFC 3339: `2026-11-26T04:59:00Z`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Time(pub SystemTime);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Zone {
    /// Minutes ahead of UTC.
    Offset(i64),
    /// A name such as `America/New_York`.
    Named(String),
}

/// How to read `01/02/2026`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum Order {
    DayFirst,
    MonthFirst,
}

/// A time whose zone, and the order of whose day and month, may still be open.
pub(super) struct Written {
    year: u32,
    /// The day and the month, as they were written.
    numbers: [u32; 2],
    order: Option<Order>,
    /// `true` if the date has no name of a month and does not begin with the year.
    is_local_style: bool,
    /// `23:59:00`, possibly with a fraction.
    clock: String,
    zone: Option<Zone>,
}

impl TryFrom<String> for Time {
    type Error = anyhow::Error;

    fn try_from(text: String) -> Result<Time> {
        let written = Written::parse(&text)?;
        ensure!(!written.lacks_order(), "`{text}` can be two dates: write the year first");
        ensure!(!written.lacks_zone(), "`{text}` needs a zone, such as -05:00 or America/New_York");
        written.time(None, None).with_context(|| format!("`{text}`"))
    }
}

impl From<Time> for String {
    fn from(time: Time) -> String {
        humantime::format_rfc3339(time.0).to_string()
    }
}

impl Written {
    pub(super) fn parse(text: &str) -> Result<Written> {
        let usual = text::normalized(text.trim()).replace(['\u{2212}', '\u{2013}'], "-");
        let usual = since_epoch(&usual).unwrap_or(usual);
        split(&usual).with_context(|| {
            format!("`{text}` is not a date with a time of day, such as 2026-11-25T23:59:00-05:00")
        })
    }

    /// Returns the order that this date shows for others that are written like it.
    pub(super) fn shown_order(&self) -> Option<Order> {
        self.order.filter(|_| self.is_local_style)
    }

    pub(super) fn lacks_order(&self) -> bool {
        self.order.is_none() && self.numbers[0] != self.numbers[1]
    }

    pub(super) fn lacks_zone(&self) -> bool {
        self.zone.is_none()
    }

    /// Returns the instant. `order` and `zone` apply only if the text has left them open.
    pub(super) fn time(&self, order: Option<Order>, zone: Option<&Zone>) -> Result<Time> {
        let [first, second] = self.numbers;
        let is_day_first = self.order.or(order) == Some(Order::DayFirst);
        let (day, month) = if is_day_first { (first, second) } else { (second, first) };
        ensure!((1971..3000).contains(&self.year), "the year is not plausible");
        let local = format!("{}-{month:02}-{day:02}T{}", self.year, self.clock);
        let as_if_utc = humantime::parse_rfc3339(&format!("{local}Z"));
        let as_if_utc = as_if_utc.map_err(|_| anyhow!("there is no such day or time"))?;
        let minutes = match self.zone.as_ref().or(zone).context("the zone is unknown")? {
            Zone::Offset(minutes) => *minutes,
            Zone::Named(name) => offset_in(name, &local)?,
        };
        let offset = Duration::from_mins(minutes.unsigned_abs());
        Ok(Time(if minutes > 0 { as_if_utc - offset } else { as_if_utc + offset }))
    }
}

/// Converts the seconds or milliseconds since 1970 to RFC 3339.
fn since_epoch(text: &str) -> Option<String> {
    let since = match (text.len(), text.parse().ok()?) {
        (10, seconds) if text.starts_with('1') => Duration::from_secs(seconds),
        (13, milliseconds) => Duration::from_millis(milliseconds),
        _ => return None,
    };
    Some(Time(SystemTime::UNIX_EPOCH + since).into())
}

/// Finds the time of day by its first colon. The zone follows it, and all else is the date.
fn split(text: &str) -> Option<Written> {
    let (before, after) = text.split_once(':')?;
    let date = before.trim_end_matches(|c: char| c.is_ascii_digit());
    let hour: u32 = before[date.len()..].parse().ok()?;
    let rest = after.trim_start_matches(|c: char| c.is_ascii_digit() || ":.".contains(c));
    let minutes = &after[..after.len() - rest.len()];
    let seconds = if minutes.contains(':') { "" } else { ":00" };

    let (mut date, mut zone) = (date.to_owned(), None);
    for word in rest.split([' ', '[', ']']) {
        match word.parse() {
            Ok(found) if zone.is_none() => zone = Some(found),
            // An offset is more precise than the name after it.
            Ok(Zone::Named(_)) => {}
            Ok(Zone::Offset(_)) => return None,
            Err(_) => date = format!("{date} {word}"),
        }
    }
    let date = Date::read(&date.to_lowercase().replace(".m.", "m"))?;
    let hour = match date.is_afternoon {
        Some(true) if hour > 12 => hour,
        Some(_) if hour > 12 => return None,
        Some(is_afternoon) => hour % 12 + 12 * u32::from(is_afternoon),
        None => hour,
    };
    date.with(format!("{hour:02}:{minutes}{seconds}"), zone)
}

#[derive(Default)]
struct Date {
    numbers: Vec<u32>,
    named_month: Option<u32>,
    is_afternoon: Option<bool>,
    has_dots: bool,
}

impl Date {
    /// Returns `None` if there is a word that it does not know, such as `EST`, which several zones are called.
    fn read(text: &str) -> Option<Date> {
        let mut date =
            Date { has_dots: text.contains('.') && !text.contains('/'), ..Date::default() };
        for digits in text.split(|c: char| !c.is_ascii_digit()).filter(|run| !run.is_empty()) {
            date.numbers.push(digits.parse().ok()?);
        }
        for word in text.split(|c: char| !c.is_alphabetic()) {
            let abbreviates = |name: &&str| word.len() >= 3 && name.starts_with(word);
            if let Some((month, _)) = (1..).zip(&MONTHS).find(|(_, name)| abbreviates(name)) {
                date.named_month = Some(month);
            } else if ["am", "pm", "上午", "下午"].contains(&word) {
                date.is_afternoon = Some(["pm", "下午"].contains(&word));
            } else if !WEEKDAYS.iter().any(abbreviates)
                && !FILLERS.contains(&word)
                && !word.chars().all(|c| CHINESE_FILLERS.contains(c))
            {
                return None;
            }
        }
        Some(date)
    }

    fn with(self, clock: String, zone: Option<Zone>) -> Option<Written> {
        use Order::{DayFirst, MonthFirst};
        let is_local_style = self.named_month.is_none() && *self.numbers.first()? < 1000;
        let (year, numbers, order) = match (self.named_month, &self.numbers[..]) {
            (Some(month), &([year @ 1000..=9999, day] | [day, year]))
            | (None, &([year @ 1000..=9999, month, day] | [month, day @ 13..=31, year])) => {
                (year, [month, day], Some(MonthFirst))
            }
            (None, &[day, month, year]) if day > 12 || self.has_dots => {
                (year, [day, month], Some(DayFirst))
            }
            (None, &[first, second, year]) => (year, [first, second], None),
            _ => return None,
        };
        let year = if year < 100 { 2000 + year } else { year };
        Some(Written { year, numbers, order, is_local_style, clock, zone })
    }
}

impl FromStr for Zone {
    type Err = anyhow::Error;

    fn from_str(text: &str) -> Result<Zone> {
        if text.contains('/') && text.starts_with(char::is_alphabetic) {
            return Ok(Zone::Named(text.to_owned()));
        }
        let upper = text.to_uppercase();
        let offset = upper.trim_start_matches("UTC").trim_start_matches("GMT");
        if upper == "Z" || (offset.is_empty() && !text.is_empty()) {
            return Ok(Zone::Offset(0));
        }
        let minutes = || {
            let digits = offset.strip_prefix(['+', '-'])?;
            let (hours, minutes) = match digits.split_once(':') {
                Some(parts) => parts,
                None if digits.len() > 2 => digits.split_at_checked(digits.len() - 2)?,
                None => (digits, "0"),
            };
            let (hours, minutes): (u8, u8) = (hours.parse().ok()?, minutes.parse().ok()?);
            (hours <= 14 && minutes < 60).then(|| i64::from(hours) * 60 + i64::from(minutes))
        };
        match minutes() {
            Some(minutes) if offset.starts_with('-') => Ok(Zone::Offset(-minutes)),
            Some(minutes) => Ok(Zone::Offset(minutes)),
            None => bail!("`{text}` is not a zone such as America/New_York, UTC or -05:00"),
        }
    }
}

/// Returns the minutes by which a zone is ahead of UTC at a local time.
#[cfg(feature = "formats")]
fn offset_in(zone: &str, local: &str) -> Result<i64> {
    use jiff::tz::{AmbiguousOffset, TimeZone};

    let rules =
        TimeZone::get(zone).with_context(|| format!("this machine knows no zone {zone}"))?;
    match rules.to_ambiguous_timestamp(local.parse()?).offset() {
        AmbiguousOffset::Unambiguous { offset } => Ok(i64::from(offset.seconds() / 60)),
        _ => bail!("the clocks change in that hour in {zone}: add the offset, such as -05:00"),
    }
}

#[cfg(not(feature = "formats"))]
fn offset_in(zone: &str, _local: &str) -> Result<i64> {
    bail!("to use the zone {zone}, build grade with `--features formats`")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<String> {
        Time::try_from(text.to_owned()).map(String::from)
    }

    #[test]
    fn one_instant_in_many_spellings() {
        for text in [
            "2026-11-27T21:05:00-05:00",
            "2026-11-28t02:05:00.000z",
            "2026-11-27 21:05:00 -0500",
            "2026-11-28 07:35+05:30",
            "2026/11/28 10:05 GMT+8",
            "11/27/26 9:05 PM -05",
            "28/11/2026 2:05am UTC",
            "28.11.2026, 03:05 +01:00",
            "Friday, 27 November 2026, 9:05\u{202f}p.m. \u{2212}05:00",
            "Nov 28th, 2026 at 12:05 AM -0200",
            "Fri Nov 27 21:05:00 2026 -0500",
            "27-Nov-26 21:05 -05:00",
            "2026年11月28日 星期六 10:05 +08:00",
            "2026-11-27T21:05:00-05:00[America/New_York]",
            "1795831500",
            "1795831500000",
        ] {
            assert_eq!(read(text).unwrap(), "2026-11-28T02:05:00Z", "{text}");
        }
    }

    #[test]
    fn what_is_not_one_instant_is_refused() {
        for (text, why) in [
            ("2026-11-10T00:00:00", "needs a zone"),
            ("2026-11-10 00:00 CST", "is not a date with a time"),
            ("2026-11-10", "is not a date with a time"),
            ("46351.83", "is not a date with a time"),
            ("Nov 27 9:00 UTC", "is not a date with a time"),
            ("ééééé:", "is not a date with a time"),
            ("01/12/2026 9:00 UTC", "can be two dates"),
            ("2026-02-30 9:00 UTC", "no such day"),
            ("2026-11-10 25:00 UTC", "no such day"),
            ("1970-01-01 0:00 +01:00", "not plausible"),
        ] {
            let error = format!("{:#}", read(text).unwrap_err());
            assert!(error.contains(why) && error.contains(text), "{error}");
        }
    }

    #[test]
    #[cfg(feature = "formats")]
    fn a_named_zone_has_summer_time() {
        assert_eq!(read("2026-10-31 12:00 America/New_York").unwrap(), "2026-10-31T16:00:00Z");
        assert_eq!(read("2026-11-02 12:00 America/New_York").unwrap(), "2026-11-02T17:00:00Z");
        let twice = read("2026-11-01 1:30 America/New_York").unwrap_err();
        assert!(format!("{twice:#}").contains("the clocks change"));
    }
}
