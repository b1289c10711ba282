//! A client that distributes the keys with the others. Each task is one long section.

use std::convert::Infallible;
use std::sync::atomic::Ordering;
use std::time::Duration;

use redlock::Assignment;
use tokio::time::sleep;

use super::{Event, Work, standing_until};
use crate::clock::now;

/// How often a task changes the ledger.
const STEP: Duration = Duration::from_millis(100);

/// How long a task that ignores its signal goes on.
const GRACE: Duration = Duration::from_secs(1);

/// One task in this many ignores its signal.
const STUBBORN: u64 = 3;

impl Work {
    pub(super) async fn distribute(&self) -> anyhow::Result<()> {
        let over = async {
            while !self.over.load(Ordering::Relaxed) {
                sleep(STEP).await;
            }
        };
        let worker = self.redlock.distribute(&self.orders.keys).grace(GRACE);
        let Ok(()) = worker
            .until(over)
            .run(async |key| self.serve(key).await)
            .await?;
        Ok(())
    }

    async fn serve(&self, key: &Assignment) -> Result<(), Infallible> {
        let section = self.sections.fetch_add(1, Ordering::Relaxed);
        let (name, token) = (key.name(), key.fence().get());
        let (at, until) = standing_until(|| key.validity());
        // A task cannot see when its key was requested, but its lease began no earlier than that.
        self.tell(&Event::Asked {
            at: until - crate::clock::nanos(self.orders.ttl()),
            section,
            keys: vec![name.to_owned()],
            reads: false,
        });
        self.tell(&Event::Entered {
            at,
            section,
            token: Some(token),
            until,
        });
        let _leaving = Leaving {
            work: self,
            section,
        };
        let writer = format!("{}/{section}", self.orders.name);
        while section.is_multiple_of(STUBBORN) || !key.is_stopping() {
            let read = self.ledger.claim(name, token).await.ok().flatten();
            sleep(STEP).await;
            let (at, until) = standing_until(|| key.validity());
            if until > at {
                self.tell(&Event::Still { at, section, until });
            }
            if let Some(read) = read
                && let Ok(accepted) = self.ledger.write(name, Some(token), read, &writer).await
            {
                let at = now();
                self.tell(&Event::Wrote {
                    at,
                    section,
                    accepted,
                });
            }
        }
        Ok(())
    }
}

/// Reports the end of a task, even of one that is cancelled.
struct Leaving<'a> {
    work: &'a Work,
    section: u64,
}

impl Drop for Leaving<'_> {
    fn drop(&mut self) {
        let (at, section) = (now(), self.section);
        self.work.tell(&Event::Left { at, section });
    }
}
