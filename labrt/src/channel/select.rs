//! Waits for the first of several channel operations to become ready.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use rand::RngExt as _;

use super::queue::Reservation;
use super::real::RealEnd;
use super::receiver::Source;
use super::rendezvous::Rendezvous;
use super::sender::{Target, unless_dying};
use super::timer::{Alarm, Ticks};
use super::waiter::{Claim, Side};
use super::{
    Receiver, RecvError, SelectTimeoutError, SendError, Sender, TryRecvError, TrySelectError,
    TrySendError,
};
use crate::debugger;
use crate::dying;
use crate::kernel::{self, Key};
use crate::mode::{Mode, act, mode};
use crate::real;
use crate::stall;
use crate::task::{self, Woken, park};
use crate::time::Instant;

/// Selects from a list of channel operations that is built at run time. For a fixed list, use
/// [`select!`](super::select!).
#[derive(Default)]
pub struct Select<'a> {
    arms: Vec<&'a dyn Arm>,
    /// Channels that interrupt the wait by disconnecting when this task is killed. Used only on the real engine.
    kills: Vec<crossbeam_channel::Receiver<real::Never>>,
    /// The alarm that wakes this task if a timer that it is waiting for is reset. Used only on the real engine.
    alarm: Option<Arc<Alarm>>,
    /// `true` if the first ready operation is selected, instead of a random one.
    is_biased: bool,
}

impl Select<'_> {
    /// Creates an empty list of operations. If several are ready, the one that was added first is selected.
    pub fn new_biased() -> Self {
        Select { is_biased: true, ..Select::new() }
    }
}

/// One operation of a [`Select`].
pub(super) trait Arm {
    /// Returns `true` if the operation would not block. Operations on a disconnected channel never block.
    fn is_ready(&self) -> bool;
    /// Returns the key to park on in a simulation. The key is notified when the operation may have become ready.
    fn wait_key(&self) -> Option<Key>;
    /// Returns the underlying channel end, if the channel belongs to the real engine.
    fn real(&self) -> Option<RealEnd<'_>>;
    /// Returns the timer, if this operation receives from one.
    fn ticks(&self) -> Option<&Ticks>;
    /// Returns the time at which this operation's timer next fires, or `None` if there is no running timer.
    fn due(&self) -> Option<Instant> {
        self.ticks()?.due()
    }
    /// Returns the channel and this operation's side of it. Returns `None` unless the channel is simulated and has
    /// capacity 0.
    fn meeting(&self) -> Option<(&Rendezvous, Side)>;
    /// Reserves room for the message, once a send has been selected. Does nothing unless the channel is a simulated
    /// bounded queue.
    fn reserve(&self) -> Option<Reservation<'_>> {
        None
    }
}

impl<T> Arm for Receiver<T> {
    fn is_ready(&self) -> bool {
        match &self.source {
            Source::Queue(queue) => queue.can_take(),
            Source::Rendezvous(channel) => channel.end.is_ready(Side::Receiving),
            Source::Timer(..) => self.due().is_some_and(|due| due <= Instant::now()),
            // Real channels are never reported as ready here, because `crossbeam` selects among them.
            Source::Real(_) | Source::Never => false,
        }
    }

    fn wait_key(&self) -> Option<Key> {
        match &self.source {
            Source::Queue(queue) => Some(queue.receive_key()),
            Source::Timer(ticks, _) => ticks.wait_key(),
            Source::Rendezvous(_) | Source::Real(_) | Source::Never => None,
        }
    }

    fn real(&self) -> Option<RealEnd<'_>> {
        let Source::Real(receive) = &self.source else { return None };
        Some(RealEnd::Receiving(&receive.end))
    }

    fn ticks(&self) -> Option<&Ticks> {
        match &self.source {
            Source::Timer(ticks, _) => Some(ticks),
            Source::Queue(_) | Source::Rendezvous(_) | Source::Real(_) | Source::Never => None,
        }
    }

    fn meeting(&self) -> Option<(&Rendezvous, Side)> {
        match &self.source {
            Source::Rendezvous(channel) => Some((&channel.end, Side::Receiving)),
            _ => None,
        }
    }
}

impl<T> Arm for Sender<T> {
    fn is_ready(&self) -> bool {
        match &self.target {
            Target::Queue(queue) => queue.can_put(),
            Target::Rendezvous(channel) => channel.end.is_ready(Side::Sending),
            Target::Real(_) => false, // `crossbeam` selects among the real channels
        }
    }

    fn wait_key(&self) -> Option<Key> {
        match &self.target {
            Target::Queue(queue) => Some(queue.send_key()),
            Target::Rendezvous(_) | Target::Real(_) => None,
        }
    }

    fn real(&self) -> Option<RealEnd<'_>> {
        let Target::Real(send) = &self.target else { return None };
        Some(RealEnd::Sending(&send.end))
    }

    fn ticks(&self) -> Option<&Ticks> {
        None
    }

    fn meeting(&self) -> Option<(&Rendezvous, Side)> {
        match &self.target {
            Target::Rendezvous(channel) => Some((&channel.end, Side::Sending)),
            _ => None,
        }
    }

    fn reserve(&self) -> Option<Reservation<'_>> {
        let Target::Queue(queue) = &self.target else { return None };
        queue.reserve()
    }
}

impl<'a> Select<'a> {
    /// Creates an empty list of operations.
    pub fn new() -> Self {
        Select { arms: Vec::with_capacity(4), ..Select::default() }
    }

    /// Adds a receive operation, and returns its index.
    pub fn recv<T>(&mut self, receiver: &'a Receiver<T>) -> usize {
        self.arms.push(receiver);
        self.arms.len() - 1
    }

    /// Adds a send operation, and returns its index.
    pub fn send<T>(&mut self, sender: &'a Sender<T>) -> usize {
        self.arms.push(sender);
        self.arms.len() - 1
    }

    /// Blocks until an operation is ready, and selects it. If several are ready, the scheduler picks one.
    ///
    /// Complete the operation immediately, with [`SelectedOperation::recv`] or [`SelectedOperation::send`].
    ///
    /// # Panics
    ///
    /// Panics if no operations have been added.
    #[track_caller]
    pub fn select(&mut self) -> SelectedOperation<'_> {
        assert!(!self.arms.is_empty(), "no operations have been added to `Select`");
        self.select_until(None).expect("a wait without a deadline does not time out")
    }

    /// Selects an operation that is ready, without blocking.
    ///
    /// # Errors
    ///
    /// Returns [`TrySelectError`] if none is ready.
    #[track_caller]
    pub fn try_select(&mut self) -> Result<SelectedOperation<'_>, TrySelectError> {
        task::preemption_point();
        if mode() == Mode::Real {
            return self
                .take_real_tick()
                .or_else(|| self.poll_real(usize::MAX))
                .ok_or(TrySelectError);
        }
        let Some(chosen) = self.ready() else { return stall::after(Err(TrySelectError)) };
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
    ) -> Result<SelectedOperation<'_>, SelectTimeoutError> {
        self.select_until(Some(Instant::now() + timeout)).ok_or(SelectTimeoutError)
    }

    #[track_caller]
    fn select_until(&mut self, deadline: Option<Instant>) -> Option<SelectedOperation<'_>> {
        task::preemption_point();
        let chosen = self.choose(deadline);
        debugger::point();
        if chosen.is_none() {
            stall::after(());
            dying::stop();
        }
        chosen
    }

    #[track_caller]
    fn choose(&mut self, deadline: Option<Instant>) -> Option<SelectedOperation<'_>> {
        if mode() == Mode::Real {
            return self.select_real(deadline);
        }
        let mut late = false;
        loop {
            if let Some(chosen) = self.ready() {
                return Some(chosen);
            }
            if late {
                return None;
            }
            let mut keys = Vec::with_capacity(self.arms.len());
            keys.extend(self.arms.iter().filter_map(|arm| arm.wait_key()));
            let waiting = Waiting::new(&self.arms, &mut keys);
            let due = self.arms.iter().filter_map(|arm| arm.due()).chain(deadline).min();
            let woken = park("one of several channel operations", &keys, due);
            if let Some((index, claim)) = waiting.claimed() {
                return Some(self.chosen(index, Some(claim)));
            }
            match woken {
                Woken::Notified => {}
                Woken::TimedOut => late = deadline.is_some_and(|limit| limit <= Instant::now()),
                Woken::Refused => return None,
            }
        }
    }

    /// Selects on the real engine: `crossbeam` selects among the channels, and this function checks the timers.
    pub(super) fn select_real(
        &mut self,
        deadline: Option<Instant>,
    ) -> Option<SelectedOperation<'_>> {
        self.kills = real::kills();
        self.alarm = None;
        for ticks in self.arms.iter().filter_map(|arm| arm.ticks()) {
            ticks.watch(self.alarm.get_or_insert_with(Alarm::new));
        }
        loop {
            if let Some(chosen) = self.take_real_tick() {
                return Some(chosen);
            }
            let due = self.arms.iter().filter_map(|arm| arm.due()).chain(deadline).min();
            let mut added = Vec::new();
            let chosen = real::select(&self.kills, due, |select| {
                added = self.add_real(select, usize::MAX);
                if let Some(alarm) = &self.alarm {
                    select.recv(&alarm.rung);
                }
            });
            if let Some(chosen) = chosen {
                if let Some(&index) = added.get(chosen.index()) {
                    return Some(SelectedOperation::real(index, chosen));
                }
                let alarm = self.alarm.as_ref().expect("the only other operation");
                let _rung = chosen.recv(&alarm.rung);
                continue;
            }
            if dying::is_dying() || deadline.is_some_and(|limit| limit <= Instant::now()) {
                return self.take_real_tick();
            }
        }
    }

    /// Selects a ready operation on a real channel from among the first `count` operations, without blocking.
    ///
    /// A blocking select with an expired deadline is not equivalent. It briefly registers as a waiter, so it could pair
    /// up with another non-blocking operation on a channel of capacity 0.
    fn poll_real(&self, count: usize) -> Option<SelectedOperation<'_>> {
        real::checkpoint();
        let mut select = crossbeam_channel::Select::new();
        let added = self.add_real(&mut select, count);
        let chosen = select.try_select().ok()?;
        Some(SelectedOperation::real(added[chosen.index()], chosen))
    }

    /// Fills `select` with those of the first `count` operations that are on real channels. Returns their indexes.
    fn add_real<'s>(
        &'s self,
        select: &mut crossbeam_channel::Select<'s>,
        count: usize,
    ) -> Vec<usize> {
        if self.is_biased {
            *select = crossbeam_channel::Select::new_biased();
        }
        let mut added = Vec::new();
        for (index, arm) in self.arms.iter().enumerate().take(count) {
            match arm.real() {
                Some(RealEnd::Sending(end)) => select.send(end),
                Some(RealEnd::Receiving(end)) => select.recv(end),
                None => continue,
            };
            added.push(index);
        }
        added
    }

    /// Selects a timer that is due, on the real engine. The tick is taken immediately, not when the operation
    /// completes. Otherwise another thread could reset the timer in between, and this task would block on the timer.
    ///
    /// If a channel is also ready, this method selects the channel half of the time. A timer that is always due
    /// therefore cannot starve the channels.
    fn take_real_tick(&self) -> Option<SelectedOperation<'_>> {
        loop {
            let mut chosen = self.ready()?;
            let rivals = if self.is_biased { chosen.index } else { usize::MAX };
            if (self.is_biased || real::with_node_rng(|rng| rng.random_bool(0.5)))
                && let Some(channel) = self.poll_real(rivals)
            {
                return Some(channel);
            }
            let ticks =
                self.arms[chosen.index].ticks().expect("`crossbeam` selects among all others");
            chosen.tick = ticks.try_take();
            if chosen.tick.is_some() {
                return Some(chosen);
            }
        }
    }

    fn ready(&self) -> Option<SelectedOperation<'_>> {
        let mut ready = (0..self.arms.len()).filter(|&i| self.arms[i].is_ready());
        let mut index = ready.next()?;
        if !self.is_biased
            && let Some(second) = ready.next()
        {
            let all: Vec<usize> = [index, second].into_iter().chain(ready).collect();
            let by_node = || real::with_node_rng(|rng| rng.random_range(0..all.len()));
            index = all[act(by_node, |kernel| kernel.choose(all.len()))];
        }
        let claim = self.arms[index].meeting().and_then(|(channel, side)| {
            Some(Claim::new()).filter(|claim| channel.begin(side, claim))
        });
        Some(self.chosen(index, claim))
    }

    /// Selects the operation at `index`.
    ///
    /// Other operations may be ready too, and this task may have consumed a wake-up for one of them. Other tasks on
    /// that operation's channel would then keep waiting. So this method wakes one waiting task for each ready operation
    /// that it does not select.
    fn chosen(&self, index: usize, claim: Option<Arc<Claim>>) -> SelectedOperation<'_> {
        for (other, arm) in self.arms.iter().enumerate() {
            if other != index
                && arm.ticks().is_none() // tasks that wait for a timer wake up by themselves
                && let Some(key) = arm.wait_key()
                && arm.is_ready()
            {
                kernel::wake_one(key);
            }
        }
        let meeting = claim.zip(self.arms[index].meeting());
        let begun = meeting.map(|(claim, (channel, side))| Begun { channel, side, claim });
        SelectedOperation { index, real: None, begun, room: self.arms[index].reserve(), tick: None }
    }
}

/// A guard that keeps a `select!` registered with its channels of capacity 0.
struct Waiting<'s, 'a> {
    arms: &'s [&'a dyn Arm],
    claim: Option<Arc<Claim>>,
}

impl<'s, 'a> Waiting<'s, 'a> {
    /// Registers the arms with their channels, if those channels have capacity 0. A task at the other end of a channel
    /// can then claim the arm as its partner.
    ///
    /// All registered arms share one `Claim`. The claim's key is added to `keys`, so that this task wakes up when an
    /// arm is claimed.
    fn new(arms: &'s [&'a dyn Arm], keys: &mut Vec<Key>) -> Self {
        let mut claim = None;
        for (index, arm) in arms.iter().enumerate() {
            if let Some((channel, side)) = arm.meeting() {
                channel.register(side, claim.get_or_insert_with(Claim::new), index);
            }
        }
        keys.extend(claim.as_deref().map(Claim::key));
        Waiting { arms, claim }
    }

    /// Returns the operation that another task claimed during the wait, if any. That task is at the other end of the
    /// channel, and the caller must complete the operation.
    fn claimed(mut self) -> Option<(usize, Arc<Claim>)> {
        let index = self.claim.as_ref()?.claimed()?;
        let claim = self.claim.take()?;
        unregister(self.arms, &claim, Some(index));
        Some((index, claim))
    }
}

impl Drop for Waiting<'_, '_> {
    fn drop(&mut self) {
        if let Some(claim) = &self.claim {
            unregister(self.arms, claim, None);
        }
    }
}

fn unregister(arms: &[&dyn Arm], claim: &Arc<Claim>, arm: Option<usize>) {
    for (channel, side) in arms.iter().filter_map(|arm| arm.meeting()) {
        channel.unregister(side, claim, arm);
    }
}

impl fmt::Debug for Select<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Select({} operations)", self.arms.len())
    }
}

/// A selected operation, which must be completed.
#[derive(Debug)]
#[must_use = "the operation must be completed"]
pub struct SelectedOperation<'s> {
    index: usize,
    /// The operation that `crossbeam` selected, if the channel belongs to the real engine.
    real: Option<crossbeam_channel::SelectedOperation<'s>>,
    /// The rendezvous in progress, if the operation is on a simulated channel of capacity 0.
    begun: Option<Begun<'s>>,
    /// The slot reserved for the message, if the operation sends to a simulated bounded queue.
    room: Option<Reservation<'s>>,
    /// The timer's tick, if the operation receives from a timer on the real engine. The tick is taken from the timer as
    /// soon as the operation is selected.
    tick: Option<Instant>,
}

/// An operation on a channel of capacity 0 that has found its partner, but has not passed the message yet.
struct Begun<'s> {
    channel: &'s Rendezvous,
    side: Side,
    claim: Arc<Claim>,
}

impl Drop for Begun<'_> {
    fn drop(&mut self) {
        self.channel.abandon(self.side, &self.claim);
    }
}

impl fmt::Debug for Begun<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Begun { .. }")
    }
}

impl<'s> SelectedOperation<'s> {
    fn real(index: usize, chosen: crossbeam_channel::SelectedOperation<'s>) -> Self {
        SelectedOperation { index, real: Some(chosen), begun: None, room: None, tick: None }
    }

    /// Returns the index that [`Select::recv`] or [`Select::send`] assigned to this operation.
    pub fn index(&self) -> usize {
        self.index
    }

    /// Completes the receive operation. `receiver` must be the one that was passed to [`Select::recv`].
    ///
    /// # Errors
    ///
    /// Returns [`RecvError`] if the channel is disconnected.
    #[track_caller]
    pub fn recv<T>(self, receiver: &Receiver<T>) -> Result<T, RecvError> {
        stall::after_nonblocking(self.take(receiver)).inspect_err(|_| dying::stop())
    }

    #[track_caller]
    fn take<T>(self, receiver: &Receiver<T>) -> Result<T, RecvError> {
        if let (Some(chosen), Source::Real(receive)) = (self.real, &receiver.source) {
            return Ok(receive.open(chosen.recv(&receive.end)?));
        }
        if let (Some(tick), Source::Timer(_, convert)) = (self.tick, &receiver.source) {
            return Ok(convert(tick));
        }
        if let (Some(begun), Source::Rendezvous(channel)) = (&self.begun, &receiver.source) {
            // If the chosen sender is killed before it supplies the message, fall back to an ordinary blocking receive.
            let parcel = channel.end.complete_recv(&begun.claim);
            return parcel.map_or_else(|| receiver.recv(), |parcel| Ok(channel.open(parcel)));
        }
        match receiver.try_take() {
            // Another task took the message after this operation was selected, because the caller did not complete the
            // operation immediately. Wait for the next message.
            Err(TryRecvError::Empty) => receiver.recv(),
            taken => taken.map_err(|_| RecvError),
        }
    }

    /// Completes the send operation. `sender` must be the one that was passed to [`Select::send`].
    ///
    /// # Errors
    ///
    /// Returns a [`SendError`] containing the message if the channel is disconnected.
    #[track_caller]
    pub fn send<T>(self, sender: &Sender<T>, message: T) -> Result<(), SendError<T>> {
        unless_dying(stall::after_nonblocking(self.put(sender, message)))
    }

    #[track_caller]
    fn put<T>(self, sender: &Sender<T>, message: T) -> Result<(), SendError<T>> {
        if let (Some(chosen), Target::Real(send)) = (self.real, &sender.target) {
            let sent =
                send.send_with(message, |end, message| chosen.send(end, message).map_err(|e| e.0));
            return sent.map_err(SendError);
        }
        if let (Some(begun), Target::Rendezvous(channel)) = (&self.begun, &sender.target) {
            // If the chosen receiver has been killed in the meantime, fall back to an ordinary blocking send.
            let sent =
                channel.send_with(message, |end, message| end.complete_send(&begun.claim, message));
            return sent.or_else(|back| sender.send(back));
        }
        if let Some(room) = self.room {
            room.redeem();
        }
        match sender.try_put(message) {
            Err(TrySendError::Full(message)) => sender.send(message),
            put => put.map_err(|e| SendError(e.into_inner())),
        }
    }
}
