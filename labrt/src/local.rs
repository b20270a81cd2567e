//! Run-local storage: like thread-local storage, but with one value of each type per run.

use std::any::Any;
use std::sync::Arc;

use crate::mode::{Mode, mode};
use crate::{kernel, real};

pub(crate) type Locals = Vec<Arc<dyn Any + Send + Sync>>;

/// Returns the run's value of type `T`, creating it on first use, or `None` outside a run.
///
/// `T::default` must not call labrt.
#[track_caller]
pub fn local<T: Any + Default + Send + Sync>() -> Option<Arc<T>> {
    crate::harness_only!("sim::local");
    of_labrt()
}

/// Like [`local`], for labrt's own use on behalf of lab code.
#[track_caller]
pub(crate) fn of_labrt<T: Any + Default + Send + Sync>() -> Option<Arc<T>> {
    let find_or_add = |locals: &mut Locals| {
        locals.iter().find_map(|local| Arc::clone(local).downcast().ok()).unwrap_or_else(|| {
            let new = Arc::<T>::default();
            locals.push(new.clone());
            new
        })
    };
    if mode() == Mode::Real {
        return Some(real::with_locals(find_or_add));
    }
    kernel::try_with(|kernel| find_or_add(&mut kernel.locals))
}
