//! Kills and restarts instances, both periodically and when a visitor of the control room asks for
//! it.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::broadcast::Receiver;
use tokio::time::sleep;

use super::instances::{INSTANCE_COUNT, Instances, State};
use super::sale::Sale;
use super::screen::Screen;
use crate::service::InstanceCommand;

/// The time until the first crash.
const FIRST_CRASH_DELAY: Duration = Duration::from_secs(3);

/// The time between a restart and the next crash.
const NEXT_CRASH_DELAY: Duration = Duration::from_secs(8);

/// How long a killed instance stays down.
const RESTART_DELAY: Duration = Duration::from_secs(3);

/// How often the demo checks whether there is a writer to kill.
const WRITER_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Crashes instances during a sale, and counts the crashes.
pub(super) struct Crashes<'a> {
    instances: &'a Instances,
    sale: &'a Sale,
    screen: &'a Screen,
    count: AtomicU64,
}

impl<'a> Crashes<'a> {
    pub(super) fn new(instances: &'a Instances, sale: &'a Sale, screen: &'a Screen) -> Self {
        Self {
            instances,
            sale,
            screen,
            count: AtomicU64::new(0),
        }
    }

    /// How many instances were killed.
    pub(super) fn count(&self) -> u64 {
        self.count.load(Ordering::Relaxed)
    }

    /// Repeatedly kills and restarts the writer. Pauses while a visitor keeps an instance down.
    pub(super) async fn keep_crashing_the_writer(&self) -> ! {
        sleep(FIRST_CRASH_DELAY).await;
        loop {
            sleep(WRITER_POLL_INTERVAL).await;
            let states = self.sale.instance_states();
            let Some(writer) = states.iter().position(|state| *state == State::Writer) else {
                continue;
            };
            if states.contains(&State::Down) || !self.sale.is_selling() {
                continue;
            }
            self.kill(writer);
            sleep(RESTART_DELAY).await;
            while !self.restart(writer).await {
                sleep(RESTART_DELAY).await;
            }
            sleep(NEXT_CRASH_DELAY).await;
        }
    }

    /// Kills and restarts instances when visitors click their buttons.
    pub(super) async fn handle_visitor_commands(
        &self,
        mut commands: Receiver<InstanceCommand>,
    ) -> ! {
        loop {
            match commands.recv().await {
                Ok(InstanceCommand::Kill(index)) if index < INSTANCE_COUNT => self.kill(index),
                Ok(InstanceCommand::Restart(index)) if index < INSTANCE_COUNT => {
                    self.restart(index).await;
                }
                // Skip a click for an unknown instance, or a channel error, such as lost clicks
                // when too many came at once. Pause, so that a repeated error does not make this
                // loop spin.
                _ => sleep(WRITER_POLL_INTERVAL).await,
            }
        }
    }

    fn kill(&self, index: usize) {
        let role = match self.sale.instance_states()[index] {
            State::Writer => ", the writer,",
            _ => "",
        };
        if self.instances.kill(index) {
            self.count.fetch_add(1, Ordering::Relaxed);
            let number = index + 1;
            self.screen
                .print_event(&format!("instance-{number}{role} was killed"));
        }
    }

    /// Restarts an instance if it is down. Returns whether it is running afterwards.
    async fn restart(&self, index: usize) -> bool {
        if self.instances.is_up(index) {
            return true;
        }
        let started = self.instances.start(index).await;
        let number = index + 1;
        self.screen.print_event(&match &started {
            Ok(()) => format!("instance-{number} is running again"),
            Err(error) => format!("instance-{number} failed to start: {error:#}"),
        });
        started.is_ok()
    }
}
