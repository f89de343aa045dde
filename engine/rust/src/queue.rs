//! From the events of the library's queue to futures. The tag of a request points to its slot.

use std::ffi::c_int;
use std::ops::Deref;
use std::pin::Pin;
use std::ptr::{NonNull, null_mut, with_exposed_provenance};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Waker};

use crate::convert::{FOREVER, string};
use crate::library::{Owned, check, lib};
use crate::raw::{sluice_event, sluice_queue};
use crate::{Code, Error, Result};

/// The tag of the last request of a session.
pub const LAST_TAG: u64 = 0;

pub struct Event(NonNull<sluice_event>);

// SAFETY: An event does not change, and any thread may free it.
unsafe impl Send for Event {}
// SAFETY: As above.
unsafe impl Sync for Event {}

impl Event {
    /// # Safety
    /// `raw` must be null, or an event that nothing else owns.
    pub unsafe fn own(raw: *mut sluice_event) -> Option<Self> {
        NonNull::new(raw).map(Self)
    }

    /// The session counts a failure as seen only now, so that no later append overtakes it.
    pub fn checked(self) -> Result<Self> {
        if self.code == 0 {
            return Ok(self);
        }
        let mut receipt = Owned::null(lib().sluice_receipt_free);
        // SAFETY: The event is alive, and a receipt can be null.
        let message = unsafe {
            (lib().sluice_event_receipt)(self.0.as_ptr(), &mut receipt.raw);
            (lib().sluice_receipt_sign)(receipt.raw);
            string(self.message)
        };
        let (unknown, temporary) = (self.unknown != 0, self.temporary != 0);
        Err(Error { code: Code(self.code), message, unknown, temporary })
    }
}

impl Deref for Event {
    type Target = sluice_event;

    fn deref(&self) -> &sluice_event {
        // SAFETY: It lives until the drop.
        unsafe { self.0.as_ref() }
    }
}

impl Drop for Event {
    fn drop(&mut self) {
        // SAFETY: Nothing else owns it.
        unsafe { (lib().sluice_event_free)(self.0.as_ptr()) }
    }
}

#[derive(Default)]
struct Slot {
    event: Option<Event>,
    waker: Option<Waker>,
}

fn lock(slot: &Mutex<Slot>) -> MutexGuard<'_, Slot> {
    slot.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Hands out events until that of `LAST_TAG`. Each other request of `queue` is from [`request`].
pub fn dispatch(queue: Owned<sluice_queue>) {
    let (mut events, mut wakers, mut goes_on) = ([null_mut(); 1024], Vec::new(), true);
    while goes_on {
        // SAFETY: The array has room for so many.
        let count =
            unsafe { (lib().sluice_poll)(queue.raw, events.as_mut_ptr(), events.len(), FOREVER) };
        // SAFETY: The queue has given them away.
        for event in events[..count].iter().filter_map(|&raw| unsafe { Event::own(raw) }) {
            if event.tag == LAST_TAG {
                goes_on = false;
                continue;
            }
            // SAFETY: `request` has left this reference for its one event.
            let slot = unsafe { Arc::from_raw(with_exposed_provenance(event.tag as usize)) };
            let mut slot = lock(&slot);
            slot.event = Some(event);
            wakers.extend(slot.waker.take());
        }
        // Only now, so that a thread finds the whole batch when it wakes.
        wakers.drain(..).for_each(Waker::wake);
    }
}

/// A request that is under way. Await it, or call [`Wait::wait`](crate::Wait::wait).
///
/// Dropping it does not withdraw the request, which can still take effect.
#[must_use = "only its outcome tells if the request has succeeded"]
pub struct Pending<T>(State<T>);

enum State<T> {
    Open(Arc<Mutex<Slot>>, Box<dyn FnOnce(Event) -> T + Send + Sync>),
    Done(Result<T>),
    Taken,
}

impl<T> Pending<T> {
    pub(crate) fn done(outcome: Result<T>) -> Self {
        Self(State::Done(outcome))
    }

    /// A refusal by `begin` becomes the outcome.
    pub(crate) fn of(begin: impl FnOnce() -> Result<Self>) -> Self {
        begin().unwrap_or_else(|refusal| Self::done(Err(refusal)))
    }

    pub(crate) fn map<U>(self, then: impl FnOnce(T) -> U + Send + Sync + 'static) -> Pending<U>
    where
        T: 'static,
    {
        Pending(match self.0 {
            State::Open(slot, convert) => State::Open(slot, Box::new(|event| then(convert(event)))),
            State::Done(outcome) => State::Done(outcome.map(then)),
            State::Taken => State::Taken,
        })
    }
}

/// `call` makes a request with the tag that it gets. `convert` gets its event, unless it has failed.
pub fn request<T>(
    convert: impl FnOnce(Event) -> T + Send + Sync + 'static,
    call: impl FnOnce(u64) -> c_int,
) -> Result<Pending<T>> {
    let slot = Arc::new(Mutex::default());
    let tag = Arc::into_raw(slot.clone());
    if let Err(refusal) = check(call(tag.expose_provenance() as u64)) {
        // SAFETY: No event comes for a request that was not taken.
        drop(unsafe { Arc::from_raw(tag) });
        return Err(refusal);
    }
    Ok(Pending(State::Open(slot, Box::new(convert))))
}

/// `call!(convert, function(object, arguments...))` is `request` with the tag behind the object.
/// The object must be alive, and each pointer valid during the call: the library copies all.
macro_rules! call {
    ($convert:expr, $function:ident($object:expr $(, $argument:expr)*)) => {
        $crate::queue::request($convert, |tag| {
            // SAFETY: See above.
            unsafe { ($crate::library::lib().$function)($object, tag $(, $argument)*) }
        })
    };
}
pub(crate) use call;

impl<T> Unpin for Pending<T> {}

impl<T> Future for Pending<T> {
    type Output = Result<T>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<T>> {
        match std::mem::replace(&mut self.0, State::Taken) {
            State::Open(slot, convert) => {
                let mut locked = lock(&slot);
                if let Some(event) = locked.event.take() {
                    return Poll::Ready(event.checked().map(convert));
                }
                locked.waker = Some(context.waker().clone());
                drop(locked);
                self.0 = State::Open(slot, convert);
                Poll::Pending
            }
            State::Done(outcome) => Poll::Ready(outcome),
            State::Taken => panic!("the outcome of this request was taken before"),
        }
    }
}

/// Awaits the request in `open`, or else a new one. If this is dropped, the next call continues it.
pub async fn continued<T>(
    open: &mut Option<Pending<T>>,
    begin: impl FnOnce() -> Result<Pending<T>>,
) -> Result<T> {
    let outcome = open.get_or_insert_with(|| Pending::of(begin)).await;
    *open = None;
    outcome
}
