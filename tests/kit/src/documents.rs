//! The Markdown files of this project, tested like a reader would use them: all commands of a file
//! run in one shell, in order.

mod generated;
mod links;

use std::fs;
use std::path::{Path, PathBuf};

pub use self::generated::{assert_current, commands, flag_cells, flags, table};
use crate::shell::{Shell, is_like};

/// The beginnings of commands that [`Document::run`] leaves out, each with the test that runs them.
const ELSEWHERE: [(&str, &str); 4] = [
    ("UPDATE_DOCUMENTS=1 cargo ", "the tests `generated_…`"),
    ("cargo ", "xtask/tests/commands.rs"),
    ("docker compose ", "stock/tests/containers/compose.rs"),
    (
        "(set -a; . ./.env.sample;",
        "stock/tests/containers/compose.rs",
    ),
];

/// A Markdown file.
#[derive(Debug)]
pub struct Document {
    path: PathBuf,
    /// The text outside of blocks.
    pub text: String,
    /// The fenced blocks, in order.
    pub blocks: Vec<Block>,
}

/// A fenced block.
#[derive(Debug)]
pub struct Block {
    /// The word after the fence. Empty for a drawing.
    pub language: String,
    /// The lines in between.
    pub text: String,
}

/// A command, and its output in the document. Empty if the document shows none.
#[derive(Debug)]
struct Step {
    command: String,
    answer: String,
}

impl Document {
    /// Reads a file of the project.
    ///
    /// # Panics
    ///
    /// If there is no such file.
    #[must_use]
    pub fn read(path: &str) -> Self {
        let path = root().join(path);
        let file =
            fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
        let (mut text, mut blocks, mut inside) = (String::new(), Vec::new(), None::<Block>);
        for line in file.lines() {
            match (line.strip_prefix("```"), &mut inside) {
                (Some(language), None) => {
                    inside = Some(Block {
                        language: language.to_owned(),
                        text: String::new(),
                    });
                }
                (Some(_), Some(_)) => blocks.extend(inside.take()),
                (None, Some(block)) => block.text += &format!("{line}\n"),
                (None, None) => text += &format!("{line}\n"),
            }
        }
        Self { path, text, blocks }
    }

    /// The commands of this program in the text.
    pub fn commands_of(&self, program: &str) -> impl Iterator<Item = &str> {
        let quoted = self.text.split('`').skip(1).step_by(2);
        quoted.filter(move |code| {
            code.strip_prefix(program)
                .is_some_and(|rest| rest.starts_with(' '))
        })
    }

    /// The first line of each command in a block.
    pub fn block_commands(&self) -> impl Iterator<Item = &str> {
        self.blocks
            .iter()
            .flat_map(|block| block.text.lines())
            .filter_map(|line| line.strip_prefix("$ "))
    }

    /// The arguments of each `cargo` command, from blocks and sentences.
    pub fn cargo_commands(&self) -> impl Iterator<Item = Vec<String>> {
        let commands = self.block_commands().chain(self.commands_of("cargo"));
        let commands = commands.filter_map(|command| command.strip_prefix("cargo "));
        let commands = commands.filter_map(|command| command.split(['#', '&']).next());
        commands.map(|command| command.split_whitespace().map(str::to_owned).collect())
    }

    /// The arguments after `--` of each command `cargo bench -p PACKAGE`, with `--bench NAME` or
    /// without that option.
    #[must_use]
    pub fn bench_arguments(&self, package: &str, name: Option<&str>) -> Vec<Vec<String>> {
        let is_named = |words: &Vec<String>| {
            let mut option = words.iter().skip_while(|word| *word != "--bench");
            option.nth(1).map(String::as_str) == name
        };
        let benches = self
            .cargo_commands()
            .filter(|words| words.iter().take(3).eq(["bench", "-p", package]))
            .filter(is_named);
        benches
            .map(|words| {
                words
                    .into_iter()
                    .skip_while(|word| word != "--")
                    .skip(1)
                    .collect()
            })
            .collect()
    }

    /// The blocks in this language.
    pub fn in_language(&self, language: &str) -> impl Iterator<Item = &Block> {
        self.blocks
            .iter()
            .filter(move |block| block.language == language)
    }

    /// Runs the commands of all `console` blocks in one shell, after `before`. Each must succeed,
    /// and print what the document shows. There, `…` stands for any text. `here` replaces names in
    /// the document by those on this machine.
    ///
    /// # Panics
    ///
    /// If a command fails, or prints something else.
    pub fn run(&self, before: &str, here: &[(&str, &str)]) {
        let mut shell = Shell::start(before);
        let steps = self.in_language("console").flat_map(Block::steps);
        for Step { command, answer } in steps.filter(Step::is_for_us) {
            let outcome = shell.run(&translated(&command, here));
            println!("$ {command}\n{}{}", outcome.out, outcome.errors);
            let page = self.path.display();
            assert_eq!(outcome.status, Some(0), "`{command}` in {page}");
            let answer = translated(&answer, here);
            assert!(
                answer.is_empty() || is_like(outcome.out.trim(), answer.trim()),
                "`{command}` in {page} does not answer\n{answer}"
            );
        }
    }
}

impl Block {
    /// Splits a block into commands and their output. Commands begin with `$`.
    fn steps(&self) -> Vec<Step> {
        let mut steps: Vec<Step> = Vec::new();
        for line in self.text.lines() {
            match (line.strip_prefix("$ "), steps.last_mut()) {
                (Some(command), _) => steps.push(Step {
                    command: command.to_owned(),
                    answer: String::new(),
                }),
                (None, Some(step)) if step.continues() => step.command += &format!("\n{line}"),
                (None, Some(step)) => step.answer += &format!("{line}\n"),
                (None, None) => panic!("a console block begins with `$`, not with {line}"),
            }
        }
        steps
    }
}

impl Step {
    /// Whether the next line belongs to the command: after a `\`, or inside single quotes.
    fn continues(&self) -> bool {
        let without_comment = self.command.split(" # ").next().unwrap_or_default();
        self.command.ends_with('\\') || without_comment.matches('\'').count() % 2 == 1
    }

    fn is_for_us(&self) -> bool {
        let left_out = ELSEWHERE
            .iter()
            .find(|(start, _)| self.command.starts_with(start));
        if let Some((_, test)) = left_out {
            println!("NOT RUN {}: see {test}", self.command);
        }
        left_out.is_none()
    }
}

/// The paths of all Markdown files of the project, except for the history of versions.
#[must_use]
pub fn all() -> Vec<String> {
    let mut files = files(".md");
    files.retain(|file| file != "CHANGELOG.md");
    files
}

/// The paths of all files with this ending, without build results.
#[must_use]
pub fn files(ending: &str) -> Vec<String> {
    let root = root();
    let (mut folders, mut files) = (vec![root.clone()], Vec::new());
    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).into_iter().flatten().flatten() {
            let (path, name) = (
                entry.path(),
                entry.file_name().to_string_lossy().into_owned(),
            );
            if path.is_dir() && name != "target" && !name.starts_with('.') {
                folders.push(path);
            } else if name.ends_with(ending) {
                files.extend(
                    path.strip_prefix(&root)
                        .map(|path| path.display().to_string()),
                );
            }
        }
    }
    files.sort();
    files
}

/// The root of the workspace.
#[must_use]
pub fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .ancestors()
        .nth(2)
        .map(Path::to_owned)
        .unwrap_or_default()
}

fn translated(text: &str, here: &[(&str, &str)]) -> String {
    here.iter().fold(text.to_owned(), |text, (theirs, ours)| {
        text.replace(theirs, ours)
    })
}
