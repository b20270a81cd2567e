//! The date on a machine, modelled on [`std::time::SystemTime`].

use std::error::Error;
use std::fmt;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::time::{self as real, Duration};

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de, ser};

use super::Instant;
use crate::kernel;
use crate::mode::{Mode, is_real_time, mode};

/// A date and time, like [`std::time::SystemTime`].
///
/// In a simulation, it is a fixed date, plus an offset of under a second that the seed gives each machine, plus that
/// machine's clock. It continues across a restart, and two readings on one machine are never equal. Elsewhere it is the
/// real date.
///
/// ```
/// use labrt::time::{Duration, SystemTime, sleep};
///
/// labrt::simulate(|| {
///     let granted = SystemTime::now();
///     sleep(Duration::from_secs(10));
///     assert_eq!(granted.elapsed().unwrap().as_secs(), 10);
/// });
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct SystemTime {
    /// The time since the epoch. std's type would not do, since its resolution depends on the OS.
    nanos: i128,
}

/// 1970-01-01 at 00:00 UTC.
pub const UNIX_EPOCH: SystemTime = SystemTime { nanos: 0 };

const SECOND: i128 = 1_000_000_000;

impl SystemTime {
    /// 1970-01-01 at 00:00 UTC.
    pub const UNIX_EPOCH: SystemTime = UNIX_EPOCH;

    /// Returns the date on the calling machine.
    #[track_caller]
    pub fn now() -> SystemTime {
        Instant::now(); // stops a polling loop or a foreign thread
        if is_real_time() {
            return real::SystemTime::now().into();
        }
        let nanos = kernel::with(|kernel| {
            if mode() != Mode::Observing {
                kernel.tick_date();
            }
            kernel.date()
        });
        SystemTime { nanos: nanos.into() }
    }

    /// Returns the time from `earlier` to this one.
    ///
    /// # Errors
    ///
    /// Fails if `earlier` is later. The error says by how much.
    pub fn duration_since(&self, earlier: SystemTime) -> Result<Duration, SystemTimeError> {
        let distance = Duration::from_nanos_u128(self.nanos.abs_diff(earlier.nanos));
        if earlier <= *self { Ok(distance) } else { Err(SystemTimeError(distance)) }
    }

    /// Returns the time that has passed since this one.
    ///
    /// # Errors
    ///
    /// Fails if this time lies in the future, as one from another machine may.
    #[track_caller]
    pub fn elapsed(&self) -> Result<Duration, SystemTimeError> {
        SystemTime::now().duration_since(*self)
    }

    /// Returns the time `duration` later, or `None` on overflow.
    pub fn checked_add(&self, duration: Duration) -> Option<SystemTime> {
        SystemTime::checked(self.nanos + duration.as_nanos().cast_signed())
    }

    /// Returns the time `duration` earlier, or `None` on overflow.
    pub fn checked_sub(&self, duration: Duration) -> Option<SystemTime> {
        SystemTime::checked(self.nanos - duration.as_nanos().cast_signed())
    }

    /// The range is that of Unix, in which any difference fits a `Duration`.
    fn checked(nanos: i128) -> Option<SystemTime> {
        i64::try_from(nanos.div_euclid(SECOND)).is_ok().then_some(SystemTime { nanos })
    }
}

impl Add<Duration> for SystemTime {
    type Output = SystemTime;

    #[track_caller]
    fn add(self, duration: Duration) -> SystemTime {
        self.checked_add(duration).expect("overflow when adding duration to `SystemTime`")
    }
}

impl AddAssign<Duration> for SystemTime {
    #[track_caller]
    fn add_assign(&mut self, duration: Duration) {
        *self = *self + duration;
    }
}

impl Sub<Duration> for SystemTime {
    type Output = SystemTime;

    #[track_caller]
    fn sub(self, duration: Duration) -> SystemTime {
        self.checked_sub(duration).expect("overflow when subtracting duration from `SystemTime`")
    }
}

impl SubAssign<Duration> for SystemTime {
    #[track_caller]
    fn sub_assign(&mut self, duration: Duration) {
        *self = *self - duration;
    }
}

impl fmt::Debug for SystemTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SystemTime")
            .field("tv_sec", &self.nanos.div_euclid(SECOND))
            .field("tv_nsec", &self.nanos.rem_euclid(SECOND))
            .finish()
    }
}

/// Converts a time that comes from the real std, such as that of a file.
impl From<real::SystemTime> for SystemTime {
    fn from(time: real::SystemTime) -> SystemTime {
        match time.duration_since(real::UNIX_EPOCH) {
            Ok(after) => UNIX_EPOCH + after,
            Err(before) => UNIX_EPOCH - before.duration(),
        }
    }
}

/// Converts a time for a library that has the real std.
impl From<SystemTime> for real::SystemTime {
    fn from(time: SystemTime) -> real::SystemTime {
        match time.duration_since(UNIX_EPOCH) {
            Ok(after) => real::UNIX_EPOCH + after,
            Err(before) => real::UNIX_EPOCH - before.duration(),
        }
    }
}

/// The error of [`SystemTime::duration_since`] and [`SystemTime::elapsed`].
#[derive(Debug, Clone)]
pub struct SystemTimeError(Duration);

impl SystemTimeError {
    /// Returns how much later the second time was.
    pub fn duration(&self) -> Duration {
        self.0
    }
}

impl fmt::Display for SystemTimeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("second time provided was later than self")
    }
}

impl Error for SystemTimeError {}

/// The form that serde gives std's type.
#[derive(Serialize, Deserialize)]
#[serde(rename = "SystemTime")]
struct Encoded {
    secs_since_epoch: u64,
    nanos_since_epoch: u32,
}

const TOO_EARLY: &str = "SystemTime must be later than UNIX_EPOCH";

impl Serialize for SystemTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let since = self.duration_since(UNIX_EPOCH).map_err(|_| ser::Error::custom(TOO_EARLY))?;
        Encoded { secs_since_epoch: since.as_secs(), nanos_since_epoch: since.subsec_nanos() }
            .serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for SystemTime {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let Encoded { secs_since_epoch, nanos_since_epoch } = Encoded::deserialize(deserializer)?;
        SystemTime::checked(i128::from(secs_since_epoch) * SECOND + i128::from(nanos_since_epoch))
            .ok_or_else(|| de::Error::custom("overflow deserializing SystemTime"))
    }
}

impl bincode::Encode for SystemTime {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.duration_since(UNIX_EPOCH).map_err(|_| EncodeError::Other(TOO_EARLY))?.encode(encoder)
    }
}

impl<Context> bincode::Decode<Context> for SystemTime {
    fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let duration = Duration::decode(decoder)?;
        UNIX_EPOCH.checked_add(duration).ok_or(DecodeError::InvalidSystemTime { duration })
    }
}

bincode::impl_borrow_decode!(SystemTime);
