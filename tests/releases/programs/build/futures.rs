//! Writes a call of each function in an API listing that returns a future of an unnamed type.
//!
//! The listing itself says whether a named type is `Send`, also that of an `IntoFuture`. It cannot
//! say so for an `async fn`, where the body decides.

use std::collections::BTreeSet;

use anyhow::{Context, bail};

/// An argument for each generic parameter. The compiler infers the types of the others.
const GENERIC_ARGUMENTS: [(&str, &str); 6] = [
    ("&N", "any::<&redlock::SimNode>()"),
    ("impl AsyncFnOnce(&Lease) -> T", "async |_| ()"),
    ("impl Into<RecordName>", "any::<stock::RecordName>()"),
    ("impl Into<Resource>", "any::<String>()"),
    (
        "impl IntoIterator<Item = impl Into<NewRecord>>",
        "any::<Vec<stock::NewRecord>>()",
    ),
    ("impl Node", "any::<redlock::SimNode>()"),
];

/// A function with the calls for the crate `name`, one in each line.
pub(crate) fn calls(name: &str, listing: &str) -> anyhow::Result<String> {
    let mut calls = BTreeSet::new();
    for signature in listing.lines().filter_map(signature_with_future) {
        let call = call(signature, listing).with_context(|| format!("cannot call {signature}"))?;
        calls.insert(format!("    stays_send({call});\n"));
    }
    if calls.is_empty() {
        bail!("the listing of {name} has no async function");
    }
    Ok(format!("fn {name}() {{\n{}}}\n", String::from_iter(calls)))
}

/// The part of a line after `fn`.
fn signature_with_future(line: &str) -> Option<&str> {
    let plain = line.strip_prefix("pub fn ");
    let plain = plain.filter(|signature| signature.contains(") -> impl Future"));
    line.strip_prefix("pub async fn ").or(plain)
}

fn call(signature: &str, listing: &str) -> anyhow::Result<String> {
    // The compiler infers the arguments of a type, such as those in `Call<'_,
    // LockOrder>::with_expired`.
    let mut signature = signature.to_owned();
    if let Some((start, end)) = signature.find('<').zip(signature.find("::"))
        && start < end
    {
        signature.replace_range(start..end, "");
    }
    let name = signature.split(['<', '(']).next().unwrap_or_default();
    let (_, rest) = signature.split_once('(').context("it has no parameters")?;
    let arguments = parameters(rest).into_iter().map(argument);
    let arguments = arguments.collect::<anyhow::Result<Vec<_>>>()?;
    Ok(format!(
        "{}({})",
        path(name, listing)?,
        arguments.join(", ")
    ))
}

/// The full path of a function. The listing names the type of a method without its module.
fn path(name: &str, listing: &str) -> anyhow::Result<String> {
    if name.starts_with(char::is_lowercase) {
        return Ok(name.to_owned());
    }
    let (owner, method) = name.split_once("::").context("its type is generic")?;
    let declared = listing.lines().filter_map(|line| {
        let (_, path) = line
            .split_once("pub struct ")
            .or(line.split_once("pub enum "))?;
        path.split([' ', '<', '(']).next()
    });
    let paths = declared.filter(|path| path.ends_with(&format!("::{owner}")));
    let shortest = paths.min_by_key(|path| path.len());
    let owner = shortest.with_context(|| format!("{owner} is no struct or enum"))?;
    Ok(format!("{owner}::{method}"))
}

/// Splits the text after the opening parenthesis at the commas of the parameter list.
fn parameters(text: &str) -> Vec<&str> {
    let mut parameters = Vec::new();
    let mut depth = 0;
    let mut start = 0;
    for (index, letter) in text.char_indices() {
        match letter {
            ',' | ')' if depth == 0 => {
                parameters.push(text[start..index].trim());
                start = index + 1;
                if letter == ')' {
                    break;
                }
            }
            '>' if text[..index].ends_with('-') => {}
            '(' | '<' | '[' => depth += 1,
            ')' | '>' | ']' => depth -= 1,
            _ => {}
        }
    }
    parameters.retain(|parameter| !parameter.is_empty());
    parameters
}

fn argument(parameter: &str) -> anyhow::Result<&'static str> {
    match GENERIC_ARGUMENTS.iter().find(|(it, _)| *it == parameter) {
        Some((_, argument)) => Ok(argument),
        None if parameter.contains("impl ") => {
            bail!("add `{parameter}` to GENERIC_ARGUMENTS in {}", file!())
        }
        None => Ok("any()"),
    }
}
