//! Parses timestamps in the formats that people, spreadsheets and platforms use. An ambiguous timestamp is an error.

use std::collections::BTreeSet;
use std::str::FromStr;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, bail, ensure};
use jiff::civil::{self, Date, DateTime};
use jiff::fmt::strtime::BrokenDownTime;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use serde::{Deserialize, Serialize};

use crate::files::text;

/// The date formats, by the values of `--date-order` that allow them. They apply after [`SPELLINGS`].
const DATES: [(&[Order], &[&str]); 9] = [
    (&ORDERS, &["%Y/%m/%d", "%Y.%m.%d", "%Y.%m.%d.", "%Y 年 %m 月 %d", "%y 年 %m 月 %d"]),
    (&ORDERS, &["%d %b %Y", "%d %B %Y", "%d %b %y", "%d %B %y", "%Y %b %d", "%Y %B %d"]),
    (&ORDERS, &["%b %d %Y", "%B %d %Y", "%b %d %y", "%B %d %y", "%b. %d %Y", "%d %b. %Y"]),
    (&ORDERS, &["%d. %b %Y", "%d. %B %Y", "%d. %b. %Y"]),
    (&ORDERS, &["%d/%b/%Y", "%d/%B/%Y", "%d/%b/%y", "%d/%B/%y", "%d/%b./%Y", "%d/%b./%y"]),
    (&ORDERS, &["%b/%d/%Y", "%B/%d/%Y", "%b/%d/%y", "%Y/%b/%d", "%Y/%B/%d"]),
    (&[Order::DayFirst], &["%d/%m/%Y", "%d/%m/%y", "%d.%m.%Y", "%d.%m.%y"]),
    (&[Order::MonthFirst], &["%m/%d/%Y", "%m/%d/%y"]),
    (&[Order::YearFirst], &["%y/%m/%d", "%y.%m.%d"]),
];

const CLOCKS: [&str; 2] = ["%H:%M", "%H:%M:%S%.f"];

/// Replacements that reduce the number of formats.
const SPELLINGS: [(&str, &str); 10] = [
    ("-", "/"),
    ("日", " "),
    ("周", " 周"),
    ("星期", " 星期"),
    ("a.m.", "am"),
    ("p.m.", "pm"),
    ("上午", " am "),
    ("下午", " pm "),
    ("september", "sep"),
    ("sept", "sep"),
];

/// The suffixes of a day: those of ordinal numbers, and the separator in `2026-11-26T04:59:00Z`.
const SUFFIXES: [&str; 5] = ["st", "nd", "rd", "th", "t"];

/// The characters of Chinese weekdays.
const WEEKDAY: &str = "星期周一二三四五六天";

/// An instant, serialized in RFC 3339 format: `2026-11-26T04:59:00Z`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Time(pub SystemTime);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Zone {
    /// A fixed offset, in minutes ahead of UTC.
    Offset(i32),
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
    clock: civil::Time,
    zone: Option<Zone>,
    /// An abbreviation such as `EST`, which can stand for several time zones.
    abbreviation: Option<String>,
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
            format!("`{text}` is not a valid date with a time, such as 2026-11-25T23:59:00-05:00")
        })
    }

    /// Reformats a timestamp as `2026-11-25-20-00-00`, or returns `None` if it is invalid or ambiguous.
    pub(crate) fn sortable(text: &str) -> Option<String> {
        let written = Written::parse(text).ok().filter(|one| !one.is_ambiguous(&ORDERS))?;
        Some(written.local(&ORDERS).ok()?.strftime("%F-%H-%M-%S%.f").to_string())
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

    fn local(&self, orders: &[Order]) -> Result<DateTime> {
        let day = self.days(orders).pop_first().context("the date does not match --date-order")?;
        Ok(day.to_datetime(self.clock))
    }

    /// Converts the timestamp to an instant. `zone` is used only if the timestamp does not specify a time zone.
    ///
    /// `orders` lists the allowed orders of day, month and year. The caller must have checked that the date is
    /// unambiguous under those orders.
    pub(crate) fn time(&self, orders: &[Order], zone: Option<&Zone>) -> Result<Time> {
        let local = self.local(orders)?;
        let offset = match (self.zone.as_ref().or(zone), self.abbreviation.as_deref()) {
            (Some(Zone::Named(name)), short) => offset_in(name, local, short)?,
            (_, Some(short)) => bail!(
                "the time zone `{short}` is ambiguous: replace it with an offset or a name, such as \
                 America/New_York; for a table, you can pass the name as --time-zone instead"
            ),
            (Some(Zone::Offset(minutes)), None) => Offset::from_seconds(60 * minutes)?,
            (None, None) => bail!("the time zone is unknown"),
        };
        Ok(Time(offset.to_timestamp(local)?.try_into()?))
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
    let rest = after.trim_start_matches(|c: char| c.is_ascii_digit() || ":.".contains(c));
    let clock = &text[date.len()..text.len() - rest.len()];
    // jiff would read `20:5` as 20:05, but it may be 20:50 cut short.
    if clock.split(':').skip(1).any(|digits| digits.len() < 2) {
        return None;
    }
    let clock = CLOCKS.iter().find_map(|format| civil::Time::strptime(format, clock).ok())?;

    let is_abbreviation = |word: &str| {
        (2..=5).contains(&word.len())
            && word.bytes().all(|byte| byte.is_ascii_uppercase())
            && !["AM", "PM"].contains(&word)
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
    let date =
        SPELLINGS.iter().fold(date.to_lowercase(), |date, (from, to)| date.replace(from, to));
    let mut words: Vec<&str> =
        date.split([' ', ',', '_', '(', ')']).filter_map(significant).collect();
    let half = words.extract_if(.., |word| ["am", "pm"].contains(word)).next();
    // `%I` would reject `23:59 PM`, which people do write.
    let hour = match (half, clock.hour()) {
        (Some("am"), 13..) => return None,
        (Some("am"), 12) => 0,
        (Some("pm"), hour @ ..12) => hour + 12,
        (_, hour) => hour,
    };
    let (clock, readings) = (clock.with().hour(hour).build().ok()?, readings(&words.join(" ")));
    (!readings.is_empty()).then_some(Written { readings, clock, zone, abbreviation })
}

/// Returns a word of a date without its suffix, or `None` for a weekday or a filler.
fn significant(word: &str) -> Option<&str> {
    if word.starts_with(|c: char| c.is_ascii_digit()) {
        return SUFFIXES.iter().find_map(|suffix| word.strip_suffix(suffix)).or(Some(word));
    }
    let is_weekday = BrokenDownTime::parse_prefix("%a", word).is_ok()
        || word.chars().all(|c| WEEKDAY.contains(c));
    (!is_weekday && !["at", "of", "on", "/", "@"].contains(&word)).then_some(word)
}

/// Returns the date that `text` stands for in each order of day, month and year.
fn readings(text: &str) -> Vec<(Order, Date)> {
    // jiff accepts a year of any length, and needs no space before it. It would read `3/3/26` as a day in 2003, and find
    // a day in `Nov 2026`.
    let numbers: Vec<&str> =
        text.split(|c: char| !c.is_ascii_digit()).filter(|run| !run.is_empty()).collect();
    let has_year = |date: &Date| {
        let years = [date.year().to_string(), format!("{:02}", date.year() % 100)];
        let is_written = years.iter().any(|year| numbers.contains(&&**year));
        is_written && numbers.len() > 1 && (1971..3000).contains(&date.year())
    };
    let mut readings = Vec::new();
    for (orders, formats) in DATES {
        let dates = formats.iter().filter_map(|format| Date::strptime(format, text).ok());
        for date in dates.filter(has_year) {
            readings.extend(orders.iter().map(|order| (*order, date)));
        }
    }
    readings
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
            (hours <= 14 && minutes < 60).then(|| i32::from(hours) * 60 + i32::from(minutes))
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
pub(super) fn offset_at(zone: &str, time: Time) -> Option<i64> {
    let rules = TimeZone::get(zone).ok()?;
    Some(rules.to_offset(time.0.try_into().ok()?).seconds().into())
}

/// Returns a zone's UTC offset at a local time. An `abbreviation` must be the zone's own at that time.
fn offset_in(zone: &str, local: DateTime, abbreviation: Option<&str>) -> Result<Offset> {
    let rules = TimeZone::get(zone).with_context(|| format!("unknown time zone {zone}"))?;
    let time = rules.to_ambiguous_timestamp(local);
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
            Ok(own.offset())
        }
        (AmbiguousOffset::Unambiguous { offset }, None) => Ok(offset),
        _ => bail!(
            "this time is skipped or repeated when the clocks change in {zone}: add an offset, \
             such as -05:00"
        ),
    }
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
            "Nov. 27, 2026, 21:05 PM -0500",
            "9:05 pm on Friday 27th of November 2026 -0500",
            "2026年 11月 28日 星期日上午10:05:00 GMT+8",
            "2026/11/28周六 10:05 +08:00",
            "27-nov.-26 21:05 -0500",
            "November-27-2026 21:05 -0500",
            "1795831500",
            "1795831500000",
        ] {
            assert_eq!(read(text).unwrap(), "2026-11-28T02:05:00Z", "{text}");
        }
    }

    #[test]
    fn a_single_digit_is_no_year() {
        assert_eq!(read("3/3/26 12:30 AM UTC").unwrap(), "2026-03-03T00:30:00Z");
    }

    #[test]
    fn ambiguous_and_invalid_times_are_rejected() {
        for (text, why) in [
            ("2026-11-10T00:00:00", "needs a time zone"),
            ("2026-11-10 00:00 CST", "the time zone `CST` is ambiguous"),
            ("2026-11-10", "is not a valid date"),
            ("46351.83", "is not a valid date"),
            ("Nov 27 9:00 UTC", "is not a valid date"),
            ("Nov 2026 9:00 UTC", "is not a valid date"),
            ("2026-11-10 20:00 AM UTC", "is not a valid date"),
            ("2026-11-10 20:5 UTC", "is not a valid date"),
            ("ééééé:", "is not a valid date"),
            ("01/12/2026 9:00 UTC", "ambiguous date"),
            ("26/11/25 20:00 UTC", "ambiguous date"),
            ("26-11-25 20:00 UTC", "ambiguous date"),
            ("26.11.25 20:00 UTC", "ambiguous date"),
            ("13/13/2026 9:00 UTC", "is not a valid date"),
            ("2026-02-30 9:00 UTC", "is not a valid date"),
            ("2026-11-10 25:00 UTC", "is not a valid date"),
            ("1970-01-01 0:00 +01:00", "is not a valid date"),
        ] {
            let error = format!("{:#}", read(text).unwrap_err());
            assert!(error.contains(why) && error.contains(text), "{error}");
        }
    }

    #[test]
    fn a_named_zone_has_summer_time() {
        assert_eq!(read("2026-10-31 12:00 America/New_York").unwrap(), "2026-10-31T16:00:00Z");
        assert_eq!(read("2026-11-02 12:00 America/New_York").unwrap(), "2026-11-02T17:00:00Z");
        let twice = read("2026-11-01 1:30 America/New_York").unwrap_err();
        assert!(format!("{twice:#}").contains("the clocks change"));
    }

    #[test]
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
