//! Polls the tasks of a worker within one future, so that each gets its turn.
//!
//! They share one cooperative budget of tokio, which a task with a backlog uses up. With
//! `FuturesUnordered` alone, some of the others would then find it empty at every poll.

use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::stream::{FuturesUnordered, StreamExt as _};
use tokio::task::coop::has_budget_remaining;
use tokio::task::yield_now;

pub(super) struct Tasks<F>(FuturesUnordered<UntilBudgetEnds<F>>);

impl<F: Future> Tasks<F> {
    pub(super) fn new() -> Self {
        Self(FuturesUnordered::new())
    }

    pub(super) fn push(&self, task: F) {
        self.0.push(UntilBudgetEnds(Some(Box::pin(task))));
    }

    /// Returns the output of the next task that ends, or `None` if there is no task. This is cancel
    /// safe.
    pub(super) async fn next(&mut self) -> Option<F::Output> {
        loop {
            match self.0.next().await? {
                Ok(output) => return Some(output),
                // The task goes behind the others, which wait for a fresh budget.
                Err(unfinished) => self.0.push(UntilBudgetEnds(Some(unfinished))),
            }
            yield_now().await;
        }
    }
}

/// Resolves to the output of a task, or to the task itself if that has used up the budget.
struct UntilBudgetEnds<F>(Option<Pin<Box<F>>>);

impl<F: Future> Future for UntilBudgetEnds<F> {
    type Output = Result<F::Output, Pin<Box<F>>>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let mut task = self.0.take().expect("a finished future is not polled");
        match task.as_mut().poll(cx) {
            Poll::Ready(output) => Poll::Ready(Ok(output)),
            Poll::Pending if !has_budget_remaining() => Poll::Ready(Err(task)),
            Poll::Pending => {
                self.0 = Some(task);
                Poll::Pending
            }
        }
    }
}
