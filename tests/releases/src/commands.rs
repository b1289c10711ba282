//! The commands, flags, defaults and variables of a program, as its help shows them.

mod defaults;

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use serde::{Deserialize, Serialize};

use crate::{Release, programs};

/// The file of a release, with a line for each command, such as `stock logs prune`, and its
/// [`Offer`].
pub const FILE: &str = "commands.jsonl";

/// What one command accepts.
#[derive(Debug, Serialize, Deserialize)]
pub struct Offer {
    flags: BTreeSet<String>,
    defaults: BTreeMap<String, String>,
    variables: BTreeSet<String>,
}

/// All commands of the program `name`.
pub async fn list(name: &str, program: &Path) -> anyhow::Result<BTreeMap<String, Offer>> {
    let mut found = BTreeMap::new();
    let mut unread = vec![name.to_owned()];
    while let Some(command) = unread.pop() {
        let help = help(program, &command).await?;
        unread.extend(subcommands(&help).map(|word| format!("{command} {word}")));
        found.insert(command, offer(&help));
    }
    Ok(found)
}

/// What the program `name` of a release accepted, and `program` does not, or with another default.
pub async fn gone(release: &Release, name: &str, program: &Path) -> anyhow::Result<Vec<String>> {
    let mut recorded: Vec<(String, Offer)> = release.lines(FILE)?;
    recorded.retain(|(command, _)| command.split(' ').next() == Some(name));
    anyhow::ensure!(!recorded.is_empty(), "{FILE} does not have `{name}`");
    let present = list(name, program).await?;
    let mut gone = Vec::new();
    for (command, recorded) in recorded {
        let Some(shown) = present.get(&command) else {
            gone.push(format!("`{command}` is gone"));
            continue;
        };
        let flags = recorded.flags.difference(&shown.flags);
        gone.extend(flags.map(|flag| format!("`{command}` has no flag {flag}")));
        gone.extend(changed_defaults(&command, &recorded, shown));
        let variables = recorded.variables.difference(&shown.variables);
        gone.extend(variables.map(|variable| format!("`{command}` has no variable {variable}")));
    }
    Ok(gone)
}

fn changed_defaults(command: &str, recorded: &Offer, shown: &Offer) -> Vec<String> {
    let mut changed = Vec::new();
    for (flag, old) in &recorded.defaults {
        let new = shown.defaults.get(flag).map_or("", String::as_str);
        if shown.flags.contains(flag) && !defaults::are_same(old, new) {
            changed.push(format!(
                "the default of `{command} {flag}` is `{new}`, and was `{old}`"
            ));
        }
    }
    changed
}

async fn help(program: &Path, command: &str) -> anyhow::Result<String> {
    let mut call = programs::command(program);
    call.args(command.split(' ').skip(1)).arg("--help");
    Ok(String::from_utf8(programs::output(call).await?.stdout)?)
}

fn subcommands(help: &str) -> impl Iterator<Item = &str> {
    let section = help.lines().skip_while(|line| *line != "Commands:").skip(1);
    section
        .take_while(|line| !line.is_empty())
        .filter(|line| !line.starts_with("   "))
        .filter_map(|line| line.split_whitespace().next())
        .filter(|word| *word != "help")
}

fn offer(help: &str) -> Offer {
    // Descriptions are indented further than the flags that they describe.
    let options = help.lines().filter(|line| {
        let indent = line.len() - line.trim_start().len();
        (2..=6).contains(&indent)
    });
    let flags = options.flat_map(|line| {
        let words = line.split([' ', ',', '[']).filter(|word| !word.is_empty());
        words.take_while(|word| word.starts_with('-') && *word != "-")
    });
    let words = help.split(|letter: char| !letter.is_ascii_uppercase() && letter != '_');
    let is_variable = |word: &&str| {
        let (start, rest) = word.split_once('_').unwrap_or_default();
        ["DATABASE", "REDIS", "REDLOCK", "RUST", "STOCK"].contains(&start) && !rest.is_empty()
    };
    Offer {
        flags: flags.map(str::to_owned).collect(),
        defaults: defaults::read(help),
        variables: words.filter(is_variable).map(str::to_owned).collect(),
    }
}
