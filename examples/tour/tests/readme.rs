//! The tour prints what the README shows, on one screen.

use std::process::Command;

fn tour() -> String {
    let output = Command::new(env!("CARGO_BIN_EXE_tour")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn the_readme_shows_the_current_output_of_the_tour_example() {
    let readme = include_str!("../../../README.md");
    let (_, rest) = readme.split_once("$ cargo run -p tour\n").unwrap();
    let (shown, _) = rest.split_once("```").unwrap();
    let printed = tour();
    assert!(printed == shown, "the README should show:\n{printed}");
}

#[test]
fn the_output_of_the_tour_example_fits_an_80_by_24_terminal() {
    let printed = tour();
    assert!(printed.lines().count() + 2 <= 24, "{printed}");
    for line in printed.lines() {
        assert!(line.chars().count() <= 80, "{line}");
    }
}
