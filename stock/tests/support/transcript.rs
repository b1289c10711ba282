//! Plays a transcript against the program. `tests/README.md` describes the format.

mod request;
pub(crate) mod shop;
mod step;

use std::time::{Duration, Instant};

use testkit::{PATIENCE, is_like};

use self::request::Requests;
use self::shop::{Setup, Shop};
use self::step::Step;

/// What a step should have got, and what it got.
struct Mismatch {
    expected: String,
    real: String,
}

/// Plays a file of this crate.
pub(crate) async fn play_file(path: &str, setup: Setup) {
    let text = std::fs::read_to_string(path).unwrap();
    if let Err(failure) = play(&format!("stock/{path}"), &text, setup).await {
        panic!("{failure}");
    }
}

/// Plays the steps, and describes the first one that fails.
pub(crate) async fn play(file: &str, text: &str, setup: Setup) -> Result<(), String> {
    let mut player = Player {
        shop: Shop::open(setup).await,
        requests: Requests::new(setup),
    };
    let end = Step {
        line: text.lines().count(),
        head: "new shop".to_owned(),
        rest: Vec::new(),
    };
    let mut steps = step::parse(text).into_iter().chain([end]).peekable();
    while let Some(Step { line, head, rest }) = steps.next() {
        println!("{line}: {head:.200}");
        let failure = |Mismatch { expected, real }| {
            format!("{file}:{line}: {head:.200}\nexpected: {expected}\n     got: {real}")
        };
        player.step(&head, &rest).await.map_err(failure)?;
        if head == "new shop" && steps.peek().is_some() {
            player.shop = Shop::open(setup).await;
        }
    }
    Ok(())
}

struct Player {
    shop: Shop,
    requests: Requests,
}

impl Player {
    async fn step(&mut self, head: &str, rest: &[String]) -> Result<(), Mismatch> {
        let (word, argument) = head.split_once(' ').unwrap_or((head, ""));
        match word {
            "GET" | "POST" | "PUT" => self.requests.check(&mut self.shop, head, rest).await,
            "until" => self.until(argument, rest).await,
            "$" => self.command(argument, rest),
            "file" => {
                let lines = String::from_iter(rest.iter().map(|line| format!("{line}\n")));
                std::fs::write(self.shop.shell.path(argument), lines).unwrap();
                Ok(())
            }
            "sql" => {
                let (statement, expected) = split_at_arrow(argument);
                let rows = self.shop.backend.query(statement).await;
                let cells = rows.into_iter().flatten().map(Option::unwrap_or_default);
                compare(expected, &Vec::from_iter(cells).join(" "))
            }
            "levels" => compare(split_at_arrow(head).1, &self.shop.levels().await),
            "expire" => {
                let (order, condition) = argument.split_once(" where ").unwrap_or((argument, "1"));
                let count = self.shop.expire(order, condition).await;
                compare(
                    "a hold to expire",
                    ["none", "a hold to expire"][count.min(1)],
                )
            }
            "new" => self.command(&self.shop.final_check(), &[]),
            _ => compare("a request, a command or a directive", word),
        }
    }

    async fn until(&mut self, head: &str, rest: &[String]) -> Result<(), Mismatch> {
        let started = Instant::now();
        loop {
            let outcome = self.requests.check(&mut self.shop, head, rest).await;
            if outcome.is_ok() || started.elapsed() > PATIENCE {
                return outcome;
            }
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    }

    /// Standard output may have more lines than the transcript shows, but standard error may not.
    fn command(&mut self, head: &str, shown: &[String]) -> Result<(), Mismatch> {
        let (command, status) = split_at_arrow(head);
        let status = if status.is_empty() { "0" } else { status };
        let outcome = self.shop.shell.run(command);
        let real_status = outcome
            .status
            .map_or("none".to_owned(), |code| code.to_string());
        let real_errors = Vec::from_iter(outcome.errors.lines().map(|line| format!("! {line}")));
        let (errors, out): (Vec<_>, Vec<_>) = shown.iter().partition(|line| line.starts_with("! "));

        let mut real_out = outcome.out.lines();
        let has_out = out
            .iter()
            .all(|line| real_out.any(|real| is_like(real, line)));
        let mut pairs = real_errors.iter().zip(&errors);
        let has_errors =
            real_errors.len() == errors.len() && pairs.all(|(real, line)| is_like(real, line));
        if status == real_status && has_out && has_errors {
            return Ok(());
        }
        Err(Mismatch {
            expected: format!("status {status}\n{}", shown.join("\n")),
            real: format!(
                "status {real_status}\n{}{}",
                outcome.out,
                real_errors.join("\n")
            ),
        })
    }
}

/// Separates what a step does from what it expects.
fn split_at_arrow(text: &str) -> (&str, &str) {
    let (action, expected) = text.split_once("->").unwrap_or((text, ""));
    (action.trim(), expected.trim())
}

fn compare(expected: &str, real: &str) -> Result<(), Mismatch> {
    if is_like(real, expected) {
        return Ok(());
    }
    Err(Mismatch {
        expected: expected.to_owned(),
        real: real.to_owned(),
    })
}
