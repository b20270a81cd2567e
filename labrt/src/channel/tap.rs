//! Lets the harness observe each message that is received from a channel in lab code.

#![expect(unsafe_code, reason = "`Any` cannot identify a message type that may borrow")]

use std::any::{Any, TypeId, type_name};
use std::marker::PhantomData;
use std::sync::Arc;

use crate::blame;
use crate::kernel;
use crate::mode::{Mode, mode};
use crate::observe;

/// A callback that is called with each message received from a channel.
pub(super) struct Tap<T> {
    hear: Hear,
    _message: PhantomData<fn(&T)>,
}

/// A callback whose argument must point to a message of the type that it was installed for.
type Hear = Arc<dyn Fn(*const ()) + Send + Sync>;

/// A tap as the run stores it.
#[derive(Clone)]
struct Installed {
    message: TypeId,
    hear: Hear,
}

impl Installed {
    #[track_caller]
    fn new<T: 'static>(hear: impl Fn(&T) + Send + Sync + 'static) -> Self {
        // A tap for `&'static str` would also get every `&'a str`, and could keep it for too long.
        let name = type_name::<T>();
        let has_lifetime = ["&", "'", "dyn "].iter().any(|sign| name.contains(sign));
        assert!(!has_lifetime, "cannot tap `{name}`, because the type has a lifetime");
        // SAFETY: only `Tap::hear` calls this, with a reference to a type that equals `T` except for lifetimes. `T` has
        // no lifetimes, so that type is `T`.
        let hear = Arc::new(move |message: *const ()| hear(unsafe { &*message.cast::<T>() }));
        Installed { message: TypeId::of::<T>(), hear }
    }
}

impl<T> Tap<T> {
    /// Returns the tap that a new channel should use, if one is installed.
    pub(super) fn find() -> Option<Self> {
        let hear = find(type_id_without_lifetimes(&PhantomData::<T>))?;
        Some(Tap { hear, _message: PhantomData })
    }

    pub(super) fn hear(&self, message: &T) {
        (self.hear)((&raw const *message).cast());
    }
}

impl<T> Clone for Tap<T> {
    fn clone(&self) -> Self {
        Tap { hear: Arc::clone(&self.hear), _message: PhantomData }
    }
}

fn find(message: TypeId) -> Option<Hear> {
    let matching = |tap: &Installed| (tap.message == message).then(|| Arc::clone(&tap.hear));
    if mode() == Mode::Real {
        return matching(&crate::real::tap()?);
    }
    let matching = |tap: &Box<dyn Any + Send>| matching(tap.downcast_ref()?);
    kernel::try_with(|kernel| kernel.taps.iter().rev().find_map(matching)).flatten()
}

/// Names a type that need not be `'static`.
trait Marker {
    fn id(&self) -> TypeId
    where
        Self: 'static;
}

impl<T> Marker for PhantomData<T> {
    fn id(&self) -> TypeId
    where
        Self: 'static,
    {
        TypeId::of::<T>()
    }
}

/// Returns the ID that the marked type would have if all its lifetimes were `'static`.
fn type_id_without_lifetimes(marker: &dyn Marker) -> TypeId {
    // SAFETY: the marker has no data that could dangle, and lifetimes do not affect the code of `id`.
    unsafe { std::mem::transmute::<&dyn Marker, &(dyn Marker + 'static)>(marker) }.id()
}

/// Calls `hear` with each message of type `T` that is received from a channel.
///
/// `hear` runs in the receiving task, before that task gets the message. `hear` may even kill the task's node.
///
/// Only channels that are created after this call are tapped. A second tap for the same type replaces the first. On the
/// real engine, this function does nothing.
///
/// # Panics
///
/// Panics if `T` is written with a lifetime or a trait object, as `&'static str` and `Box<dyn Any>` are.
#[track_caller]
pub fn tap<T: 'static>(hear: impl Fn(&T) + Send + Sync + 'static) {
    crate::harness_only!("sim::tap");
    observe::abort_if_observing();
    if mode() == Mode::Real {
        return;
    }
    let tap = Installed::new(move |message| blame::on_the_harness(|| hear(message)));
    kernel::with(|kernel| kernel.taps.push(Box::new(tap)));
}

/// Like [`tap`], but for the real engine. `hear` is called whenever a message of type `T` is received. It replaces any
/// callback that was installed earlier.
///
/// # Panics
///
/// Panics outside the real engine, and for the same types as [`tap`].
#[track_caller]
pub fn tap_real<T: 'static>(hear: impl Fn(&T) + Send + Sync + 'static) {
    crate::harness_only!("sim::tap_real");
    crate::real::set_tap(Box::new(Installed::new(hear)));
}
