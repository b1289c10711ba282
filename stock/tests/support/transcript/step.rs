//! Splits a transcript into steps.

/// A line, and the indented lines below it.
pub(super) struct Step {
    pub(super) line: usize,
    pub(super) head: String,
    pub(super) rest: Vec<String>,
}

pub(super) fn parse(text: &str) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    let mut lines = (1..).zip(text.lines());
    while let Some((line, text)) = lines.next() {
        let mut text = text.to_owned();
        while let Some(start) = text.strip_suffix('\\') {
            let (_, next) = lines.next().unwrap_or_default();
            text = format!("{start}{}", next.trim_start());
        }
        if text.is_empty() || text.starts_with('#') {
            continue;
        }
        let text = with_repeats(&text);
        match (text.strip_prefix("  "), steps.last_mut()) {
            (Some(indented), Some(step)) => step.rest.push(indented.to_owned()),
            _ => steps.push(Step {
                line,
                head: text,
                rest: Vec::new(),
            }),
        }
    }
    steps
}

/// Writes out each `<<TEXT>>*N`. In the text, `#` counts from 1, and `\n` is a line break.
fn with_repeats(line: &str) -> String {
    let Some((start, end)) = line.split_once(">>*") else {
        return line.to_owned();
    };
    let (before, text) = start.rsplit_once("<<").expect(line);
    let after = end.trim_start_matches(|character: char| character.is_ascii_digit());
    let count: usize = end.strip_suffix(after).unwrap().parse().expect(line);
    let copies = (1..=count).map(|number| text.replace('#', &number.to_string()));
    let copies = String::from_iter(copies).replace("\\n", "\n");
    format!("{before}{copies}{}", with_repeats(after))
}
