//! `Mutex` and `RwLock`, with std's signatures. Their guards are labrt's own.

use std::fmt;
use std::panic::{RefUnwindSafe, UnwindSafe};
use std::sync::{LockResult, TryLockError, TryLockResult};

use bincode::de::{BorrowDecoder, Decoder};
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{BorrowDecode, Decode, Encode};
use labrt::sync::{self, MutexGuard, RwLockReadGuard, RwLockWriteGuard};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// A simulated mutual exclusion lock. It is never poisoned, so its methods return no `PoisonError`.
#[derive(Default)]
pub struct Mutex<T: ?Sized>(sync::Mutex<T>);

impl<T: ?Sized> Mutex<T> {
    /// Acquires the mutex, blocking until it is free.
    #[track_caller]
    #[inline]
    pub fn lock(&self) -> LockResult<MutexGuard<'_, T>> {
        Ok(self.0.lock())
    }

    /// Acquires the mutex if it is free.
    #[track_caller]
    pub fn try_lock(&self) -> TryLockResult<MutexGuard<'_, T>> {
        self.0.try_lock().ok_or(TryLockError::WouldBlock)
    }
}

/// A simulated reader-writer lock. It is never poisoned, so its methods return no `PoisonError`.
///
/// As on Linux, new readers wait behind a waiting writer, so a thread that reads must not call `read` again.
#[derive(Default)]
pub struct RwLock<T: ?Sized>(sync::RwLock<T>);

impl<T: ?Sized> RwLock<T> {
    /// Acquires the lock for reading, blocking while another thread holds it for writing or waits to write.
    #[track_caller]
    pub fn read(&self) -> LockResult<RwLockReadGuard<'_, T>> {
        Ok(self.0.read())
    }

    /// Acquires the lock for reading, unless that would block.
    #[track_caller]
    pub fn try_read(&self) -> TryLockResult<RwLockReadGuard<'_, T>> {
        self.0.try_read().ok_or(TryLockError::WouldBlock)
    }

    /// Acquires the lock for writing, blocking while another thread holds it.
    #[track_caller]
    pub fn write(&self) -> LockResult<RwLockWriteGuard<'_, T>> {
        Ok(self.0.write())
    }

    /// Acquires the lock for writing, unless that would block.
    #[track_caller]
    pub fn try_write(&self) -> TryLockResult<RwLockWriteGuard<'_, T>> {
        self.0.try_write().ok_or(TryLockError::WouldBlock)
    }
}

/// Defines what both locks have. `$read` is the method that gives access to the value.
macro_rules! lock {
    ($Lock:ident, $read:ident) => {
        impl<T> $Lock<T> {
            /// Creates an unlocked lock.
            pub const fn new(value: T) -> Self {
                $Lock(sync::$Lock::new(value))
            }

            /// Consumes the lock and returns the value.
            pub fn into_inner(self) -> LockResult<T> {
                Ok(self.0.into_inner())
            }
        }

        impl<T: ?Sized> $Lock<T> {
            /// Returns a mutable reference to the value, without locking: the exclusive borrow is enough.
            pub fn get_mut(&mut self) -> LockResult<&mut T> {
                Ok(self.0.get_mut())
            }

            /// Returns `false`.
            pub fn is_poisoned(&self) -> bool {
                false
            }

            /// Does nothing.
            pub fn clear_poison(&self) {}
        }

        impl<T: ?Sized> UnwindSafe for $Lock<T> {}
        impl<T: ?Sized> RefUnwindSafe for $Lock<T> {}

        impl<T> From<T> for $Lock<T> {
            fn from(value: T) -> Self {
                $Lock::new(value)
            }
        }

        impl<T: ?Sized + fmt::Debug> fmt::Debug for $Lock<T> {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                self.0.fmt(f)
            }
        }

        impl<T: ?Sized + Serialize> Serialize for $Lock<T> {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                self.0.$read().serialize(serializer)
            }
        }

        impl<'de, T: Deserialize<'de>> Deserialize<'de> for $Lock<T> {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                T::deserialize(deserializer).map($Lock::new)
            }
        }

        impl<T: Encode> Encode for $Lock<T> {
            fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
                self.0.$read().encode(encoder)
            }
        }

        impl<Context, T: Decode<Context>> Decode<Context> for $Lock<T> {
            fn decode<D: Decoder<Context = Context>>(decoder: &mut D) -> Result<Self, DecodeError> {
                T::decode(decoder).map($Lock::new)
            }
        }

        impl<'de, Context, T: BorrowDecode<'de, Context>> BorrowDecode<'de, Context> for $Lock<T> {
            fn borrow_decode<D: BorrowDecoder<'de, Context = Context>>(
                decoder: &mut D,
            ) -> Result<Self, DecodeError> {
                T::borrow_decode(decoder).map($Lock::new)
            }
        }
    };
}

lock!(Mutex, lock);
lock!(RwLock, read);
