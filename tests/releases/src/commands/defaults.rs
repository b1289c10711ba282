//! The defaults of flags, as the help of a command shows them.

use std::collections::BTreeMap;

/// The default of each flag that has one.
pub(super) fn read(help: &str) -> BTreeMap<String, String> {
    let mut entries: Vec<String> = Vec::new();
    for line in help.lines() {
        let text = line.trim_start();
        // Descriptions are indented further than the flags that they describe.
        let is_description = text.is_empty() || line.len() - text.len() > 6;
        match entries.last_mut() {
            Some(entry) if is_description => *entry += &format!(" {text}"),
            _ => entries.push(text.to_owned()),
        }
    }
    let flags = entries.iter().filter(|entry| entry.starts_with('-'));
    flags.filter_map(|entry| flag_and_default(entry)).collect()
}

fn flag_and_default(entry: &str) -> Option<(String, String)> {
    let flag = entry.split(' ').find(|word| word.starts_with("--"))?;
    let default = match entry.split_once("[default: ") {
        Some((_, rest)) => rest.split(']').next()?,
        None => entry.split_once("Default: ")?.1.split(". ").next()?,
    };
    let default = default.trim().trim_end_matches('.');
    Some((flag.to_owned(), default.to_owned()))
}

/// Whether two defaults mean the same. A phrase may be reworded, if it keeps its numbers.
pub(super) fn are_same(recorded: &str, present: &str) -> bool {
    if recorded.contains(' ') {
        !present.is_empty() && numbers(recorded) == numbers(present)
    } else {
        recorded == present
    }
}

/// The words with digits.
fn numbers(phrase: &str) -> Vec<&str> {
    let words = phrase.split([' ', ',', ';']);
    words
        .filter(|word| word.bytes().any(|byte| byte.is_ascii_digit()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_help_parser_assigns_each_default_to_the_flag_above_it() {
        let help = "\
Options:
  -t, --ttl <TIME>
          Lease time, see --wait

          [default: 10s]

      --json
          Print JSON

      --wait <TIME>  How long to wait. Default: about 16s. A further sentence
";
        let expected = [("--ttl", "10s"), ("--wait", "about 16s")];
        let expected = expected.map(|(flag, default)| (flag.to_owned(), default.to_owned()));
        assert_eq!(read(help), expected.into());
    }

    #[test]
    fn the_release_check_allows_a_reworded_flag_default_but_no_changed_value() {
        assert!(are_same("5 for each buyer", "5 per buyer"));
        assert!(!are_same("5 for each buyer", "6 for each buyer"));
        assert!(!are_same("on", "off"));
        assert!(!are_same("plain HTTP", ""));
    }
}
