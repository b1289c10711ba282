//! The processor time and the memory of a process.

use std::time::Duration;

use rustix::time::{ClockId, clock_gettime};

/// The unit of processor time in `/proc`.
const TICK: Duration = Duration::from_millis(10);

/// What a process has used since its start.
#[derive(Debug, Clone, Copy)]
pub struct Usage {
    /// The time of all threads, in the program and in the kernel. It has steps of 10 ms.
    pub processor: Duration,
    /// The resident memory, in bytes.
    pub memory: u64,
    /// The most resident memory so far, in bytes.
    pub peak_memory: u64,
}

impl Usage {
    /// Reads the usage of a process. `None` if the process has ended, or the system is not Linux.
    #[must_use]
    pub fn of(process: u32) -> Option<Self> {
        let read = |file| std::fs::read_to_string(format!("/proc/{process}/{file}")).ok();
        let stat = read("stat")?;
        // Behind the name of the program, the two times are the twelfth and the thirteenth field.
        let fields = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
        let ticks: Option<u32> = fields.map(|ticks| ticks.parse::<u32>().ok()).sum();
        let status = read("status")?;
        Some(Self {
            processor: TICK * ticks?,
            memory: bytes(&status, "VmRSS:")?,
            peak_memory: bytes(&status, "VmHWM:")?,
        })
    }
}

/// The exact processor time of all threads of this process.
#[must_use]
pub fn processor_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default()
}

fn bytes(status: &str, field: &str) -> Option<u64> {
    let size = status.lines().find_map(|line| line.strip_prefix(field))?;
    let kibibytes: u64 = size.trim().strip_suffix(" kB")?.parse().ok()?;
    Some(kibibytes * 1024)
}
