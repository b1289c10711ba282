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

use crate::output::Failure;

/// The kernel reads this much of a script's first line.
const FIRST_LINE: u64 = 256;

/// Starts the command, with `input` as its standard input. It joins the process group `group`,
/// or gets one of its own.
pub(crate) fn start(command: &[OsString], input: RawFd, group: Option<Pid>) -> nix::Result<Pid> {
    let (program, args) = command.split_first().ok_or(Errno::ENOENT)?;
    match spawn(command, input, group) {
        // A text without `#!` is a shell script.
        Err(Errno::ENOEXEC) => {
            let is_text = |file: &PathBuf| first_line(file).is_some_and(|line| !line.contains(&0));
            let script = locate(program).filter(is_text).ok_or(Errno::ENOEXEC)?;
            let shell = ["/bin/sh".into(), "--".into(), script.into()];
            spawn(&[&shell, args].concat(), input, group)
        }
        started => started,
    }
}

/// Returns the failure for a command that the system has refused with `error`.
pub(crate) fn refusal(program: &OsStr, error: &io::Error) -> Failure {
    let name = program.to_string_lossy();
    match locate(program).and_then(|file| cause(&file, error)) {
        Some(cause) => Failure::not_started(&name, &io::Error::other(cause)),
        None => Failure::not_started(&name, error),
    }
}

/// Explains an error that is not about `file` itself, although it seems so.
fn cause(file: &Path, error: &io::Error) -> Option<String> {
    let is_missing = error.kind() == io::ErrorKind::NotFound;
    let line = first_line(file)?;
    let Some(rest) = line.strip_prefix(b"#!") else {
        return is_missing.then(|| "its dynamic loader does not exist".to_owned());
    };
    let mut words = rest.split(|byte| b" \t".contains(byte));
    let interpreter = words.find(|word| !word.is_empty())?;
    let shown = interpreter.escape_ascii();
    if is_missing && interpreter.ends_with(b"\r") {
        Some(format!(
            "its interpreter `{shown}` does not exist, because the script has Windows line ends"
        ))
    } else if is_missing {
        Some(format!("its interpreter `{shown}` does not exist"))
    } else {
        is_executable(file).then(|| format!("its interpreter `{shown}`: {error}"))
    }
}

/// `std` cannot do this: it passes the blocked signals of this process on to the child.
fn spawn(command: &[OsString], input: RawFd, group: Option<Pid>) -> nix::Result<Pid> {
    let mut files = PosixSpawnFileActions::init()?;
    files.add_dup2(input, 0)?;
    files.add_close(input)?;
    let mut attributes = PosixSpawnAttr::init()?;
    attributes.set_sigmask(&SigSet::empty())?;
    // Every Rust program ignores SIGPIPE.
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
fn locate(program: &OsStr) -> Option<PathBuf> {
    if program.as_bytes().contains(&b'/') {
        return Some(PathBuf::from(program)).filter(|file| file.is_file());
    }
    let path = std::env::var_os("PATH").unwrap_or_else(|| "/bin:/usr/bin".into());
    std::env::split_paths(&path)
        .map(|folder| folder.join(program))
        .find(|file| file.is_file() && is_executable(file))
}

fn is_executable(file: &Path) -> bool {
    rustix::fs::access(file, rustix::fs::Access::EXEC_OK).is_ok()
}

fn first_line(file: &Path) -> Option<Vec<u8>> {
    let mut start = Vec::new();
    let file = File::open(file).ok()?;
    file.take(FIRST_LINE).read_to_end(&mut start).ok()?;
    let line = start.split(|byte| *byte == b'\n').next()?;
    Some(line.to_vec())
}
