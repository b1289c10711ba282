//! The command-line options.

mod values;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use redlock::RestartGuard;
use redlock::internals::{DEFAULT_TTL, format_duration};

pub(crate) use self::values::{Wait, format_excessive_time, parse_restart_guard, parse_time};
use self::values::{parse_slots, parse_wait};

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
        /// The shell to print the script for.
        shell: Shell,
    },
}

impl Command {
    /// Returns the lock names that were given without a flag.
    pub(crate) fn positional_names(&self) -> &[String] {
        match self {
            Self::Run(run) => &run.names,
            Self::Inspect(Inspect { resource, .. })
            | Self::Watch(Watch { resource, .. })
            | Self::Release(Release { resource, .. }) => std::slice::from_ref(resource),
            Self::List(list) => list.prefix.as_slice(),
            Self::Preflight(_) | Self::Completions { .. } => &[],
        }
    }

    /// Returns the node options, if the subcommand connects to nodes.
    pub(crate) fn node_options_mut(&mut self) -> Option<&mut NodeOptions> {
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

/// Run a command while holding a lock.
///
/// redlock renews the lock while the command runs, and releases it when the command exits. The
/// command receives the fencing token in REDLOCK_FENCE, the locked names in REDLOCK_RESOURCE (one
/// per line) and, with --slots, its slot number in REDLOCK_SLOT.
///
/// If the lock cannot be renewed, the command and all its descendants get SIGTERM before the lock
/// expires, and SIGKILL when it does. If the command exits on its own, any background processes
/// that it leaves keep running without the lock.
///
/// redlock forwards HUP, INT, QUIT, TERM and ALRM to the command and its descendants, and keeps the
/// lock until they have all exited. It forwards USR1 and USR2 to the command's process group, or
/// only to the command when running in the foreground of a terminal. Stopping or killing redlock
/// stops or kills the command too.
///
/// In a systemd unit, set KillMode=mixed. Otherwise systemd also signals every process, so the
/// command gets SIGTERM twice.
///
/// Exit status: the command's own, or 128 + n if signal n killed it; 75 if another client holds the
/// lock; 69 if no quorum of nodes responds; 76 if the lock was lost; 64 if an option or variable is
/// invalid; 126 if the command cannot be started; 127 if it cannot be found.
#[derive(Debug, Args)]
#[command(after_long_help = "To run a cron job on just one of several hosts:
  redlock run report --at-least 1h --max-hold 6h --if-held skip --wait 2m -- /usr/local/bin/report.sh
Without --max-hold, a job that hangs keeps the lock, and every later run is skipped.")]
pub(crate) struct Run {
    /// The resource to lock. If you name several, redlock locks all of them or none.
    #[arg(value_name = "NAME")]
    names: Vec<String>,
    /// Another way to name the resource to lock. Can be repeated.
    #[arg(
        long = "resource",
        short = 'r',
        value_name = "NAME",
        required_unless_present = "names"
    )]
    resources: Vec<String>,
    /// Let this many commands (1 to 64) run at once, each locking one of NAME:0, NAME:1 and so on.
    /// The lock counts as held when every slot is taken.
    #[arg(long, value_parser = parse_slots, value_name = "COUNT", allow_negative_numbers = true)]
    pub(crate) slots: Option<usize>,
    /// Share the lock with other readers. Runs without this flag are writers, which take priority
    /// over new readers.
    #[arg(long, short, conflicts_with = "slots")]
    pub(crate) shared: bool,
    /// How long the lock lasts if redlock is killed (the lease time).
    #[arg(long, default_value = "10s", value_parser = parse_time, value_name = "TIME")]
    pub(crate) ttl: Duration,
    /// How long to wait for the lock: a time, 0 (do not wait) or forever. The default outlasts the
    /// restart guard [default: about 16s].
    #[arg(long, value_parser = parse_wait, value_name = "TIME")]
    pub(crate) wait: Option<Wait>,
    /// Whether to wait for a held lock, or skip the command and exit with 0 immediately. With
    /// skip, `--wait` still applies if nodes are unreachable or hosts tie.
    #[arg(long, default_value = "wait", value_name = "ACTION")]
    pub(crate) if_held: IfHeld,
    /// Keep the lock at least this long, even if the command finishes sooner or the host crashes.
    /// At most a week, or --max-ttl with --shared.
    #[arg(long, default_value = "0", value_parser = parse_time, value_name = "TIME")]
    pub(crate) at_least: Duration,
    /// Terminate the command after this long, as if the lock were lost, and release the lock once
    /// it has exited [default: unlimited].
    #[arg(long, value_parser = parse_time, value_name = "TIME")]
    pub(crate) max_hold: Option<Duration>,
    /// Time between SIGTERM and SIGKILL when the lock ends; 0 kills immediately. SIGKILL comes
    /// sooner if the lease runs out first, and at most half the ttl is left if renewals fail
    /// [default: 3s].
    #[arg(long, value_parser = parse_time, value_name = "TIME")]
    pub(crate) grace: Option<Duration>,
    /// Send SIGTERM and forwarded signals to the whole job, or to the command first and its
    /// descendants once it has exited. SIGKILL always reaches every process.
    #[arg(long, default_value = "all", value_name = "PROCESSES")]
    pub(crate) signal: Recipients,
    /// The holder's name, which starts the lock value and is shown by `inspect`
    /// [default: host:pid].
    #[arg(long, value_name = "TEXT")]
    pub(crate) owner: Option<String>,
    /// Print no notice about the holder while waiting.
    #[arg(long)]
    pub(crate) quiet: bool,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
    /// The command and its arguments, after `--`.
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub(crate) command: Vec<OsString>,
}

impl Run {
    /// Returns the names to lock, both the positional ones and those from `--resource`.
    pub(crate) fn resources(&self) -> Vec<&str> {
        self.names
            .iter()
            .chain(&self.resources)
            .map(String::as_str)
            .collect()
    }

    /// Returns the lease's ttl. As in the library, `--ttl` is raised to cover `--at-least`, but not
    /// beyond `--max-ttl`.
    pub(crate) fn effective_ttl(&self) -> Duration {
        self.ttl
            .max(self.at_least.min(self.nodes.max_ttl_or_default()))
    }
}

/// Show who holds a resource on each node, without locking it.
///
/// The state is held or free, or unknown if the answer depends on a node that failed.
///
/// Exit status: 0 if a quorum of nodes responded, regardless of the state; otherwise 69.
#[derive(Debug, Args)]
pub(crate) struct Inspect {
    /// The resource to inspect.
    #[arg(value_name = "NAME")]
    pub(crate) resource: String,
    /// Show the value even if the key may be data: it never expires, or is not redlock's and
    /// outlives --max-ttl.
    #[arg(long)]
    pub(crate) include_data: bool,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
}

/// List the held locks and their owners.
///
/// redlock finds the locks by running SCAN over their token counters, so the list is not a
/// snapshot, and it misses locks taken by clients in other languages. Any node that cannot be
/// scanned is reported.
///
/// Exit status: 0 if a quorum of nodes was scanned, otherwise 69; 71 if the list cannot be printed.
#[derive(Debug, Args)]
pub(crate) struct List {
    /// List only the names that start with this literal text. Default: all names.
    #[arg(value_name = "PREFIX")]
    pub(crate) prefix: Option<String>,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
}

/// Print the state of a lock (held by an owner, free or unknown), and then every change.
///
/// redlock checks five times per second, so it can miss a lock that is held only between two
/// checks. It runs until a signal ends it, or until it cannot print a line because the reader has
/// gone away.
#[derive(Debug, Args)]
pub(crate) struct Watch {
    /// The resource to watch.
    #[arg(value_name = "NAME")]
    pub(crate) resource: String,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
}

/// Release another client's lock, and show who held it.
///
/// Each node deletes the key only if it still contains the value that redlock saw there, so a lock
/// taken in the meantime is left alone. The holder is not notified, and may keep working until its
/// next renewal fails.
///
/// Exit status: 0 if the lock that redlock saw is gone from a quorum of nodes, or the resource was
/// already free; 75 if another client took it in the meantime, the holder keeps restoring it, or
/// the key may be data; 69 if no quorum of nodes responds.
#[derive(Debug, Args)]
pub(crate) struct Release {
    /// The resource to release.
    #[arg(value_name = "NAME")]
    pub(crate) resource: String,
    /// Confirm that you want to take the lock from its holder (required).
    #[arg(long)]
    pub(crate) force: bool,
    /// Delete and show the key even if it may be data.
    #[arg(long)]
    pub(crate) include_data: bool,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
}

/// Check the state of every node and whether it votes, and say what to fix.
///
/// The check takes short-lived test locks, so give it the same --key-prefix as `run`.
///
/// Exit status: 0 if a quorum of nodes votes and none is a proxy that shards keys, otherwise 69.
/// With --strict, any warning also results in 69.
#[derive(Debug, Args)]
pub(crate) struct Preflight {
    /// Show every node, and list the problems that preflight cannot detect.
    #[arg(long, short)]
    pub(crate) verbose: bool,
    /// Fail on any warning, such as one dead node. Useful for monitoring.
    #[arg(long)]
    pub(crate) strict: bool,
    #[command(flatten)]
    pub(crate) nodes: NodeOptions,
}

/// The lock nodes, and how to reach them.
#[derive(Debug, Args)]
pub(crate) struct NodeOptions {
    /// Comma-separated node URLs: redis://, redis+cluster://, redis+sentinel:// or unix:// (rediss
    /// for TLS). Prefer the variable, because other users can see flags [default: REDLOCK_NODES].
    #[arg(long, value_name = "URLS")]
    pub(crate) nodes: Vec<String>,
    /// Prefix that turns a resource name into its key. Clients in other languages use no prefix or
    /// `redlock:`.
    #[arg(
        long,
        env = "REDLOCK_KEY_PREFIX",
        default_value = "",
        value_name = "TEXT"
    )]
    pub(crate) key_prefix: String,
    /// How long to wait for a node to respond. Connecting may take up to two seconds longer.
    #[arg(long, default_value = "500ms", value_parser = parse_time, value_name = "TIME")]
    pub(crate) node_timeout: Duration,
    /// The longest lease that any client uses. Give every client the same value, for example with
    /// REDLOCK_MAX_TTL, or a restart can give a lock two holders [default: 10s].
    #[arg(long, value_parser = parse_time, value_name = "TIME")]
    pub(crate) max_ttl: Option<Duration>,
    /// How long a node is kept from voting after it restarts or loses keys: max-ttl, off, or a
    /// number of seconds. With less than the default, a lock can get two holders
    /// [default: REDLOCK_RESTART_GUARD, else max-ttl].
    #[arg(long, value_parser = parse_restart_guard, value_name = "GUARD")]
    pub(crate) restart_guard: Option<RestartGuard>,
    /// Let a node vote after a flush, an eviction or a failover, which can give a lock two holders
    /// [default: REDLOCK_IGNORE_LOST_KEYS].
    #[arg(long)]
    pub(crate) ignore_lost_keys: bool,
    /// How long nodes keep a name's last fencing token, which takes up memory. Only `run` applies
    /// the default [default: 24h].
    #[arg(long, value_parser = parse_time, value_name = "TIME")]
    pub(crate) remember_tokens: Option<Duration>,
    /// PEM file of the CAs to trust for rediss:// nodes, instead of the system's.
    #[arg(long, value_name = "FILE")]
    pub(crate) cacert: Option<PathBuf>,
    /// PEM file with the client certificate for rediss:// nodes.
    #[arg(long, value_name = "FILE", requires = "key")]
    pub(crate) cert: Option<PathBuf>,
    /// PEM file with the private key for --cert.
    // Accept a value that starts with a hyphen. Otherwise, if the user passes the PEM text instead
    // of the file name, clap prints the private key in its error.
    #[arg(
        long,
        value_name = "FILE",
        requires = "cert",
        allow_hyphen_values = true
    )]
    pub(crate) key: Option<PathBuf>,
    /// Print one JSON object per line: results on standard output, events and errors on standard
    /// error.
    #[arg(long)]
    pub(crate) json: bool,
}

impl NodeOptions {
    /// Returns `--max-ttl`, or its default.
    pub(crate) fn max_ttl_or_default(&self) -> Duration {
        self.max_ttl.unwrap_or(DEFAULT_TTL)
    }
}

/// Returns the flags to suggest for a lease of `ttl`, including `--max-ttl` if `ttl` exceeds the
/// current `max_ttl`.
pub(crate) fn suggest_ttl_flags(ttl: Duration, max_ttl: Duration) -> String {
    let time = format_duration(ttl);
    if ttl <= max_ttl {
        return format!("`--ttl {time}`");
    }
    format!(
        "`--ttl {time} --max-ttl {time}`. All clients of these nodes need the same --max-ttl, \
         which you can also set with REDLOCK_MAX_TTL={time}, and a restarted node then does not \
         vote for {time}"
    )
}

/// Which processes of a job get a signal first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Recipients {
    /// The command and all its descendants. Use this for scripts.
    All,
    /// Only the command. Use this for programs that stop their own workers, such as Celery or
    /// gunicorn.
    Command,
}

/// What to do if another client holds the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum IfHeld {
    /// Wait for the lock, for as long as `--wait` allows.
    Wait,
    /// Exit with 0 without running the command.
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
