use std::pin::pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};
use std::time::{Duration, Instant};

/// Makes each future a blocking call. Do not use it inside an executor's task.
pub trait Wait: Future + Sized {
    /// Blocks the thread until the outcome is there.
    fn wait(self) -> Self::Output {
        self.wait_for(Duration::MAX).expect("it has waited without a limit")
    }

    /// Returns `None` after `limit`, and drops the future. To keep it, call this on `&mut`.
    fn wait_for(self, limit: Duration) -> Option<Self::Output> {
        let mut future = pin!(self);
        if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
            return Some(output);
        }
        let began = Instant::now();
        let waker = Waker::from(Arc::new(Parked(thread::current())));
        loop {
            if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(&waker)) {
                return Some(output);
            }
            thread::park_timeout(limit.checked_sub(began.elapsed())?);
        }
    }
}

impl<F: Future> Wait for F {}

struct Parked(Thread);

impl Wake for Parked {
    fn wake(self: Arc<Self>) {
        self.0.unpark();
    }
}

#[test]
fn a_limit_ends_the_wait() {
    assert_eq!(std::future::pending::<()>().wait_for(Duration::from_millis(1)), None);
    assert_eq!(std::future::ready(7).wait_for(Duration::ZERO), Some(7));
}
