//! Rejects or explains common mistakes in a command line.

use std::ffi::{OsStr, OsString};
use std::net::{IpAddr, SocketAddr};

use clap::error::{ContextKind, ContextValue, ErrorKind};
use clap::{Arg, ArgAction, CommandFactory as _, Parser as _};
use redlock::internals::parse_duration;

use crate::options::{Cli, Command};
use crate::output::{FatalError, NO_SHELL_HINT, Output};

const SEPARATOR_HINT: &str = "put `--` before the program: `redlock run NAME -- PROGRAM ARGS`";

/// Parses `args`, the arguments of this process.
pub(crate) fn parse(args: &[OsString]) -> Result<Cli, clap::Error> {
    let words = own_words(args);
    let invalid = |message: String| clap::Error::raw(ErrorKind::InvalidValue, message + "\n");
    if let Some(flag) = long_flag_with_one_dash(&words) {
        return Err(invalid(format!(
            "the option `{flag}` needs two plain dashes: write `--{flag}`"
        )));
    }
    let asks_for_help = words.first().is_some_and(|word| word == "help")
        || words.iter().any(|word| word == "-h" || word == "--help");
    let error = match Cli::try_parse() {
        Ok(cli) => return Ok(cli),
        Err(error) => with_separator_hint(error, args),
    };
    // clap reads a word like `-sh` as several short flags, and the help would exit with 0.
    if error.kind() == ErrorKind::DisplayHelp && !asks_for_help {
        let message =
            "an argument with one dash contains `h`, so nothing was run; for help, pass `--help`";
        return Err(invalid(message.to_owned()));
    }
    Err(error)
}

/// Returns the arguments before `--`. The later ones belong to the user's command.
fn own_words(args: &[OsString]) -> Vec<String> {
    let own = args.iter().take_while(|arg| *arg != "--");
    own.map(|arg| arg.to_string_lossy().into_owned()).collect()
}

/// Returns the options of the subcommand that `words` start with.
fn options_of_subcommand(words: &[String]) -> Vec<Arg> {
    let cli = Cli::command();
    let subcommand = words.first().and_then(|name| cli.find_subcommand(name));
    let options = subcommand
        .into_iter()
        .flat_map(clap::Command::get_arguments);
    options.cloned().collect()
}

fn has_value_name(option: &Arg, name: &str) -> bool {
    option
        .get_value_names()
        .is_some_and(|names| names == [name])
}

/// Returns a long flag that was written with one dash, or with the typographic dash that an editor
/// makes of two. clap would read `-restart-guard off` as `-r estart-guard` and another lock name.
fn long_flag_with_one_dash(words: &[String]) -> Option<&str> {
    let options = options_of_subcommand(words);
    let mut flags = words
        .iter()
        .filter_map(|word| word.strip_prefix(['-', '–', '—'])?.split('=').next());
    flags.find(|flag| options.iter().any(|option| option.get_long() == Some(flag)))
}

/// Fails if a lock name is probably the rest of an option's value, which a space has split off.
pub(crate) fn reject_split_values(command: &Command, args: &[OsString]) -> Result<(), FatalError> {
    let words = own_words(args);
    let has_nodes_flag = words
        .iter()
        .any(|word| word.split('=').next() == Some("--nodes"));
    let is_run = matches!(command, Command::Run(_));
    // A run must not make a key of a password, wherever its nodes come from.
    let is_stray =
        |name: &String| is_node_url(name) && (has_nodes_flag || is_run && name.contains('@'));
    if command.positional_names().iter().any(is_stray) {
        // Do not show the name, because it may have a password.
        return Err(FatalError::usage(
            "a node URL stands where a lock name belongs; pass the URLs in --nodes, with commas and \
             no spaces. If the URL really is a name, lock it with --resource, and inspect it with \
             the nodes in REDLOCK_NODES",
        ));
    }
    match command {
        // A run needs a name, so its only one cannot be part of a value.
        Command::Run(run) if run.resources().len() > 1 => reject_names_after_options(&words),
        _ => Ok(()),
    }
}

/// Whether `name` has a node's scheme, at its start or after `=` or a comma. The rest need not be
/// valid, as with a password that lacks its percent-encoding.
fn is_node_url(name: &str) -> bool {
    let name = name.to_lowercase();
    let scheme = name
        .split_once("://")
        .and_then(|(start, _)| start.rsplit(['=', ',']).next());
    scheme.is_some_and(|scheme| {
        let is_known = ["redis", "valkey", "unix"].map(|own| scheme.contains(own));
        is_known.contains(&true) && !scheme.contains([':', '/'])
    })
}

/// Fails if the words after an option seem to belong to it, as in `--at-least 1 h`,
/// `--wait 1m 30 s`, `--shared false` or `--nodes URL 10.0.0.2`.
fn reject_names_after_options(words: &[String]) -> Result<(), FatalError> {
    let options = options_of_subcommand(words);
    let parts: Vec<_> = words
        .iter()
        .flat_map(|word| word.splitn(if word.starts_with("--") { 2 } else { 1 }, '='))
        .collect();
    for (index, flag) in parts.iter().enumerate() {
        let is_flag = |option: &&Arg| {
            flag.strip_prefix("--")
                .is_some_and(|long| option.get_long() == Some(long))
        };
        let Some(option) = options.iter().find(is_flag) else {
            continue;
        };
        if let Some((advice, name)) = misplaced_value(option, &parts[index + 1..]) {
            return Err(FatalError::usage(format!(
                "{flag} {advice}, so `{name}` would be a lock name. If it really is one, put it \
                 before the options"
            )));
        }
    }
    Ok(())
}

/// If the words that follow `option` start with more than it takes, returns its rule and the first
/// word too many.
fn misplaced_value<'a>(option: &Arg, following: &[&'a str]) -> Option<(String, &'a str)> {
    if matches!(option.get_action(), ArgAction::SetTrue) {
        let word = following.first()?;
        let is_value = word.to_lowercase().parse::<bool>().is_ok();
        return is_value.then(|| ("takes no value".to_owned(), *word));
    }
    if has_value_name(option, "URLS") {
        let address = leading_address(following.get(1)?)?;
        return Some((
            "takes whole URLs, with commas and no spaces".to_owned(),
            address,
        ));
    }
    if !has_value_name(option, "TIME") && !has_value_name(option, "GUARD") {
        return None;
    }
    let mut times = [2, 3]
        .into_iter()
        .filter_map(|count| following.get(..count));
    let time = times.find(|time| parse_duration(&time.join(" ").to_lowercase()).is_some())?;
    let meant = time.concat().to_lowercase();
    Some((
        format!("takes a time without spaces, such as `{meant}`"),
        time[1],
    ))
}

/// Returns the first entry of the list `word` without its login, if that is an IP address, or a
/// dotted host or `localhost` with a port.
fn leading_address(word: &str) -> Option<&str> {
    let address = word.rsplit('@').next()?.split([',', '/']).next()?;
    let is_host = |host: &str| {
        let is_label = |label: &str| {
            !label.is_empty()
                && label
                    .chars()
                    .all(|letter| letter.is_ascii_alphanumeric() || letter == '-')
        };
        host == "localhost" || host.contains('.') && host.split('.').all(is_label)
    };
    let has_host_and_port = address
        .rsplit_once(':')
        .is_some_and(|(host, port)| is_host(host) && port.parse::<u16>().is_ok());
    let is_ip = address.parse::<IpAddr>().is_ok() || address.parse::<SocketAddr>().is_ok();
    (is_ip || has_host_and_port).then_some(address)
}

/// Adds a hint to the `error` that clap returned for `args`, the arguments of this process. If the
/// user forgets the `--`, clap mistakes the program for a lock name, and the program's options for
/// ours.
fn with_separator_hint(mut error: clap::Error, args: &[OsString]) -> clap::Error {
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
    let is_time = |option: &&Arg| has_value_name(option, "TIME");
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
