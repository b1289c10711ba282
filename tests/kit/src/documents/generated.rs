//! Reference tables that are generated from the code, and the check that documents show them.

use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write as _};
use std::ops::Range;

use clap::{Arg, Command};

use super::root;

/// With this variable, [`assert_current`] writes instead of comparing.
const UPDATE: &str = "UPDATE_DOCUMENTS";

/// Runs every test that calls [`assert_current`].
const COMMAND: &str = "cargo test --workspace --all-features --lib --bins generated_";

/// Checks that a document has `table` between `<!-- generated: NAME -->` and `<!-- end -->`.
///
/// With `UPDATE_DOCUMENTS` set, writes the table there instead. Call it from a unit test whose name
/// begins with `generated_`, so that one command reaches all tables.
///
/// # Panics
///
/// If the document has another text there, or lacks the two marks.
pub fn assert_current(path: &str, name: &str, table: &str) {
    let updates = std::env::var_os(UPDATE).is_some();
    let opened = File::options()
        .read(true)
        .write(updates)
        .open(root().join(path));
    let mut file = opened.unwrap_or_else(|error| panic!("{path}: {error}"));
    let mut text = read_locked(&mut file).unwrap_or_else(|error| panic!("{path}: {error}"));
    let Some(place) = place_of(name, &text) else {
        panic!("{path} lacks `<!-- generated: {name} -->` or the `<!-- end -->` after it");
    };
    if text[place.clone()] == *table {
        return;
    }
    assert!(
        updates,
        "the table `{name}` in {path} differs from the code. Write it anew:\n\n    {UPDATE}=1 {COMMAND}\n"
    );
    text.replace_range(place, table);
    rewrite(&mut file, &text).unwrap_or_else(|error| panic!("{path}: {error}"));
}

/// Returns a Markdown table.
pub fn table<const N: usize>(
    header: [&str; N],
    rows: impl IntoIterator<Item = [String; N]>,
) -> String {
    let mut table = format!("| {} |\n{}|\n", header.join(" | "), "|---".repeat(N));
    for row in rows {
        let cells = row.map(|cell| escaped(&cell));
        table += &format!("| {} |\n", cells.join(" | "));
    }
    table
}

/// Returns the table of the subcommands of a program.
#[must_use]
pub fn commands(program: &Command) -> String {
    let rows = subcommands(program).into_iter().map(|(name, command)| {
        let purpose = command.get_about().map(ToString::to_string);
        [
            format!("`{} {name}`", program.get_name()),
            purpose.unwrap_or_default(),
        ]
    });
    table(["command", "purpose"], rows)
}

/// Returns the table of the `wanted` flags. A flag that several subcommands share has one row.
pub fn flags(program: &Command, wanted: impl Fn(&Arg) -> bool) -> String {
    let mut flags: Vec<([String; 3], Vec<String>)> = Vec::new();
    for (name, command) in subcommands(program) {
        let shown = command
            .get_arguments()
            .filter(|arg| !arg.is_positional() && !arg.is_hide_set() && wanted(arg));
        for cells in shown.map(flag_cells) {
            match flags.iter_mut().find(|(known, _)| *known == cells) {
                Some((_, names)) => names.push(name.clone()),
                None => flags.push((cells, vec![name.clone()])),
            }
        }
    }
    let rows = flags
        .into_iter()
        .map(|([flag, default, meaning], names)| [flag, names.join(", "), default, meaning]);
    table(["flag", "commands", "default", "meaning"], rows)
}

/// Returns the cells that describe a flag: its name, its default and its meaning.
#[must_use]
pub fn flag_cells(arg: &Arg) -> [String; 3] {
    let flag = format!("`--{}`", arg.get_long().unwrap_or_default());
    let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
    // A default that clap does not know is a part of the help.
    if let Some((start, rest)) = help.split_once(" [default: ")
        && let Some((default, end)) = rest.split_once(']')
    {
        return [flag, default.to_owned(), format!("{start}{end}")];
    }
    let default = match arg.get_default_values() {
        [value] if !value.is_empty() => format!("`{}`", value.to_string_lossy()),
        _ => String::new(),
    };
    [flag, default, help]
}

/// Returns the subcommands that have none of their own, each with its words after the program's
/// name.
fn subcommands(parent: &Command) -> Vec<(String, &Command)> {
    let mut found = Vec::new();
    for command in parent.get_subcommands() {
        let name = command.get_name();
        if command.is_hide_set() {
            continue;
        }
        if !command.has_subcommands() {
            found.push((name.to_owned(), command));
        }
        for (words, inner) in subcommands(command) {
            found.push((format!("{name} {words}"), inner));
        }
    }
    found
}

/// Escapes what would end a cell, or begin a link or an HTML tag.
fn escaped(cell: &str) -> String {
    let mut text = String::new();
    let mut is_code = false;
    for character in cell.chars() {
        match character {
            '`' => is_code = !is_code,
            '|' => text.push('\\'),
            '[' | ']' | '<' if !is_code => text.push('\\'),
            _ => {}
        }
        text.push(if character == '\n' { ' ' } else { character });
    }
    text
}

/// Finds the text between the marks of a table.
fn place_of(name: &str, text: &str) -> Option<Range<usize>> {
    let mark = format!("<!-- generated: {name} -->\n");
    let start = text.find(&mark)? + mark.len();
    let end = start + text[start..].find("<!-- ")?;
    text[end..]
        .starts_with("<!-- end -->")
        .then_some(start..end)
}

/// Locks the file until it is closed, because other tests may write other tables of it.
fn read_locked(file: &mut File) -> io::Result<String> {
    file.lock()?;
    let mut text = String::new();
    file.read_to_string(&mut text)?;
    Ok(text)
}

fn rewrite(file: &mut File, text: &str) -> io::Result<()> {
    file.rewind()?;
    file.write_all(text.as_bytes())?;
    file.set_len(text.len() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_generated_table_without_an_end_marker_does_not_swallow_the_next_one() {
        let text = "<!-- generated: a -->\nprose\n<!-- generated: b -->\nrows\n<!-- end -->\n";
        assert_eq!(place_of("a", text), None);
        assert_eq!(
            place_of("b", text).map(|place| &text[place]),
            Some("rows\n")
        );
    }

    #[test]
    fn markdown_characters_in_table_cells_are_escaped() {
        assert_eq!(escaped("a|b\n[c] <d> `[e]`"), r"a\|b \[c\] \<d> `[e]`");
    }
}
