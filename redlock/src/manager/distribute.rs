//! Distributes names among the live workers, and runs a task for each name that this one holds.

mod assignment;
mod membership;
mod settings;
mod tasks;
mod worker;

use std::fmt;
use std::future::{Pending, pending};
use std::pin::pin;
use std::time::Duration;

use futures_util::future::join;
use tokio::sync::mpsc;

pub use self::assignment::Assignment;
use self::assignment::serve;
use self::settings::Settings;
use self::tasks::Tasks;
use self::worker::Worker;
use super::Redlock;
use crate::background::with_timers;
use crate::error::LockError;

impl Redlock {
    /// Shares 1 to 1,024 `names`, such as partitions, among all workers that pass the same names.
    /// Each worker [runs](Distribution::run) a task for each name that it holds. The names are
    /// spread evenly, and move when a worker starts, stops or crashes. With a single name, this
    /// elects a leader.
    ///
    /// Each name is an ordinary lock, so it has one holder at a time, and comes with a fencing
    /// token. The order of the names and any duplicates do not matter. See [the
    /// guide](crate::guide#sharing-partitions-among-workers) for more.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread", start_paused = true)]
    /// # async fn main() -> anyhow::Result<()> {
    /// # let redlock = redlock::Redlock::builder().node(redlock::SimNode::new("a")).build()?;
    /// # let shutdown = tokio::time::sleep(std::time::Duration::from_secs(5));
    /// # async fn process_batch(_: &str, _: redlock::FencingToken) -> anyhow::Result<()> {
    /// #     Ok(tokio::time::sleep(std::time::Duration::from_secs(1)).await)
    /// # }
    /// let worker = redlock
    ///     .distribute((0..12).map(|number| format!("orders:{number}")))
    ///     .until(shutdown)
    ///     .run(async |partition| {
    ///         while !partition.is_stopping() {
    ///             process_batch(partition.name(), partition.fence()).await?;
    ///         }
    ///         anyhow::Ok(())
    ///     });
    /// // The first `?` is for errors of the lock, the second for errors of a task.
    /// worker.await??;
    /// # Ok(()) }
    /// ```
    pub fn distribute(&self, names: impl IntoIterator<Item = impl AsRef<str>>) -> Distribution {
        Distribution {
            settings: Settings::new(self, names.into_iter().collect()),
            shutdown: pending(),
        }
    }
}

/// One worker's part in sharing names, as [`Redlock::distribute`] returns it. After setting its
/// options, call [`run`](Self::run).
#[must_use = "nothing is locked until `run` is awaited"]
pub struct Distribution<Shutdown = Pending<()>> {
    settings: Settings,
    shutdown: Shutdown,
}

impl<Shutdown: Future> Distribution<Shutdown> {
    /// Sets how long a task may take to return once it has been told to
    /// [stop](Assignment::is_stopping). After that, it is cancelled at its next await. The name
    /// stays locked in the meantime, unless its lease is lost. The default is 5 s.
    pub fn grace(mut self, grace: Duration) -> Self {
        self.settings.grace = grace;
        self
    }

    /// Sets the lease time, which is about how long the names of a crashed worker go without a
    /// task. Every other delay in moving a name scales with it too, so give all workers the same
    /// value. Defaults to the builder's [`ttl`](crate::Builder::ttl).
    pub fn ttl(mut self, ttl: Duration) -> Self {
        self.settings.pace.ttl = ttl;
        self
    }

    /// Sets the label that [`watch`](Redlock::watch) and [`list`](Redlock::list) show as the holder
    /// of this worker's names. Defaults to the builder's [`owner`](crate::Builder::owner).
    pub fn owner(mut self, owner: impl Into<String>) -> Self {
        self.settings.owner = Some(owner.into());
        self
    }

    /// Asks for tokens larger than `stored`, the largest one that the data of any name has seen. As
    /// with [a single lock](crate::LockRequest::fence_floor), you only need this if your data store
    /// rejects new tokens.
    pub fn fence_floor(mut self, stored: impl Into<u64>) -> Self {
        self.settings.fence_floor = stored.into();
        self
    }

    /// Stops the worker gracefully when `shutdown` resolves. The worker ignores that future's
    /// output. Without this option, it runs until a task fails.
    pub fn until<F: Future>(self, shutdown: F) -> Distribution<F> {
        Distribution {
            settings: self.settings,
            shutdown,
        }
    }

    /// Joins the other workers, and runs a clone of `task` for each name that this one gets.
    ///
    /// A task should work until its [`Assignment`] says that it is stopping, save its progress and
    /// return. What happens next depends on how it ends:
    ///
    /// | the task | then |
    /// |---|---|
    /// | returns `Ok` after it was told to stop | the name is released |
    /// | returns `Ok` without being told | it runs again with a new token, at most twice a second with the default ttl |
    /// | returns `Err` | the worker stops as if by [`until`](Self::until), and returns that error |
    /// | outlasts its [`grace`](Self::grace) or its lease | it is cancelled at its next await |
    /// | panics | the other tasks are cancelled, all names are released, and the panic propagates |
    ///
    /// All tasks are polled within this one future, so they may borrow, but must not block. Spawn
    /// heavy work on a `tokio::task::JoinSet` that the task owns, which aborts it at its next await
    /// when the task ends. Nothing can abort a running `spawn_blocking` task, so let it check
    /// [`Assignment::is_stopping`] between steps.
    ///
    /// `task` must be an async closure, so write `async |name| { … }` rather than
    /// `|name| async { … }`. It is cloned for each run, so let it borrow what the tasks share, and
    /// create mutable state inside it. If the type of its error is unclear, end it with
    /// `anyhow::Ok(())` or `Ok::<_, MyError>(())`.
    ///
    /// # Errors
    ///
    /// The outer result fails if a name or an option is invalid, before anything is locked. It also
    /// fails, even after a while, if the nodes reject the worker for a lasting reason such as a
    /// wrong password. Outages are logged and waited out. The inner result has the first error of
    /// a task.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future cancels the tasks without any grace, and releases the names.
    pub async fn run<E>(
        self,
        task: impl AsyncFnOnce(&Assignment) -> Result<(), E> + Clone,
    ) -> Result<Result<(), E>, LockError> {
        with_timers(Box::pin(self.run_in_runtime(task))).await
    }

    async fn run_in_runtime<E>(
        self,
        task: impl AsyncFnOnce(&Assignment) -> Result<(), E> + Clone,
    ) -> Result<Result<(), E>, LockError> {
        let Self { settings, shutdown } = self;
        let mut worker = Worker::new(&settings)?;
        let mut tasks = Tasks::new();
        let result = {
            let (sender, mut locked) = mpsc::unbounded_channel();
            let mut shutdown = pin!(shutdown);
            let mut balancing = pin!(worker.balance(sender));
            loop {
                tokio::select! {
                    biased;
                    _ = &mut shutdown => break Ok(Ok(())),
                    error = &mut balancing => break Err(error),
                    Some(name) = locked.recv() => tasks.push(serve(&settings, name, task.clone())),
                    Some(ended) = tasks.next() => if ended.is_err() { break Ok(ended) },
                }
            }
        };
        let stopping = async {
            let mut result = result;
            while let Some(ended) = tasks.next().await {
                result = result.map(|earlier| earlier.and(ended));
            }
            result
        };
        // Leave first, so that the others are already looking when the names come free.
        join(worker.leave(), stopping).await.1
    }
}

impl<Shutdown> fmt::Debug for Distribution<Shutdown> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Distribution")
            .field("names", &self.settings.names.label())
            .finish_non_exhaustive()
    }
}
