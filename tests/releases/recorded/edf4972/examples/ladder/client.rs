//! A client that can die or pause between any two of its commands.
//!
//! Locks fail in the gaps between commands, but in practice a fault hits such a gap only once in a
//! million times. Here a schedule chooses the gap, while the lock itself is written in the usual
//! way.

use std::fmt;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use redis::aio::MultiplexedConnection;
use redis::{Cmd, FromRedisValue, Script};
use tokio::sync::Notify;
use tokio::task::JoinHandle;

/// What a client is currently doing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Phase {
    Acquire,
    Work,
    Release,
}

/// The point just before the nth command of a phase, counting from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct BeforeCommand(pub(crate) Phase, pub(crate) u32);

/// The fault that a client suffers, and at which point.
#[derive(Debug)]
enum Fault {
    None,
    Die(BeforeCommand),
    Pause(BeforeCommand, Arc<PauseGate>),
}

/// Synchronises a paused client with its schedule.
#[derive(Debug, Default)]
struct PauseGate {
    reached: Notify,
    open: Notify,
}

/// The error that simulates a client's death, by keeping the rest of its code from running.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Died;

impl fmt::Display for Died {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the client died")
    }
}

impl std::error::Error for Died {}

/// A process that uses a lock, with its own connection.
#[derive(Debug)]
pub(crate) struct Client {
    connection: MultiplexedConnection,
    phase: Phase,
    commands: u32,
    fault: Fault,
    clock_ahead: Duration,
}

impl Client {
    /// Connects to the server at `url`.
    pub(crate) async fn connect(url: &str) -> anyhow::Result<Self> {
        let connection = redis::Client::open(url)?
            .get_multiplexed_async_connection()
            .await?;
        Ok(Self {
            connection,
            phase: Phase::Work,
            commands: 0,
            fault: Fault::None,
            clock_ahead: Duration::ZERO,
        })
    }

    /// Makes the client die at the given point.
    pub(crate) fn dying(mut self, at: BeforeCommand) -> Self {
        self.fault = Fault::Die(at);
        self
    }

    /// Sets the client's clock ahead of all others.
    pub(crate) fn with_clock_ahead(mut self, by: Duration) -> Self {
        self.clock_ahead = by;
        self
    }

    /// Starts a phase, and resets the count of commands.
    pub(crate) fn enter(&mut self, phase: Phase) {
        self.phase = phase;
        self.commands = 0;
    }

    /// The time of day by this client's clock, in milliseconds.
    pub(crate) fn now_ms(&self) -> anyhow::Result<u64> {
        let now = SystemTime::now().duration_since(UNIX_EPOCH)? + self.clock_ahead;
        Ok(u64::try_from(now.as_millis())?)
    }

    /// Sends one command.
    pub(crate) async fn send<T: FromRedisValue>(&mut self, command: &Cmd) -> anyhow::Result<T> {
        self.count_command_and_inject_fault().await?;
        Ok(command.query_async(&mut self.connection).await?)
    }

    /// Runs one script, which is one command.
    pub(crate) async fn run_script<T: FromRedisValue>(
        &mut self,
        lua: &str,
        key: &str,
        args: &[&str],
    ) -> anyhow::Result<T> {
        self.count_command_and_inject_fault().await?;
        let script = Script::new(lua);
        let mut call = script.key(key);
        for arg in args {
            call.arg(*arg);
        }
        Ok(call.invoke_async(&mut self.connection).await?)
    }

    async fn count_command_and_inject_fault(&mut self) -> anyhow::Result<()> {
        self.commands += 1;
        let here = BeforeCommand(self.phase, self.commands);
        match &self.fault {
            Fault::Die(at) if *at == here => return Err(Died.into()),
            Fault::Pause(at, gate) if *at == here => {
                gate.reached.notify_one();
                gate.open.notified().await;
            }
            _ => {}
        }
        Ok(())
    }
}

/// A client that runs on its own, up to the point where it pauses.
pub(crate) struct PausedClient<T> {
    gate: Arc<PauseGate>,
    state: TaskState<T>,
}

enum TaskState<T> {
    Running(JoinHandle<anyhow::Result<T>>),
    Ended(anyhow::Result<T>),
}

impl<T: Send + 'static> PausedClient<T> {
    /// Runs `work` with `client` until it reaches the point `at`, or until the work is done.
    pub(crate) async fn run_until_pause_point<F, W>(
        at: BeforeCommand,
        mut client: Client,
        work: W,
    ) -> anyhow::Result<Self>
    where
        W: FnOnce(Client) -> F,
        F: Future<Output = anyhow::Result<T>> + Send + 'static,
    {
        let gate = Arc::new(PauseGate::default());
        client.fault = Fault::Pause(at, Arc::clone(&gate));
        let mut task = tokio::spawn(work(client));
        let state = tokio::select! {
            () = gate.reached.notified() => TaskState::Running(task),
            result = &mut task => TaskState::Ended(result.context("a client panicked")?),
        };
        Ok(Self { gate, state })
    }

    /// Lets the client finish its work.
    pub(crate) async fn resume(self) -> anyhow::Result<T> {
        self.gate.open.notify_one();
        match self.state {
            TaskState::Running(task) => task.await.context("a client panicked")?,
            TaskState::Ended(result) => result,
        }
    }
}
