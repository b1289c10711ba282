//! The command `stock`: see `cli.rs`, which is a part of the library.

use std::process::ExitCode;

/// Requests are allocated on one thread and freed on another, which mimalloc handles much faster
/// than the system allocator.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    stock::cli::main()
}
