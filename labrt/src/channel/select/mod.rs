//! Waits for the first of several channel operations to become ready.
//!
//! This file has the API. [`simulated`] selects among simulated channels, and [`real`] among those of the real engine.

mod arm;
mod macros;
mod operation;
mod real;
mod simulated;

use std::fmt;
use std::time::Duration;

use super::os_threads;
use super::{
    ReadyTimeoutError, Receiver, SelectTimeoutError, Sender, TryReadyError, TrySelectError,
};
use crate::mode::is_real_time;
use crate::time::Instant;
use crate::{debugger, dying, stall, task};
use arm::Arm;

pub use operation::SelectedOperation;

/// Selects from a list of channel operations that is built at run time. For a fixed list, use
/// [`select!`](crate::select!).
///
/// The `select` methods commit to an operation, which the caller must complete. The `ready` methods only report one.
///
/// ```
/// use labrt::channel::{Select, unbounded};
///
/// let (senders, receivers): (Vec<_>, Vec<_>) = (0..3).map(|_| unbounded()).unzip();
/// senders[1].send("hello").unwrap();
///
/// let mut select = Select::new();
/// for receiver in &receivers {
///     select.recv(receiver);
/// }
/// assert_eq!(select.ready(), 1);
///
/// let operation = select.select();
/// let receiver = &receivers[operation.index()];
/// assert_eq!(operation.recv(receiver), Ok("hello"));
/// ```
#[derive(Clone, Default)]
pub struct Select<'a> {
    arms: Vec<Arm<'a>>,
    /// `true` if the first ready operation is selected, instead of a random one.
    is_biased: bool,
}

impl<'a> Select<'a> {
    /// Creates an empty list of operations. If several are ready, the scheduler picks one.
    pub fn new() -> Self {
        Select { arms: Vec::with_capacity(4), is_biased: false }
    }

    /// Creates an empty list of operations. If several are ready, the one that was added first is selected.
    pub fn new_biased() -> Self {
        Select { is_biased: true, ..Select::new() }
    }

    /// Adds a receive operation, and returns its index.
    pub fn recv<T>(&mut self, receiver: &'a Receiver<T>) -> usize {
        self.add(Arm::recv(receiver))
    }

    /// Adds a send operation, and returns its index.
    pub fn send<T>(&mut self, sender: &'a Sender<T>) -> usize {
        self.add(Arm::send(sender))
    }

    #[inline]
    fn add(&mut self, arm: Arm<'a>) -> usize {
        self.arms.push(arm);
        self.arms.len() - 1
    }

    /// Removes an operation, such as one whose channel is disconnected. The others keep their indexes.
    ///
    /// # Panics
    ///
    /// Panics if there is no operation with this index.
    #[track_caller]
    pub fn remove(&mut self, index: usize) {
        match self.arms.get_mut(index) {
            None | Some(Arm::Removed) => panic!("no operation with index {index}"),
            Some(arm) => *arm = Arm::Removed,
        }
    }

    /// Blocks until an operation is ready, and selects it.
    ///
    /// Complete the operation immediately, with [`SelectedOperation::recv`] or [`SelectedOperation::send`].
    ///
    /// # Panics
    ///
    /// Panics if there are no operations.
    #[track_caller]
    pub fn select(&mut self) -> SelectedOperation<'a> {
        self.assert_has_operations();
        self.select_until(None).expect("a wait without a deadline does not time out")
    }

    /// Selects an operation that is ready, without blocking.
    ///
    /// # Errors
    ///
    /// Returns [`TrySelectError`] if none is ready.
    #[track_caller]
    pub fn try_select(&mut self) -> Result<SelectedOperation<'a>, TrySelectError> {
        task::preemption_point();
        let chosen = if self.is_real() { self.try_select_real() } else { self.try_choose() };
        let Some(chosen) = chosen else { return stall::after(Err(TrySelectError)) };
        Ok(chosen)
    }

    /// Like [`select`](Self::select), but blocks for at most `timeout`.
    ///
    /// # Errors
    ///
    /// Returns [`SelectTimeoutError`] if no operation was ready in time.
    #[track_caller]
    pub fn select_timeout(
        &mut self,
        timeout: Duration,
    ) -> Result<SelectedOperation<'a>, SelectTimeoutError> {
        self.select_deadline(Instant::now() + timeout)
    }

    /// Like [`select`](Self::select), but blocks until `deadline` at the latest.
    ///
    /// # Errors
    ///
    /// Returns [`SelectTimeoutError`] if no operation was ready in time.
    #[track_caller]
    pub fn select_deadline(
        &mut self,
        deadline: Instant,
    ) -> Result<SelectedOperation<'a>, SelectTimeoutError> {
        self.select_until(Some(deadline)).ok_or(SelectTimeoutError)
    }

    #[track_caller]
    fn select_until(&self, deadline: Option<Instant>) -> Option<SelectedOperation<'a>> {
        task::preemption_point();
        let chosen =
            if self.is_real() { self.select_real(deadline) } else { self.choose(deadline) };
        debugger::point();
        if chosen.is_none() {
            stall::after(());
            dying::stop();
        }
        chosen
    }

    /// Blocks until an operation is ready, and returns its index.
    ///
    /// Another task may use the channel before the caller does. So perform the operation with [`Receiver::try_recv`] or
    /// [`Sender::try_send`], and wait again if that fails.
    ///
    /// # Panics
    ///
    /// Panics if there are no operations.
    #[track_caller]
    pub fn ready(&mut self) -> usize {
        self.assert_has_operations();
        self.ready_until(None).expect("a wait without a deadline does not time out")
    }

    /// Returns the index of an operation that is ready, without blocking.
    ///
    /// # Errors
    ///
    /// Returns [`TryReadyError`] if none is ready.
    #[track_caller]
    pub fn try_ready(&mut self) -> Result<usize, TryReadyError> {
        task::preemption_point();
        let index = if self.is_real() { self.try_ready_real() } else { self.pick() };
        stall::after(index.ok_or(TryReadyError))
    }

    /// Like [`ready`](Self::ready), but blocks for at most `timeout`.
    ///
    /// # Errors
    ///
    /// Returns [`ReadyTimeoutError`] if no operation was ready in time.
    #[track_caller]
    pub fn ready_timeout(&mut self, timeout: Duration) -> Result<usize, ReadyTimeoutError> {
        self.ready_deadline(Instant::now() + timeout)
    }

    /// Like [`ready`](Self::ready), but blocks until `deadline` at the latest.
    ///
    /// # Errors
    ///
    /// Returns [`ReadyTimeoutError`] if no operation was ready in time.
    #[track_caller]
    pub fn ready_deadline(&mut self, deadline: Instant) -> Result<usize, ReadyTimeoutError> {
        self.ready_until(Some(deadline)).ok_or(ReadyTimeoutError)
    }

    #[track_caller]
    fn ready_until(&self, deadline: Option<Instant>) -> Option<usize> {
        task::preemption_point();
        let index = if self.is_real() { self.ready_real(deadline) } else { self.watch(deadline) };
        debugger::point();
        if stall::after(index).is_none() {
            dying::stop();
        }
        index
    }

    #[track_caller]
    fn assert_has_operations(&self) {
        let has_operations = self.arms.iter().any(|arm| !matches!(arm, Arm::Removed));
        assert!(has_operations, "no operations have been added to `Select`");
    }

    /// Returns `true` if `crossbeam` can do the waiting: the caller runs in real time, and no channel is simulated.
    #[inline]
    #[track_caller]
    fn is_real(&self) -> bool {
        if !is_real_time() {
            return false;
        }
        let is_simulated = |arm: &Arm<'_>| matches!(arm, Arm::Queue(..) | Arm::Rendezvous(..));
        let is_real = |arm: &Arm<'_>| matches!(arm, Arm::RealSend(_) | Arm::RealRecv(_));
        let has_simulated = self.arms.iter().any(is_simulated);
        assert!(
            !(has_simulated && self.arms.iter().any(is_real)),
            "cannot select among channels that were created on the real engine and channels that were not"
        );
        !has_simulated
    }

    /// Picks one of the timers and simulated channels that are ready.
    #[inline]
    fn pick(&self) -> Option<usize> {
        let mut first = None;
        for (index, arm) in self.arms.iter().enumerate() {
            if arm.is_ready() {
                match first {
                    None if self.is_biased => return Some(index),
                    None => first = Some(index),
                    Some(first) => return Some(self.pick_at_random(first, index)),
                }
            }
        }
        first
    }

    /// Picks one of the first two ready operations, or a later one that is ready.
    #[inline(never)]
    fn pick_at_random(&self, first: usize, second: usize) -> usize {
        let later = (second + 1..self.arms.len()).filter(|&index| self.arms[index].is_ready());
        let ready: Vec<usize> = [first, second].into_iter().chain(later).collect();
        ready[os_threads::choose(ready.len())]
    }

    /// Returns the time at which a wait must end: at `deadline`, or when one of the timers fires.
    fn next_due(&self, deadline: Option<Instant>) -> Option<Instant> {
        self.arms.iter().filter_map(|arm| arm.due()).chain(deadline).min()
    }
}

fn has_passed(deadline: Option<Instant>) -> bool {
    deadline.is_some_and(|deadline| deadline <= Instant::now())
}

impl fmt::Debug for Select<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad("Select { .. }")
    }
}
