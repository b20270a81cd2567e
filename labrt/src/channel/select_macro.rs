//! The [`select!`](crate::select!) macro, which provides `match`-like syntax on top of [`Select`](super::Select).

/// Blocks until one of several channel operations is ready, performs that operation, and runs the matching arm.
///
/// ```
/// # labrt::sim::run(labrt::sim::Config::with_seed(1), || {
/// use labrt::channel::{bounded, select};
/// use std::time::Duration;
///
/// let (send, receive) = bounded(1);
/// send.send(7).unwrap();
/// let got = select! {
///     recv(receive) -> message => message.unwrap(),
///     default(Duration::from_millis(5)) => 0,
/// };
/// assert_eq!(got, 7);
/// # }).result.unwrap();
/// ```
///
/// Arms have the form `recv(receiver) -> pattern => code` or `send(sender, value) -> pattern => code`, where
/// the pattern is bound to the `Result` of the operation. If several operations are ready, the scheduler
/// picks one.
///
/// The last arm can be `default => code`, which runs if no operation is ready. With a timeout, as in
/// `default(timeout) => code`, it runs if none becomes ready in time.
#[macro_export]
macro_rules! select {
    ($($arms:tt)*) => {{
        #[allow(unused_mut, reason = "a select may have nothing but a default")]
        let mut select = $crate::channel::Select::new();
        $crate::__select_arm!(select [] $($arms)*)
    }};
}

/// Parses the arms of a [`select!`](crate::select!) one at a time. `$done` accumulates the arms parsed so far.
#[doc(hidden)]
#[macro_export]
macro_rules! __select_arm {
    // All arms have been added, so wait for one to become ready and complete it.
    ($select:ident [$($done:tt)*]) => {
        $crate::__select_run!(($select.select()) $($done)*)
    };
    ($select:ident [$($done:tt)*] default => $body:expr $(,)?) => {
        match $select.try_select() {
            Ok(chosen) => $crate::__select_run!((chosen) $($done)*),
            Err(_) => $body,
        }
    };
    ($select:ident [$($done:tt)*] default($timeout:expr) => $body:expr $(,)?) => {
        match $select.select_timeout($timeout) {
            Ok(chosen) => $crate::__select_run!((chosen) $($done)*),
            Err(_) => $body,
        }
    };
    // The comma after a block is optional, as in a `match`.
    ($select:ident [$($done:tt)*] $operation:ident($($of:expr),+) -> $result:pat => $body:block $($rest:tt)*) => {
        $crate::__select_add!($select [$($done)*] ($operation $($of),+) ($result) ($body) $($rest)*)
    };
    ($select:ident [$($done:tt)*] $operation:ident($($of:expr),+) -> $result:pat => $body:expr) => {
        $crate::__select_add!($select [$($done)*] ($operation $($of),+) ($result) ($body))
    };
    ($select:ident [$($done:tt)*] $operation:ident($($of:expr),+) -> $result:pat => $body:expr, $($rest:tt)*) => {
        $crate::__select_add!($select [$($done)*] ($operation $($of),+) ($result) ($body) $($rest)*)
    };
}

/// Registers one arm's operation with the `Select`. Also appends the arm to `$done`, from which `__select_run!` later
/// generates the code that runs it.
#[doc(hidden)]
#[macro_export]
macro_rules! __select_add {
    // Skip the optional comma after a block.
    ($select:ident [$($done:tt)*] $operation:tt $result:tt $body:tt , $($rest:tt)*) => {
        $crate::__select_add!($select [$($done)*] $operation $result $body $($rest)*)
    };
    ($select:ident [$($done:tt)*] ($operation:ident $channel:expr $(, $value:expr)?) $result:tt $body:tt $($rest:tt)*) => {
        match &$channel { channel => {
            let index = $select.$operation(channel);
            $crate::__select_arm!($select [$($done)* (index ($operation channel $(, $value)?) $result $body)] $($rest)*)
        }}
    };
}

/// Completes the chosen operation.
#[doc(hidden)]
#[macro_export]
macro_rules! __select_run {
    (($chosen:expr) $(($index:ident ($operation:ident $channel:ident $(, $value:expr)?) ($result:pat) ($body:expr)))*) => {{
        let chosen = $chosen;
        $(if chosen.index() == $index {
            let $result = chosen.$operation($channel $(, $value)?);
            $body
        } else)* {
            unreachable!("one of the operations was chosen")
        }
    }};
}
