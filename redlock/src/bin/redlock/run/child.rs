//! Starts the command as `execvp` would, and explains why it cannot be started.

use std::ffi::{CString, OsStr, OsString};
use std::fs::File;
use std::io::{self, Read as _};
use std::os::fd::RawFd;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::spawn::{PosixSpawnAttr, PosixSpawnFileActions, PosixSpawnFlags, posix_spawnp};
use nix::sys::signal::{SigSet, Signal};
use nix::unistd::Pid;
use rustix::fs::{Access, AtFlags, CWD, accessat};

use crate::output::FatalError;

/// The kernel reads this much of a script's first line.
const MAX_SHEBANG_BYTES: u64 = 256;
/// Where the C library looks for a program if `PATH` is not set.
const DEFAULT_PATH: &str = if cfg!(target_env = "musl") {
    "/usr/local/bin:/bin:/usr/bin"
} else {
    "/bin:/usr/bin"
};

/// Starts the command with `input` as its standard input. The command joins the process group
/// `group`, or gets its own group if that is `None`.
pub(crate) fn start(command: &[OsString], input: RawFd, group: Option<Pid>) -> nix::Result<Pid> {
    let (program, args) = command.split_first().ok_or(Errno::ENOENT)?;
    match spawn(command, input, group) {
        // Run a text file without `#!` as a shell script, as `execvp` does.
        Err(Errno::ENOEXEC) => {
            let is_text = |file: &PathBuf| first_line(file).is_some_and(|line| !line.contains(&0));
            let script = find_executable(program)
                .filter(is_text)
                .ok_or(Errno::ENOEXEC)?;
            let shell = ["/bin/sh".into(), "--".into(), script.into()];
            spawn(&[&shell, args].concat(), input, group)
        }
        started => started,
    }
}

/// Fails if [`start`] is sure to fail, because the program or its interpreter is missing or not
/// executable.
pub(crate) fn check_startable(command: &[OsString]) -> Result<(), FatalError> {
    let program = command.first().cloned().unwrap_or_default();
    let mut error = Errno::ENOENT;
    for file in candidate_paths(&program) {
        match predict_exec_error(&file).or_else(|| predict_interpreter_exec_error(&file)) {
            None => return check_env_shebang(&file),
            // Keep the error of an earlier file if this file is missing. Like `execvp`, we report a
            // forbidden file rather than a missing one.
            Some(Errno::ENOENT) => {}
            Some(other) => error = other,
        }
    }
    Err(start_error(&program, &error.into()))
}

/// Fails if the script starts with a line such as `#!/usr/bin/env python3`, and that program is not
/// in `PATH`. The system would start `env` successfully, but the job would not run.
fn check_env_shebang(script: &Path) -> Result<(), FatalError> {
    let line = untruncated_first_line(script).unwrap_or_default();
    let words: Vec<_> = shebang_words(&line).collect();
    let [b"/usr/bin/env" | b"/bin/env", name, ..] = words[..] else {
        return Ok(());
    };
    // Search `PATH` only if the word after `env` is a plain program name. An option (`-S`) or an
    // assignment (`PATH=…`) can change where `env` looks for the program.
    let is_plain = !name.starts_with(b"-") && !name.contains(&b'=');
    let name = OsStr::from_bytes(name);
    if is_plain && find_executable(name).is_none() {
        return Err(start_error(name, &Errno::ENOENT.into()));
    }
    Ok(())
}

/// Returns the error that executing `file` would cause, or `None` if it might succeed.
fn predict_exec_error(file: &Path) -> Option<Errno> {
    match accessat(CWD, file, Access::EXEC_OK, AtFlags::EACCESS) {
        Ok(()) => (!file.is_file()).then_some(Errno::EACCES),
        Err(rustix::io::Errno::ACCESS) => Some(Errno::EACCES),
        Err(rustix::io::Errno::NOENT) => Some(Errno::ENOENT),
        Err(_) => None,
    }
}

fn predict_interpreter_exec_error(script: &Path) -> Option<Errno> {
    let line = untruncated_first_line(script)?;
    predict_exec_error(Path::new(OsStr::from_bytes(shebang_interpreter(&line)?)))
}

/// Returns the interpreter named on a script's first `line`.
fn shebang_interpreter(line: &[u8]) -> Option<&[u8]> {
    shebang_words(line).next()
}

/// Returns the words that follow the `#!` in `line`.
fn shebang_words(line: &[u8]) -> impl Iterator<Item = &[u8]> {
    let words = line.strip_prefix(b"#!").unwrap_or_default();
    let words = words.split(|byte| b" \t".contains(byte));
    words.filter(|word| !word.is_empty())
}

/// Returns the fatal error to report when starting `program` failed with `error`.
pub(crate) fn start_error(program: &OsStr, error: &io::Error) -> FatalError {
    let name = program.to_string_lossy();
    match find_executable(program).and_then(|file| explain_interpreter_error(&file, error)) {
        Some(cause) => FatalError::command_not_started(&name, &io::Error::other(cause)),
        None => FatalError::command_not_started(&name, error),
    }
}

/// Explains an error that seems to be about `file`, but is really about its interpreter or its
/// dynamic loader.
fn explain_interpreter_error(file: &Path, error: &io::Error) -> Option<String> {
    let is_missing = error.kind() == io::ErrorKind::NotFound;
    let line = first_line(file)?;
    if !line.starts_with(b"#!") {
        return is_missing.then(|| "its dynamic loader does not exist".to_owned());
    }
    let interpreter = shebang_interpreter(&line)?;
    let shown = interpreter.escape_ascii();
    if is_missing && interpreter.ends_with(b"\r") {
        Some(format!(
            "its interpreter `{shown}` does not exist, because the script has Windows line endings"
        ))
    } else if is_missing {
        Some(format!("its interpreter `{shown}` does not exist"))
    } else {
        Some(format!("its interpreter `{shown}`: {error}"))
    }
}

/// Spawns the command with `posix_spawnp`. `std::process::Command` is not an option, because it
/// would pass this process's blocked signals on to the child.
fn spawn(command: &[OsString], input: RawFd, group: Option<Pid>) -> nix::Result<Pid> {
    let mut files = PosixSpawnFileActions::init()?;
    files.add_dup2(input, 0)?;
    files.add_close(input)?;
    let mut attributes = PosixSpawnAttr::init()?;
    attributes.set_sigmask(&SigSet::empty())?;
    // Restore the default action of SIGPIPE. Rust programs ignore that signal, and the child would
    // inherit this.
    attributes.set_sigdefault(&Signal::SIGPIPE.into())?;
    attributes.set_pgroup(group.unwrap_or(Pid::from_raw(0)))?;
    attributes.set_flags(
        PosixSpawnFlags::POSIX_SPAWN_SETSIGMASK
            | PosixSpawnFlags::POSIX_SPAWN_SETSIGDEF
            | PosixSpawnFlags::POSIX_SPAWN_SETPGROUP,
    )?;
    let args = c_strings(command.iter().map(|word| word.as_bytes().to_vec()))?;
    let variables = c_strings(
        std::env::vars_os().map(|(name, value)| [name.as_bytes(), b"=", value.as_bytes()].concat()),
    )?;
    let program = args.first().ok_or(Errno::ENOENT)?;
    posix_spawnp(program, &files, &attributes, &args, &variables)
}

fn c_strings(texts: impl Iterator<Item = Vec<u8>>) -> nix::Result<Vec<CString>> {
    texts
        .map(|text| CString::new(text).map_err(|_| Errno::EINVAL))
        .collect()
}

/// Returns the file that the system runs for `program`.
fn find_executable(program: &OsStr) -> Option<PathBuf> {
    let mut files = candidate_paths(program).into_iter();
    files.find(|file| file.is_file() && is_executable(file))
}

/// Returns the paths that the system tries for `program`, in the order in which it tries them.
fn candidate_paths(program: &OsStr) -> Vec<PathBuf> {
    if program.is_empty() || program.as_bytes().contains(&b'/') {
        return vec![program.into()];
    }
    let path = std::env::var_os("PATH").unwrap_or_else(|| DEFAULT_PATH.into());
    let folders = std::env::split_paths(&path);
    folders.map(|folder| folder.join(program)).collect()
}

fn is_executable(file: &Path) -> bool {
    rustix::fs::access(file, Access::EXEC_OK).is_ok()
}

/// Returns the file's first line, or `None` if it is so long that it may have been cut off in the
/// middle of a program name.
fn untruncated_first_line(file: &Path) -> Option<Vec<u8>> {
    first_line(file).filter(|line| (line.len() as u64) < MAX_SHEBANG_BYTES)
}

fn first_line(file: &Path) -> Option<Vec<u8>> {
    let mut start = Vec::new();
    let file = File::open(file).ok()?;
    file.take(MAX_SHEBANG_BYTES).read_to_end(&mut start).ok()?;
    let line = start.split(|byte| *byte == b'\n').next()?;
    Some(line.to_vec())
}
