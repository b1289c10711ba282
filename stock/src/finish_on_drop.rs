//! A future that continues in a task if its caller drops it.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::future::BoxFuture;
use tokio::runtime::Handle;

/// Runs a future in the caller's task, and spawns a task for it only if it is dropped before it
/// completes.
pub(crate) struct FinishOnDrop<T: Send + 'static> {
    /// `None` once the future has completed or panicked.
    work: Option<BoxFuture<'static, T>>,
    runtime: Handle,
}

impl<T: Send + 'static> FinishOnDrop<T> {
    pub(crate) fn new(work: impl Future<Output = T> + Send + 'static) -> Self {
        Self {
            work: Some(Box::pin(work)),
            runtime: Handle::current(),
        }
    }
}

impl<T: Send + 'static> Future for FinishOnDrop<T> {
    type Output = T;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<T> {
        let mut work = self.work.take().expect("polled after its end");
        let poll = work.as_mut().poll(context);
        if poll.is_pending() {
            self.work = Some(work);
        }
        poll
    }
}

impl<T: Send + 'static> Drop for FinishOnDrop<T> {
    fn drop(&mut self) {
        if let Some(work) = self.work.take() {
            self.runtime.spawn(work);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::sync::oneshot;

    use super::*;

    #[tokio::test]
    async fn a_started_finish_on_drop_future_completes_after_it_is_dropped() {
        let (start, started) = oneshot::channel();
        let (finish, finished) = oneshot::channel();
        let work = FinishOnDrop::new(async { finish.send(started.await.unwrap()) });
        assert!(work.now_or_never().is_none());
        start.send(7).unwrap();
        assert_eq!(finished.await, Ok(7));
    }
}
