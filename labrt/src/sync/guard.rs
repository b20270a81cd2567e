//! What all guards have in common, as macros. Each guard wraps the `parking_lot` guard of the same name.
//!
//! `lock_api` could generate them, but it knows nothing of the caller's line, and a crash while one of its guards
//! relocks would give two tasks the value.

/// Defines a guard for `$Lock`.
///
/// `$lock` is the method that returns the guard. `$try_take` returns the real guard without waiting or telling the
/// kernel, and `$release` is the guard's [`Release`](super::held::Release). A guard with `mut` can change the value.
macro_rules! guard {
    (
        $(#[$doc:meta])*
        $Guard:ident of $Lock:ident, $accessor:ident, $lock:ident, $try_take:ident, $release:expr $(, $mut:tt)?
    ) => {
        $(#[$doc])*
        #[must_use = "the lock is released as soon as the guard is dropped"]
        pub struct $Guard<'a, T: ?Sized> {
            lock: &'a $Lock<T>,
            /// The real guard. It is `None` while the lock is released for a wait, and once another guard has taken over.
            inner: Option<parking_lot::$Guard<'a, T>>,
        }

        impl<'a, T: ?Sized> $Guard<'a, T> {
            const RELEASE: held::Release = $release;

            /// Returns the lock that the guard belongs to.
            pub fn $accessor(guard: &Self) -> &'a $Lock<T> {
                guard.lock
            }

            /// Releases the lock, and lets the task that has waited longest for it run first.
            pub fn unlock_fair(mut guard: Self) {
                parking_lot::$Guard::unlock_fair(Self::take_inner(&mut guard));
                Self::RELEASE.fairly().run(guard.lock.key());
            }

            /// Releases the lock, calls `f`, and reacquires the lock, even if `f` panics.
            #[track_caller]
            pub fn unlocked<F: FnOnce() -> U, U>(guard: &mut Self, f: F) -> U {
                Self::without_lock(guard, drop, f)
            }

            /// Like [`unlocked`](Self::unlocked), but releases the lock with [`unlock_fair`](Self::unlock_fair).
            #[track_caller]
            pub fn unlocked_fair<F: FnOnce() -> U, U>(guard: &mut Self, f: F) -> U {
                Self::without_lock(guard, Self::unlock_fair, f)
            }

            /// Lets a waiting task have the lock, and then reacquires it.
            #[track_caller]
            pub fn bump(guard: &mut Self) {
                Self::unlocked_fair(guard, || ());
            }

            #[track_caller]
            fn without_lock<U>(guard: &mut Self, unlock: impl FnOnce(Self), f: impl FnOnce() -> U) -> U {
                let mut guard = std::mem::DropGuard::new(guard, Self::refill);
                unlock($Guard { lock: guard.lock, inner: guard.inner.take() });
                let value = f();
                **guard = guard.lock.$lock();
                value
            }

            /// Reacquires the lock if the guard is empty while its task unwinds, since a destructor may read through it.
            ///
            /// A killed task takes the lock only if it is free, without telling the kernel: most guards are merely dropped
            /// next. A destructor that reads through a guard that is still empty is abandoned.
            pub(super) fn refill(guard: &mut Self) {
                if guard.inner.is_some() {
                    return;
                }
                if !held::must_not_wait() {
                    *guard = guard.lock.$lock();
                    return;
                }
                guard.inner = guard.lock.$try_take();
                // A task that only visits the dead node must survive, so it lets the lock's holder unwind first.
                while guard.inner.is_none() && crate::dying::visitor_waits() {
                    guard.inner = guard.lock.$try_take();
                }
            }

            /// Empties the guard. The caller must tell the kernel when the lock is released.
            fn take_inner(guard: &mut Self) -> parking_lot::$Guard<'a, T> {
                guard.inner.take().unwrap_or_else(|| crate::dying::abandon())
            }
        }

        impl<T: ?Sized> Drop for $Guard<'_, T> {
            #[inline]
            fn drop(&mut self) {
                if self.inner.take().is_some() {
                    Self::RELEASE.run(self.lock.key());
                }
            }
        }

        impl<T: ?Sized> std::ops::Deref for $Guard<'_, T> {
            type Target = T;

            #[inline]
            fn deref(&self) -> &T {
                self.inner.as_ref().unwrap_or_else(|| crate::dying::abandon())
            }
        }

        $(impl<T: ?Sized> std::ops::DerefMut for $Guard<'_, T> {
            #[inline]
            fn deref_mut(&mut self) -> &$mut T {
                self.inner.as_mut().unwrap_or_else(|| crate::dying::abandon())
            }
        })?

        // As in std, whose guards these are too.
        impl<T: ?Sized> std::panic::UnwindSafe for $Guard<'_, T> {}
        impl<T: ?Sized> std::panic::RefUnwindSafe for $Guard<'_, T> {}

        super::guard::formats!($Guard);
    };
}

/// Defines `$Mapped`, the guard for a part of the value that `$Guard` protects. `$or_err` is its `try_map_or_err`, which
/// `parking_lot` calls `try_map_or_else` on one type.
macro_rules! mapped_guard {
    ($Mapped:ident of $Guard:ident, $or_err:ident $(, $mut:tt)?) => {
        #[doc = concat!("A guard for a part of a locked value; see [`", stringify!($Guard), "::map`].")]
        #[must_use = "the lock is released as soon as the guard is dropped"]
        pub struct $Mapped<'a, T: ?Sized> {
            inner: parking_lot::$Mapped<'a, T>,
            /// Must come last, so that the real lock is released first.
            released: held::Released,
        }

        impl<'a, T: ?Sized> $Guard<'a, T> {
            super::guard::maps!($Mapped, try_map_or_err $(, $mut)?);

            /// Like [`map`](Self::map), but `f` may fail.
            ///
            /// # Errors
            ///
            /// Returns the guard and the error if `f` fails.
            pub fn try_map_or_err<U: ?Sized, F, E>(mut guard: Self, f: F) -> Result<$Mapped<'a, U>, (Self, E)>
            where
                F: FnOnce(&$($mut)? T) -> Result<&$($mut)? U, E>,
            {
                let released = held::Released(Self::RELEASE, guard.lock.key());
                match parking_lot::$Guard::try_map_or_err(Self::take_inner(&mut guard), f) {
                    Ok(inner) => Ok($Mapped { inner, released }),
                    Err((inner, error)) => {
                        std::mem::forget(released);
                        guard.inner = Some(inner);
                        Err((guard, error))
                    }
                }
            }
        }

        impl<'a, T: ?Sized> $Mapped<'a, T> {
            super::guard::maps!($Mapped, $or_err $(, $mut)?);

            /// Like [`map`](Self::map), but `f` may fail.
            ///
            /// # Errors
            ///
            /// Returns the guard and the error if `f` fails.
            pub fn $or_err<U: ?Sized, F, E>(guard: Self, f: F) -> Result<$Mapped<'a, U>, (Self, E)>
            where
                F: FnOnce(&$($mut)? T) -> Result<&$($mut)? U, E>,
            {
                let $Mapped { inner, released } = guard;
                match parking_lot::$Mapped::$or_err(inner, f) {
                    Ok(inner) => Ok($Mapped { inner, released }),
                    Err((inner, error)) => Err(($Mapped { inner, released }, error)),
                }
            }

            /// Releases the lock, and lets the task that has waited longest for it run first.
            pub fn unlock_fair(guard: Self) {
                let $Mapped { inner, mut released } = guard;
                released.0 = released.0.fairly();
                parking_lot::$Mapped::unlock_fair(inner);
            }
        }

        impl<T: ?Sized> std::ops::Deref for $Mapped<'_, T> {
            type Target = T;

            fn deref(&self) -> &T {
                &self.inner
            }
        }

        $(impl<T: ?Sized> std::ops::DerefMut for $Mapped<'_, T> {
            fn deref_mut(&mut self) -> &$mut T {
                &mut self.inner
            }
        })?

        super::guard::formats!($Mapped);
    };
}

/// Defines `map` and `try_map` in terms of `$or_err`.
macro_rules! maps {
    ($Mapped:ident, $or_err:ident $(, $mut:tt)?) => {
        /// Returns a guard for the part of the value that `f` selects. The lock stays held.
        pub fn map<U: ?Sized, F>(guard: Self, f: F) -> $Mapped<'a, U>
        where
            F: FnOnce(&$($mut)? T) -> &$($mut)? U,
        {
            let Ok(mapped) =
                Self::$or_err(guard, |value| Ok::<_, std::convert::Infallible>(f(value)));
            mapped
        }

        /// Like [`map`](Self::map), but `f` may select nothing.
        ///
        /// # Errors
        ///
        /// Returns the guard if `f` returns `None`.
        pub fn try_map<U: ?Sized, F>(guard: Self, f: F) -> Result<$Mapped<'a, U>, Self>
        where
            F: FnOnce(&$($mut)? T) -> Option<&$($mut)? U>,
        {
            Self::$or_err(guard, |value| f(value).ok_or(())).map_err(|(guard, ())| guard)
        }
    };
}

/// Formats a guard as its value.
macro_rules! formats {
    ($Guard:ident) => {
        impl<T: ?Sized + std::fmt::Debug> std::fmt::Debug for $Guard<'_, T> {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                (**self).fmt(f)
            }
        }

        impl<T: ?Sized + std::fmt::Display> std::fmt::Display for $Guard<'_, T> {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                (**self).fmt(f)
            }
        }
    };
}

pub(super) use {formats, guard, mapped_guard, maps};
