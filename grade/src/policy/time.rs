//! Parses timestamps in the formats that people, spreadsheets and platforms use. An ambiguous timestamp is an error.

use std::collections::BTreeSet;
use std::str::FromStr;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use serde::{Deserialize, Serialize};

use crate::files::text;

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

/// Words and ordinal suffixes that are ignored in a date. `t` is the separator in `2026-11-26T04:59:00Z`.
const FILLERS: [&str; 8] = ["t", "at", "of", "on", "st", "nd", "rd", "th"];

/// Characters that are ignored in a Chinese date: those for "year", "month" and "day", and those in weekday names.
const CHINESE_FILLERS: &str = "年月日星期周一二三四五六天";

/// An instant, serialized in RFC 3339 format: `2026-11-26T04:59:00Z`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Time(pub SystemTime);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Zone {
    /// A fixed offset, in minutes ahead of UTC.
    Offset(i64),
    /// A time zone name, such as `America/New_York`.
    Named(String),
}

/// How to read `01/02/03`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum, Serialize, Deserialize)]
#[expect(clippy::enum_variant_names, reason = "they are the values of --date-order")]
pub(crate) enum Order {
    DayFirst,
    MonthFirst,
    YearFirst,
}

pub(crate) const ORDERS: [Order; 3] = [Order::DayFirst, Order::MonthFirst, Order::YearFirst];

/// A parsed timestamp whose time zone and date field order may still be undetermined.
pub(crate) struct Written {
    /// The date that results from each possible order of day, month and year. If the format is unambiguous, all orders
    /// give the same date.
    readings: Vec<(Order, Date)>,
    /// The time of day in 24-hour format, such as `23:59:00`. The seconds may have a fractional part.
    clock: String,
    zone: Option<Zone>,
    /// An abbreviation such as `EST`, which can stand for several time zones.
    abbreviation: Option<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Date {
    year: u32,
    month: u32,
    day: u32,
}

impl TryFrom<String> for Time {
    type Error = anyhow::Error;

    fn try_from(text: String) -> Result<Time> {
        let written = Written::parse(&text)?;
        ensure!(
            !written.is_ambiguous(&ORDERS),
            "ambiguous date `{text}`: write the four-digit year first"
        );
        ensure!(
            !written.lacks_zone(),
            "`{text}` needs a time zone, such as -05:00 or America/New_York"
        );
        written.time(&ORDERS, None).with_context(|| format!("`{text}`"))
    }
}

impl From<Time> for String {
    fn from(time: Time) -> String {
        humantime::format_rfc3339(time.0).to_string()
    }
}

impl Written {
    pub(crate) fn parse(text: &str) -> Result<Written> {
        let usual = text::normalized(text.trim()).replace(['\u{2212}', '\u{2013}'], "-");
        let usual = since_epoch(&usual).unwrap_or(usual);
        split(&usual).with_context(|| {
            format!("`{text}` is not a date with a time of day, such as 2026-11-25T23:59:00-05:00")
        })
    }

    /// Reformats a timestamp as `2026-11-25-20-00-00`, or returns `None` if it is invalid or ambiguous.
    pub(crate) fn sortable(text: &str) -> Option<String> {
        let written = Written::parse(text).ok().filter(|one| !one.is_ambiguous(&ORDERS))?;
        Some(written.local(&ORDERS).ok()?.replace(['T', ':'], "-"))
    }

    pub(crate) fn allows(&self, order: Order) -> bool {
        !self.days(&[order]).is_empty()
    }

    pub(crate) fn is_ambiguous(&self, orders: &[Order]) -> bool {
        self.days(orders).len() > 1
    }

    pub(crate) fn lacks_zone(&self) -> bool {
        self.zone.is_none() && self.abbreviation.is_none()
    }

    fn days(&self, orders: &[Order]) -> BTreeSet<Date> {
        let allowed = self.readings.iter().filter(|(order, _)| orders.contains(order));
        allowed.map(|(_, day)| *day).collect()
    }

    /// Formats the time as RFC 3339, without a zone.
    fn local(&self, orders: &[Order]) -> Result<String> {
        ensure!(!self.readings.is_empty(), "there is no such day or time");
        let day = self.days(orders).pop_first();
        let Date { year, month, day } = day.context("the date does not match --date-order")?;
        ensure!((1971..3000).contains(&year), "the year is out of range");
        Ok(format!("{year}-{month:02}-{day:02}T{}", self.clock))
    }

    /// Converts the timestamp to an instant. `zone` is used only if the timestamp does not specify a time zone.
    ///
    /// `orders` lists the allowed orders of day, month and year. The caller must have checked that the date is
    /// unambiguous under those orders.
    pub(crate) fn time(&self, orders: &[Order], zone: Option<&Zone>) -> Result<Time> {
        let local = self.local(orders)?;
        let as_if_utc = humantime::parse_rfc3339(&format!("{local}Z"));
        let as_if_utc = as_if_utc.map_err(|_| anyhow!("there is no such day or time"))?;
        let minutes = match (self.zone.as_ref().or(zone), self.abbreviation.as_deref()) {
            (Some(Zone::Named(name)), short) => offset_in(name, &local, short)?,
            (_, Some(short)) => bail!(
                "the time zone `{short}` is ambiguous: replace it with an offset or a name, such as \
                 America/New_York; for a table, you can pass the name as --time-zone instead"
            ),
            (Some(Zone::Offset(minutes)), None) => *minutes,
            (None, None) => bail!("the time zone is unknown"),
        };
        let offset = Duration::from_mins(minutes.unsigned_abs());
        Ok(Time(if minutes > 0 { as_if_utc - offset } else { as_if_utc + offset }))
    }
}

/// Converts a Unix timestamp in seconds or milliseconds to RFC 3339.
fn since_epoch(text: &str) -> Option<String> {
    let since = match (text.len(), text.parse().ok()?) {
        (10, seconds) if text.starts_with('1') => Duration::from_secs(seconds),
        (13, milliseconds) => Duration::from_millis(milliseconds),
        _ => return None,
    };
    Some(Time(SystemTime::UNIX_EPOCH + since).into())
}

/// Splits a timestamp into a date, a time of day and a time zone. The first colon marks the time of day, and a zone
/// must come after it. Everything else is treated as the date.
fn split(text: &str) -> Option<Written> {
    let (before, after) = text.split_once(':')?;
    let date = before.trim_end_matches(|c: char| c.is_ascii_digit());
    let hour: u32 = before[date.len()..].parse().ok()?;
    let rest = after.trim_start_matches(|c: char| c.is_ascii_digit() || ":.".contains(c));
    let minutes = &after[..after.len() - rest.len()];
    let seconds = if minutes.contains(':') { "" } else { ":00" };

    let is_abbreviation = |word: &str| {
        (2..=5).contains(&word.len())
            && word.bytes().all(|byte| byte.is_ascii_uppercase())
            && Parts::read(&word.to_lowercase()).is_none()
    };
    let (mut date, mut zone, mut abbreviation) = (date.to_owned(), None, None);
    for word in rest.split([' ', '[', ']']) {
        match word.parse() {
            Ok(found) if zone.is_none() => zone = Some(found),
            // In `-05:00[America/New_York]`, keep the offset, because it is more precise than the name.
            Ok(Zone::Named(_)) => {}
            Ok(Zone::Offset(_)) => return None,
            Err(_) if abbreviation.is_none() && is_abbreviation(word) => {
                abbreviation = Some(word.to_owned());
            }
            Err(_) => date = format!("{date} {word}"),
        }
    }
    let date = Parts::read(&date.to_lowercase().replace(".m.", "m"))?;
    let hour = match date.is_afternoon {
        Some(true) if hour > 12 => hour,
        Some(_) if hour > 12 => return None,
        Some(is_afternoon) => hour % 12 + 12 * u32::from(is_afternoon),
        None => hour,
    };
    let clock = format!("{hour:02}:{minutes}{seconds}");
    Some(Written { readings: date.readings()?, clock, zone, abbreviation })
}

/// The components of a date as written, before it is decided which number is the day, the month or the year.
#[derive(Default)]
struct Parts {
    numbers: Vec<u32>,
    /// The number of digits that each number was written with.
    digits: Vec<usize>,
    named_month: Option<u32>,
    is_afternoon: Option<bool>,
    has_dots: bool,
    is_chinese: bool,
}

impl Parts {
    /// Parses a date. Returns `None` if it contains an unrecognized word.
    fn read(text: &str) -> Option<Parts> {
        let has_dots = text.contains('.') && !text.contains('/');
        let mut date = Parts { has_dots, is_chinese: text.contains('年'), ..Parts::default() };
        for digits in text.split(|c: char| !c.is_ascii_digit()).filter(|run| !run.is_empty()) {
            date.numbers.push(digits.parse().ok()?);
            date.digits.push(digits.len());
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

    /// Returns the possible date for each field order, or `None` if there are too few or too many numbers.
    fn readings(&self) -> Option<Vec<(Order, Date)>> {
        let day = |year, month, day| Date {
            year: if year < 100 { 2000 + year } else { year },
            month,
            day,
        };
        let mut readings = match (self.named_month, &self.numbers[..]) {
            (Some(month), &([year @ 1000..=9999, number] | [number, year])) => {
                ORDERS.map(|order| (order, day(year, month, number))).into()
            }
            (None, &[year, month, number]) if year >= 1000 || self.is_chinese => {
                ORDERS.map(|order| (order, day(year, month, number))).into()
            }
            (None, &[first, second, third]) => {
                let mut readings = vec![(Order::DayFirst, day(third, second, first))];
                // Dates written with dots do not normally put the month first.
                if !self.has_dots || second > 12 {
                    readings.push((Order::MonthFirst, day(third, first, second)));
                }
                if self.digits[2] < 2 {
                    readings.clear();
                }
                if self.digits[0] == 2 {
                    readings.push((Order::YearFirst, day(first, second, third)));
                }
                readings
            }
            _ => return None,
        };
        readings.retain(|(_, one)| (1..=12).contains(&one.month) && (1..=31).contains(&one.day));
        Some(readings)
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
            None => bail!(
                "invalid time zone `{text}`: expected a name or offset, such as America/New_York, \
                 UTC or -05:00"
            ),
        }
    }
}

/// Returns the time zone name in a timestamp, such as `America/New_York`, even if an offset precedes it.
pub(super) fn named_zone(text: &str) -> Option<String> {
    text.split([' ', '[', ']']).find_map(|word| match word.parse() {
        Ok(Zone::Named(name)) => Some(name),
        _ => None,
    })
}

/// Returns a zone's UTC offset at an instant, in seconds.
#[cfg(feature = "formats")]
pub(super) fn offset_at(zone: &str, time: Time) -> Option<i64> {
    let rules = jiff::tz::TimeZone::get(zone).ok()?;
    Some(rules.to_offset(time.0.try_into().ok()?).seconds().into())
}

#[cfg(not(feature = "formats"))]
pub(super) fn offset_at(_zone: &str, _time: Time) -> Option<i64> {
    None
}

/// Returns a zone's UTC offset at a local time, in minutes. An `abbreviation` must be the zone's own at that time.
#[cfg(feature = "formats")]
fn offset_in(zone: &str, local: &str, abbreviation: Option<&str>) -> Result<i64> {
    use jiff::tz::{AmbiguousOffset, TimeZone};

    let rules = TimeZone::get(zone).with_context(|| format!("unknown time zone {zone}"))?;
    let time = rules.to_ambiguous_timestamp(local.parse()?);
    match (time.offset(), abbreviation) {
        (AmbiguousOffset::Unambiguous { .. } | AmbiguousOffset::Fold { .. }, Some(short)) => {
            let readings = [time.earlier()?, time.later()?].map(|one| rules.to_offset_info(one));
            let own = readings.iter().find(|one| one.abbreviation() == short);
            let own = own.with_context(|| {
                format!(
                    "the time zone of {zone} is then {}, not {short}",
                    readings[0].abbreviation()
                )
            })?;
            Ok(i64::from(own.offset().seconds() / 60))
        }
        (AmbiguousOffset::Unambiguous { offset }, None) => Ok(i64::from(offset.seconds() / 60)),
        _ => bail!(
            "this time is skipped or repeated when the clocks change in {zone}: add an offset, \
             such as -05:00"
        ),
    }
}

#[cfg(not(feature = "formats"))]
fn offset_in(zone: &str, _local: &str, _abbreviation: Option<&str>) -> Result<i64> {
    bail!("to use the time zone {zone}, build grade with `--features formats`")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Result<String> {
        Time::try_from(text.to_owned()).map(String::from)
    }

    #[test]
    fn equivalent_timestamps_parse_to_the_same_instant() {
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
            "26年11月28日 10:05 +08:00",
            "2026-11-27T21:05:00-05:00[America/New_York]",
            "1795831500",
            "1795831500000",
        ] {
            assert_eq!(read(text).unwrap(), "2026-11-28T02:05:00Z", "{text}");
        }
    }

    #[test]
    fn ambiguous_and_invalid_times_are_rejected() {
        for (text, why) in [
            ("2026-11-10T00:00:00", "needs a time zone"),
            ("2026-11-10 00:00 CST", "the time zone `CST` is ambiguous"),
            ("2026-11-10", "is not a date with a time"),
            ("46351.83", "is not a date with a time"),
            ("Nov 27 9:00 UTC", "is not a date with a time"),
            ("ééééé:", "is not a date with a time"),
            ("01/12/2026 9:00 UTC", "ambiguous date"),
            ("26/11/25 20:00 UTC", "ambiguous date"),
            ("26-11-25 20:00 UTC", "ambiguous date"),
            ("26.11.25 20:00 UTC", "ambiguous date"),
            ("13/13/2026 9:00 UTC", "no such day"),
            ("2026-02-30 9:00 UTC", "no such day"),
            ("2026-11-10 25:00 UTC", "no such day"),
            ("1970-01-01 0:00 +01:00", "out of range"),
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

    #[test]
    #[cfg(feature = "formats")]
    fn an_abbreviation_must_agree_with_the_given_zone() {
        let read = |text: &str, zone: &str| {
            let time = Written::parse(text).unwrap().time(&ORDERS, Some(&zone.parse().unwrap()));
            time.map_or_else(|error| error.to_string(), String::from)
        };
        for (text, zone, expected) in [
            ("2026/11/25 6:31:58 PM EST", "America/New_York", "2026-11-25T23:31:58Z"),
            ("2026-11-01 1:30 EDT", "America/New_York", "2026-11-01T05:30:00Z"),
            ("2026-11-01 1:30 EST", "America/New_York", "2026-11-01T06:30:00Z"),
            ("2026-11-25 8:00 CST", "Asia/Shanghai", "2026-11-25T00:00:00Z"),
            ("2026-11-25 8:00 PST", "America/New_York", "is then EST, not PST"),
            ("2026-11-25 8:00 EST", "-05:00", "`EST` is ambiguous"),
        ] {
            assert!(read(text, zone).contains(expected), "{text}: {}", read(text, zone));
        }
    }
}
