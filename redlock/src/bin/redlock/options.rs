//! The options of the command line.

mod values;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use redlock::RestartGuard;

pub(crate) use self::values::{Wait, flag_value, restart_guard, time};
use self::values::{slots, wait};

/// The library's default.
const MAX_TTL: Duration = Duration::from_secs(10);

/// Fault-tolerant locks over independent Redis nodes, for shells and cron.
#[derive(Debug, Parser)]
#[command(name = "redlock", version, arg_required_else_help = true)]
pub(crate) struct Cli {
    /// The subcommand.
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The subcommands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    Run(Run),
    Inspect(Inspect),
    List(List),
    Watch(Watch),
    Release(Release),
    Preflight(Preflight),
    /// Print the completion script for a shell.
    Completions {
        /// The shell.
        shell: Shell,
    },
}

impl Command {
    /// Returns the options that all subcommands with nodes have.
    pub(crate) fn nodes_mut(&mut self) -> Option<&mut NodeOptions> {
        match self {
            Self::Run(run) => Some(&mut run.nodes),
            Self::Inspect(inspect) => Some(&mut inspect.nodes),
            Self::List(list) => Some(&mut list.nodes),
            Self::Watch(watch) => Some(&mut watch.nodes),
            Self::Release(release) => Some(&mut release.nodes),
            Self::Preflight(preflight) => Some(&mut preflight.nodes),
            Self::Completions { .. } => None,
        }
    }
}

/// Run a command under a lock.
///
/// The lock is renewed while the command runs, and released when it ends. The command finds the
/// fencing token in REDLOCK_FENCE and the resource in REDLOCK_RESOURCE (several: one per line).
/// With --slots, it finds the number of its slot in REDLOCK_SLOT.
///
/// If the lock cannot be renewed, the command and all its descendants get SIGTERM before it ends,
/// and SIGKILL at its end. If the command ends by itself, its background processes continue without
/// the lock.
///
/// HUP, INT, QUIT, TERM and ALRM are forwarded to the command and its descendants, and the lock is
/// kept until they are gone. USR1 and USR2 are forwarded to the command's process group, or in
/// the foreground of a terminal to the command. The command is stopped while redlock is stopped,
/// and killed if redlock is killed.
///
/// A systemd unit needs KillMode=mixed. Otherwise systemd signals each process too, and the
/// command gets SIGTERM twice.
///
/// Exit status: the command's; 128 + n if signal n ended it; 75 if another client holds the lock;
/// 69 if no quorum of nodes responds; 76 if the lock was lost; 64 for invalid options and
/// variables; 126 or 127 if the command cannot be started or found.
#[derive(Debug, Args)]
#[command(
    after_long_help = "For a job that cron starts on several hosts, and that must run on one of them:
  redlock run report --at-least 1h --max-hold 6h --if-held skip --wait 2m -- /usr/local/bin/report.sh
Without --max-hold, a job that hangs keeps the lock, and every later run is skipped."
)]
pub(crate) struct Run {
    /// The resource to lock. Several are locked all or none.
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// The resource to lock, given as an option. Can be repeated.
    #[arg(
        long = "resource",
        short = 'r',
        value_name = "NAME",
        required_unless_present = "names"
    )]
    resources: Vec<String>,
    /// Lock any one of NAME:0, NAME:1 and so on, so that this many commands run at a time: 1 to
    /// 64. The lock counts as held if all slots are.
    #[arg(long, value_parser = slots, value_name = "COUNT", allow_negative_numbers = true)]
    pub(crate) slots: Option<usize>,
    /// Lock as a reader, beside other readers. A run without this flag is the writer, and comes
    /// before new readers.
    #[arg(long, short, conflicts_with = "slots")]
    pub(crate) shared: bool,
    /// Lease time: how long the lock remains if redlock is killed.
    #[arg(long, default_value = "10s", value_parser = time, value_name = "TIME")]
    pub(crate) ttl: Duration,
    /// How long to wait for the lock: a time, 0 for no wait, or forever. Default: about 16s,
    /// which outlasts the quarantine of restarted nodes.
    #[arg(long, value_parser = wait, value_name = "TIME")]
    pub(crate) wait: Option<Wait>,
    /// What to do if another client holds the lock: wait, or skip the command and exit with 0 at
    /// once. With skip, `--wait` still applies while nodes are unreachable, or when hosts tie.
    #[arg(long, default_value = "wait", value_name = "ACTION")]
    pub(crate) if_held: IfHeld,
    /// Shortest time for which the resource stays locked, even if the command ends sooner or the
    /// host crashes. At most a week, or --max-ttl with --shared.
    #[arg(long, default_value = "0", value_parser = time, value_name = "TIME")]
    pub(crate) at_least: Duration,
    /// Longest time for the command. After that it is ended as if the lock were lost, and the lock
    /// is released when it is gone. Default: unlimited.
    #[arg(long, value_parser = time, value_name = "TIME")]
    pub(crate) max_hold: Option<Duration>,
    /// Time between SIGTERM and SIGKILL when the lock ends; 0 kills at once. If the lock cannot be
    /// renewed, at most half of the ttl [default: 3s].
    #[arg(long, value_parser = time, value_name = "TIME")]
    pub(crate) grace: Option<Duration>,
    /// Which processes get forwarded signals and SIGTERM: all of the job, or the command first and
    /// its descendants once it is gone. SIGKILL always reaches all.
    #[arg(long, default_value = "all", value_name = "PROCESSES")]
    pub(crate) signal: Recipients,
    /// Readable start of the lock value, shown by `inspect`. Default: host:pid.
    #[arg(long, value_name = "TEXT")]
    pub(crate) owner: Option<String>,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
    /// The command and its arguments, after `--`.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub(crate) command: Vec<OsString>,
}

impl Run {
    /// Returns the names to lock, wherever they stand.
    pub(crate) fn resources(&self) -> Vec<&str> {
        self.names
            .iter()
            .chain(&self.resources)
            .map(String::as_str)
            .collect()
    }

    /// Returns the ttl of the lease. As in the library, it covers `--at-least` up to `--max-ttl`.
    pub(crate) fn lease_time(&self) -> Duration {
        self.ttl.max(self.at_least.min(self.nodes.longest_lease()))
    }
}

/// Show the holder of a resource on each node, without locking it.
///
/// The state is held, free, or unknown if it depends on a node that failed.
///
/// Exit status: 0 if a quorum of nodes responded, whatever the state; else 69.
#[derive(Debug, Args)]
pub(crate) struct Inspect {
    /// The resource.
    #[arg(value_name = "NAME")]
    pub(crate) resource: String,
    /// Also show the value of a key that never expires. Such a key is no lease, and may be data.
    #[arg(long)]
    pub(crate) include_data: bool,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
}

/// Show the locks that are held, and their owners.
///
/// Names are found by their token counters, with SCAN. So the list is no snapshot, and misses the
/// locks of clients in other languages. Nodes that cannot scan are reported.
///
/// Exit status: 0 if a quorum of nodes was scanned, else 69; 71 if the list cannot be printed.
#[derive(Debug, Args)]
pub(crate) struct List {
    /// The start of the names, taken literally. Default: all names.
    #[arg(value_name = "PREFIX")]
    pub(crate) prefix: Option<String>,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
}

/// Print the state of a lock, and then each change: held by an owner, free, or unknown.
///
/// It looks five times a second, so it can miss a shorter lock. It runs until a signal ends it, or
/// until a line cannot be printed because its reader is gone.
#[derive(Debug, Args)]
pub(crate) struct Watch {
    /// The resource.
    #[arg(value_name = "NAME")]
    pub(crate) resource: String,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
}

/// Release the lock of another client, and show its holder.
///
/// Each node deletes the key only if it still holds the value that was seen there, so a lock taken
/// in the meantime stays. The holder is not notified. It may continue to work until its next
/// renewal fails.
///
/// Exit status: 0 if the lock that was seen is gone from a quorum of nodes, or the resource was
/// free; 75 if another client took it meanwhile, the holder keeps restoring it, or the key never
/// expires; 69 if no quorum of nodes responds.
#[derive(Debug, Args)]
pub(crate) struct Release {
    /// The resource.
    #[arg(value_name = "NAME")]
    pub(crate) resource: String,
    /// Required: confirms that you take the lock from its holder.
    #[arg(long)]
    pub(crate) force: bool,
    /// Also delete and show a key that never expires. Such a key is no lease, and may be data.
    #[arg(long)]
    pub(crate) include_data: bool,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
}

/// Show the state of every node, whether it votes, and what to fix.
///
/// It tries a lock with a short-lived key of its own, so give it the --key-prefix of `run`.
///
/// Exit status: 0 if a quorum of nodes votes, else 69. With --strict, any warning gives 69.
#[derive(Debug, Args)]
pub(crate) struct Preflight {
    /// Show every node, and the problems that cannot be detected.
    #[arg(long, short)]
    pub(crate) verbose: bool,
    /// Fail on any warning, such as one dead node. For monitoring.
    #[arg(long)]
    pub(crate) strict: bool,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
}

/// The lock nodes, and how to reach them.
#[derive(Debug, Args)]
pub(crate) struct NodeOptions {
    /// Lock nodes: redis://, redis+cluster://, redis+sentinel:// or unix:// URLs, separated by
    /// commas. Write rediss for TLS [default: REDLOCK_NODES]. Prefer the variable: other users can
    /// see flags.
    #[arg(long, value_name = "URLS")]
    pub(crate) nodes: Vec<String>,
    /// Prefix that turns resource names into keys. Redlock clients in other languages use none or
    /// `redlock:`.
    #[arg(
        long,
        env = "REDLOCK_KEY_PREFIX",
        default_value = "",
        value_name = "TEXT"
    )]
    pub(crate) key_prefix: String,
    /// How long a node may take to respond. Connecting may take up to two seconds longer.
    #[arg(long, default_value = "500ms", value_parser = time, value_name = "TIME")]
    pub(crate) node_timeout: Duration,
    /// Longest lease time used by any client. Must be the same everywhere, so prefer the variable
    /// REDLOCK_MAX_TTL [default: 10s].
    #[arg(long, value_parser = time, value_name = "TIME")]
    pub(crate) max_ttl: Option<Duration>,
    /// How long a restarted node does not vote: max-ttl, off, or seconds. Default:
    /// REDLOCK_RESTART_GUARD, else max-ttl.
    #[arg(long, value_parser = restart_guard, value_name = "GUARD")]
    pub(crate) restart_guard: Option<RestartGuard>,
    /// How long nodes remember the last fencing token of a name. Each name takes memory for this
    /// time [default: 24h].
    #[arg(long, value_parser = time, value_name = "TIME")]
    pub(crate) remember_tokens: Option<Duration>,
    /// PEM file with the authorities to trust for rediss:// nodes, instead of the system's.
    #[arg(long, value_name = "FILE")]
    pub(crate) cacert: Option<PathBuf>,
    /// PEM file with the client certificate for rediss:// nodes.
    #[arg(long, value_name = "FILE", requires = "key")]
    pub(crate) cert: Option<PathBuf>,
    /// PEM file with the private key of --cert.
    // Accept a value that starts with a hyphen. Otherwise, if the user passes the PEM text instead
    // of the file name, clap prints the private key in its error.
    #[arg(
        long,
        value_name = "FILE",
        requires = "cert",
        allow_hyphen_values = true
    )]
    pub(crate) key: Option<PathBuf>,
    /// Print JSON, one object per line: responses on standard output, events and errors on
    /// standard error.
    #[arg(long)]
    pub(crate) json: bool,
}

impl NodeOptions {
    /// Returns `--max-ttl`, or its default.
    pub(crate) fn longest_lease(&self) -> Duration {
        self.max_ttl.unwrap_or(MAX_TTL)
    }
}

/// Returns advice on the flags that allow a lease of `ttl`, if the longest one is `max_ttl`.
pub(crate) fn flags_for_ttl(ttl: Duration, max_ttl: Duration) -> String {
    let time = flag_value(ttl);
    if ttl <= max_ttl {
        return format!("`--ttl {time}`");
    }
    format!(
        "`--ttl {time} --max-ttl {time}`. All clients of these nodes need the same --max-ttl, \
         which REDLOCK_MAX_TTL={time} sets too"
    )
}

/// Which processes of a job get a signal first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Recipients {
    /// The command and all its descendants. For scripts.
    All,
    /// The command alone. For a program that stops its workers itself, such as Celery or gunicorn.
    Command,
}

/// What to do if another client holds the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum IfHeld {
    /// Wait for it, as long as `--wait` says.
    Wait,
    /// Do not run the command, and exit with 0.
    Skip,
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory as _;

    use super::*;

    #[test]
    fn the_command_line_definition_passes_claps_consistency_checks() {
        Cli::command().debug_assert();
    }

    #[test]
    fn generated_table_of_flags_is_current() {
        let flags = testkit::documents::flags(&Cli::command(), |_| true);
        testkit::documents::assert_current("redlock/docs/reference.md", "flags", &flags);
    }
}
