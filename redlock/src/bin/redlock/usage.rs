//! Adds hints for common mistakes in a command line.

use std::ffi::{OsStr, OsString};

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgAction, CommandFactory as _};

use crate::options::Cli;
use crate::output::{NO_SHELL_HINT, Output};

const SEPARATOR_HINT: &str = "put `--` before the program: `redlock run NAME -- PROGRAM ARGS`";

/// Adds a hint to the `error` that clap returned for `args`, the arguments of this process. If the
/// user forgets the `--`, clap mistakes the program for a lock name, and the program's options for
/// ours.
pub(crate) fn with_separator_hint(mut error: clap::Error, args: &[OsString]) -> clap::Error {
    if args.first().is_none_or(|arg| arg != "run") {
        return error;
    }
    let has_separator = args.iter().any(|arg| arg == "--");
    let is_typo = has_separator && error.get(ContextKind::SuggestedArg).is_some();
    let has_program = seems_to_name_program(args);
    let argument = error.get(ContextKind::InvalidArg).map(ToString::to_string);
    let advice = match error.kind() {
        ErrorKind::DisplayHelp if !has_program => return error,
        // Printing the help would exit with 0, and cron would not report that the job never ran.
        ErrorKind::DisplayHelp => {
            let message = format!(
                "`-h` or `--help` seems to be meant for your program, so nothing was run; \
                 {SEPARATOR_HINT}. For help, try `redlock run --help`\n"
            );
            return clap::Error::raw(ErrorKind::UnknownArgument, message);
        }
        // Replace clap's own tip, which would be to run the unknown option as the program.
        ErrorKind::UnknownArgument if has_program && !is_typo => SEPARATOR_HINT,
        _ if matches!(argument.as_deref(), Some("-c" | "--command")) => {
            error.remove(ContextKind::SuggestedArg);
            NO_SHELL_HINT
        }
        _ if !has_separator => SEPARATOR_HINT,
        _ => {
            error.remove(ContextKind::Suggested);
            return error;
        }
    };
    let advice = ContextValue::StyledStrs(vec![advice.into()]);
    error.insert(ContextKind::Suggested, advice);
    error
}

/// Whether the part of `args` that can be parsed contains a second lock name, which may really be
/// the program.
fn seems_to_name_program(args: &[OsString]) -> bool {
    let help = Arg::new("help")
        .short('h')
        .long("help")
        .action(ArgAction::Count);
    let lenient = Cli::command()
        .no_binary_name(true)
        .ignore_errors(true)
        .mut_subcommand("run", |run| run.disable_help_flag(true).arg(help));
    let matches = lenient.try_get_matches_from(args).unwrap_or_default();
    let Some((_, run)) = matches.subcommand() else {
        return false;
    };
    let count = |id| run.get_raw(id).map_or(0, Iterator::count);
    count("names") >= 1 && count("names") + count("resources") >= 2
}

/// Warns about each option whose time has the unit `M`, because the user has probably meant
/// minutes.
pub(crate) fn warn_of_months(output: Output) {
    let cli = Cli::command();
    let matches = cli.clone().try_get_matches().unwrap_or_default();
    let Some((name, values)) = matches.subcommand() else {
        return;
    };
    let is_time = |option: &&Arg| {
        option
            .get_value_names()
            .is_some_and(|names| names == ["TIME"])
    };
    let options = cli
        .find_subcommand(name)
        .into_iter()
        .flat_map(clap::Command::get_arguments);
    for option in options.filter(is_time) {
        let flag = option.get_long().unwrap_or_default();
        let times = values.get_raw(option.get_id().as_str()).unwrap_or_default();
        for time in times
            .filter_map(OsStr::to_str)
            .filter(|time| time.contains('M'))
        {
            let minutes = time.replace('M', "m");
            output.warn(&format!(
                "--{flag}: the M in `{time}` means months; for minutes, write `{minutes}`"
            ));
        }
    }
}

/// Warns if `name` looks like a pattern.
pub(crate) fn warn_if_pattern(name: &str, output: Output) {
    if name.contains('*') {
        output.warn(
            "names are literal, so `*` matches only itself; `redlock list PREFIX`, without a `*`, \
             shows the locks whose names start with PREFIX",
        );
    }
}
