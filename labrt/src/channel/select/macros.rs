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
/// One arm can be `default => code`, which runs if no operation is ready. With a timeout, as in
/// `default(timeout) => code`, it runs if none becomes ready in time.
#[macro_export]
macro_rules! select {
    ($($arms:tt)*) => {
        $crate::__select_parse!(($crate::channel::Select::new()) [] () $($arms)*)
    };
}

/// Like [`select!`](crate::select!), but if several operations are ready, it picks the first.
#[macro_export]
macro_rules! select_biased {
    ($($arms:tt)*) => {
        $crate::__select_parse!(($crate::channel::Select::new_biased()) [] () $($arms)*)
    };
}

/// Splits off one arm at a time. The first three arguments are the empty `Select`, the operations so far, and the
/// `default` arm.
#[doc(hidden)]
#[macro_export]
macro_rules! __select_parse {
    ($new:tt $arms:tt $default:tt $(,)*) => {
        $crate::__select_bind!($new $default $arms)
    };
    ($new:tt $arms:tt $default:tt , $($rest:tt)*) => {
        $crate::__select_parse!($new $arms $default $($rest)*)
    };
    ($new:tt $arms:tt $default:tt default => $($rest:tt)*) => {
        $crate::__select_parse!($new $arms $default default() => $($rest)*)
    };
    // Matching this as an expression would make rustc warn of unnecessary braces.
    ($new:tt $arms:tt $default:tt $kind:ident $of:tt $(-> $result:pat)? => { $($body:tt)* } $(, $($rest:tt)*)?) => {
        $crate::__select_arm!($new $arms $default ($kind $of $($result)?) ({ $($body)* }) $($($rest)*)?)
    };
    ($new:tt $arms:tt $default:tt $kind:ident $of:tt $(-> $result:pat)? => $body:expr $(, $($rest:tt)*)?) => {
        $crate::__select_arm!($new $arms $default ($kind $of $($result)?) ($body) $($($rest)*)?)
    };
    // The comma after a block is optional, as in a `match`.
    ($new:tt $arms:tt $default:tt $kind:ident $of:tt $(-> $result:pat)? => $body:block $($rest:tt)*) => {
        $crate::__select_arm!($new $arms $default ($kind $of $($result)?) ($body) $($rest)*)
    };
}

/// Adds an arm to those that `__select_parse!` has found.
#[doc(hidden)]
#[macro_export]
macro_rules! __select_arm {
    ($new:tt [$($arms:tt)*] $default:tt (recv($from:expr $(,)?) $result:pat) $body:tt $($rest:tt)*) => {
        $crate::__select_parse!($new [$($arms)* (Receiver ($from) index end recv () ($result) $body)] $default $($rest)*)
    };
    ($new:tt [$($arms:tt)*] $default:tt (send($to:expr, $value:expr $(,)?) $result:pat) $body:tt $($rest:tt)*) => {
        $crate::__select_parse!($new [$($arms)* (Sender ($to) index end send ($value) ($result) $body)] $default $($rest)*)
    };
    ($new:tt $arms:tt () (default($($timeout:expr $(,)?)?)) $body:tt $($rest:tt)*) => {
        $crate::__select_parse!($new $arms ($body $($timeout)?) $($rest)*)
    };
    ($($other:tt)*) => {
        compile_error!(
            "expected `recv(receiver) -> result => ..`, `send(sender, message) -> result => ..`, and at most one \
             `default => ..` or `default(timeout) => ..`"
        )
    };
}

/// Evaluates each operation's channel, and clones it. A timeout or a message can then borrow the channel's owner mutably.
#[doc(hidden)]
#[macro_export]
macro_rules! __select_bind {
    ($new:tt $default:tt [$(($side:ident ($channel:expr) $index:ident $end:ident $($arm:tt)*))*]) => {
        match ($(&$channel,)*) { ($($end,)*) => {
            $(let $end = $crate::channel::$side::clone($end);)*
            $crate::__select_run!($new ($($end,)*) $default $(($index $end $($arm)*))*)
        }}
    };
}

/// Waits for an operation, completes it, and runs its arm once the clones are gone.
#[doc(hidden)]
#[macro_export]
macro_rules! __select_run {
    (@wait $select:ident ()) => { ::core::option::Option::Some($select.select()) };
    (@wait $select:ident ($body:tt)) => { $select.try_select().ok() };
    (@wait $select:ident ($body:tt $timeout:expr)) => { $select.select_timeout($timeout).ok() };
    (@default ()) => { ::core::unreachable!("one of the operations was chosen") };
    (@default (($body:expr) $($timeout:expr)?)) => { $body };
    (($new:expr) $ends:tt $default:tt $(($index:ident $end:ident $kind:ident ($($value:expr)?) ($result:pat) ($body:expr)))*) => {{
        let mut select: $crate::channel::Select<'_> = $new;
        $(let $index = select.$kind(&$end);)*
        let chosen = $crate::__select_run!(@wait select $default);
        $(if chosen.as_ref().is_some_and(|chosen| chosen.index() == $index) {
            let result = chosen.expect("checked above").$kind(&$end $(, $value)?);
            $crate::sim::after_select();
            ::core::mem::drop(select);
            _ = { $ends };
            let $result = result;
            $body
        } else)* {
            ::core::mem::drop(chosen);
            ::core::mem::drop(select);
            _ = { $ends };
            $crate::__select_run!(@default $default)
        }
    }};
}
