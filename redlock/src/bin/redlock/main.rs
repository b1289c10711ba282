//! The `redlock` command, which provides locks for shells and cron, and shows the state of the
//! nodes.
//!
//! It uses the library, including its hidden items, and adds options, exit statuses, and the
//! handling of a child process and its signals.

#[cfg(not(unix))]
compile_error!(
    "the `redlock` command works only on Unix; to use just the library, turn off the `cli` feature"
);

mod inspect;
mod list;
mod options;
mod output;
mod preflight;
mod release;
mod run;
mod settings;
mod status;
mod summary;
mod usage;
mod watch;

use std::io::Write as _;
use std::process::ExitCode;

use clap::CommandFactory as _;
use clap::error::ErrorKind;
use clap_complete::Shell;
use redlock::internals::hide_secret_arguments;

use crate::options::{Cli, Command};
use crate::output::{FatalError, Output};
use crate::run::watchdog;
use crate::status::{OK, SYSTEM_ERROR, USAGE_ERROR};

fn main() -> ExitCode {
    let args: Vec<_> = std::env::args_os().skip(1).collect();
    if let [first, input] = &args[..]
        && first == watchdog::WATCHDOG_FLAG
        && let Some(input) = input.to_str().and_then(|number| number.parse().ok())
    {
        // This process was started as the watchdog, the helper of `redlock run` that kills the job
        // if the lease runs out. Print no error here, because the parent `redlock` process reports
        // it if the watchdog dies.
        let served = build_runtime().and_then(|runtime| runtime.block_on(watchdog::serve(input)));
        return ExitCode::from(served.map_or(SYSTEM_ERROR, |()| OK));
    }
    let mut cli = match usage::parse(&args) {
        Ok(cli) => cli,
        Err(error) => return report_parse_error(&error),
    };
    let output = Output::new(
        cli.command
            .node_options_mut()
            .is_some_and(|nodes| nodes.json),
    );
    let result = usage::reject_split_values(&cli.command, &args)
        .and_then(|()| run_subcommand(&mut cli.command, output));
    report_result(result, output)
}

fn report_result(result: Result<u8, FatalError>, output: Output) -> ExitCode {
    ExitCode::from(result.unwrap_or_else(|error| output.print_error(&error)))
}

/// Returns a runtime with one thread, because no subcommand needs more.
fn build_runtime() -> std::io::Result<tokio::runtime::Runtime> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
}

fn run_subcommand(command: &mut Command, output: Output) -> Result<u8, FatalError> {
    usage::warn_of_months(output);
    if let Some(nodes) = command.node_options_mut() {
        settings::fill_max_ttl_from_env(nodes)?;
    }
    let runtime = build_runtime().map_err(|error| {
        FatalError::system_call_failed("failed to start the async runtime", &error)
    })?;
    runtime.block_on(async {
        match &*command {
            Command::Run(options) => run::run(options, output).await,
            Command::Inspect(options) => inspect::inspect(options, output).await,
            Command::List(options) => list::list(options, output).await,
            Command::Watch(options) => watch::watch(options).await,
            Command::Release(options) => release::release(options, output).await,
            Command::Preflight(options) => preflight::preflight(options, output).await,
            Command::Completions { shell } => print_completions(*shell),
        }
    })
}

fn print_completions(shell: Shell) -> Result<u8, FatalError> {
    // Generate the script into a buffer, because clap would panic if a write to standard output
    // failed.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "redlock", &mut script);
    output::print(&script).map(|()| OK)
}

/// Prints an error from clap, and returns the exit status. A request for the help or the version
/// counts as success. Real errors exit with `EX_USAGE` instead of clap's 2, because a command under
/// the lock may return 2 itself.
fn report_parse_error(error: &clap::Error) -> ExitCode {
    if matches!(
        error.kind(),
        ErrorKind::DisplayHelp | ErrorKind::DisplayVersion
    ) {
        let printed = output::flush_stdout(error.print());
        return report_result(printed.map(|()| OK), Output::new(false));
    }
    let plain = error.to_string();
    let quoted = error.context().map(|(_, value)| value.to_string());
    let arguments = std::env::args_os().skip(1);
    let arguments = Vec::from_iter(arguments.map(|word| word.to_string_lossy().into_owned()));
    let message = hide_secret_arguments(plain.clone(), quoted, &arguments, &["--nodes", "--key"]);
    let is_raw = |argument: &&String| argument.contains(char::is_control);
    let raw_arguments = Vec::from_iter(arguments.iter().filter(is_raw));
    let message = raw_arguments.iter().fold(message, |message, argument| {
        message.replace(*argument, &output::escape_line(argument))
    });
    // Look for `--json` only before `--`. Later arguments belong to the user's command.
    let mut ours = std::env::args_os().take_while(|arg| arg != "--");
    if ours.any(|arg| arg == "--json") {
        Output::new(true).print_error(&FatalError::usage(
            message.trim_start_matches("error: ").trim_end(),
        ));
    } else if message == plain && raw_arguments.is_empty() {
        // Let clap print the error in colour, because the message has nothing to hide or to escape.
        let _ = error.print();
    } else {
        let _ = write!(std::io::stderr(), "{message}");
    }
    ExitCode::from(USAGE_ERROR)
}
