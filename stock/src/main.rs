//! The command `stock`: see `cli.rs`, which is a part of the library.

use std::process::ExitCode;

fn main() -> ExitCode {
    stock::cli::main()
}
