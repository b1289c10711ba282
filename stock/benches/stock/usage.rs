//! The processor time and the memory of another process. Only Linux tells them, in `/proc`.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::process::Child;

/// The unit of processor time in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// How often the memory of a command is read.
const SAMPLE: Duration = Duration::from_millis(20);

/// Waits for the end of a command. Returns the most resident memory that it had, in bytes.
pub(super) async fn peak_memory_until_exit(command: &mut Child) -> std::io::Result<Option<u64>> {
    let mut peak = None;
    while command.try_wait()?.is_none() {
        let usage = command.id().and_then(Usage::of);
        peak = peak.max(usage.map(|usage| usage.peak_memory));
        tokio::time::sleep(SAMPLE).await;
    }
    Ok(peak)
}

/// What a process has used.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(super) struct Usage {
    /// The time of all threads, in the program and in the kernel.
    pub(super) processor: Duration,
    /// The most resident memory, in bytes.
    pub(super) peak_memory: u64,
}

impl Usage {
    /// What the process has used since its start.
    pub(super) fn of(process: u32) -> Option<Self> {
        let read = |file| std::fs::read_to_string(format!("/proc/{process}/{file}")).ok();
        let (stat, status) = (read("stat")?, read("status")?);
        // Behind the name of the program, the two times are the twelfth and the thirteenth field.
        let fields = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
        let ticks: Option<u32> = fields.map(|ticks| ticks.parse::<u32>().ok()).sum();
        let peak = status.lines().find_map(|it| it.strip_prefix("VmHWM:"))?;
        let kibibytes: u64 = peak.trim().strip_suffix(" kB")?.parse().ok()?;
        Some(Self {
            processor: TICK * ticks?,
            peak_memory: kibibytes * 1024,
        })
    }

    /// Leaves out the processor time up to an earlier reading.
    pub(super) fn since(self, earlier: Self) -> Self {
        Self {
            processor: self.processor.saturating_sub(earlier.processor),
            ..self
        }
    }
}
