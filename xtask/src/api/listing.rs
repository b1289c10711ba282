//! Turns rustdoc's JSON into lines that change only if a program could notice it.
//!
//! Types are named without their module, because another re-export changes the path that is shown.
//! Lists that a program can rely on being complete get a line of their own, which an addition
//! changes.

use std::fs;

use public_api::tokens::Token;
use public_api::{Builder, PublicItem};
use rustdoc_types::{
    Attribute, Crate, Id, Item, ItemEnum, Struct, StructKind, Variant, VariantKind,
};

use super::Lines;

/// Traits that a program cannot make use of.
const UNUSABLE: [&str; 5] = [
    "Drop",
    "Freeze",
    "StructuralPartialEq",
    "TrivialClone",
    "UnsafeUnpin",
];

/// The items that the documentation shows. If rustdoc left out the hidden ones itself, it would
/// also drop types that are re-exported from a hidden module.
pub(super) fn documented(docs: &Crate) -> anyhow::Result<Lines> {
    let hidden = Attribute::Other("#[doc(hidden)]".to_owned());
    let mut shown = docs.clone();
    shown.index.retain(|_, item| !item.attrs.contains(&hidden));
    lines(docs, &shown)
}

fn lines(docs: &Crate, listed: &Crate) -> anyhow::Result<Lines> {
    let json = tempfile::NamedTempFile::new()?;
    fs::write(&json, serde_json::to_vec(listed)?)?;
    let api = Builder::from_rustdoc_json(json.path())
        .omit_blanket_impls(true)
        .build()?;
    let mut lines = Lines::new();
    for public in api.items() {
        let Some(item) = docs.index.get(&Id(public.id().0)) else {
            lines.insert(public.to_string());
            continue;
        };
        let parent = public.parent_id().and_then(|id| docs.index.get(&Id(id.0)));
        let parent = parent.map(|parent| &parent.inner);
        if !is_promise(item, parent) {
            continue;
        }
        let is_in_module = matches!(parent, None | Some(ItemEnum::Module(_)));
        let line = text(public, is_in_module);
        lines.extend(complete_list(docs, item).map(|list| format!("{line} {list}")));
        lines.insert(line);
    }
    Ok(lines)
}

/// Whether the item says something that a program can use, and that no other line says.
fn is_promise(item: &Item, parent: Option<&ItemEnum>) -> bool {
    match (&item.inner, parent) {
        (ItemEnum::Impl(block), _) => block.trait_.as_ref().is_some_and(|name| {
            let name = name.path.rsplit("::").next().unwrap_or_default();
            !block.is_negative && !UNUSABLE.contains(&name)
        }),
        (ItemEnum::Function(_), Some(ItemEnum::Impl(block))) => block.trait_.is_none(),
        _ => true,
    }
}

/// The declaration of an item. Only the item's own path keeps its modules, if it stands in one.
fn text(item: &PublicItem, is_in_module: bool) -> String {
    let tokens: Vec<_> = item.tokens().collect();
    let is_separator = |token: &Token| token.text() == "::";
    let mut text = String::new();
    let mut is_own_path = is_in_module;
    let mut has_path_begun = false;
    let mut next = 0;
    while let Some(token) = tokens.get(next) {
        let precedes_separator = tokens.get(next + 1).is_some_and(|next| is_separator(next));
        if has_path_begun && !precedes_separator && !is_separator(token) {
            is_own_path = false;
        }
        has_path_begun |= precedes_separator;
        let is_module = precedes_separator && token.text().starts_with(char::is_lowercase);
        if is_module && !is_own_path {
            next += 2;
        } else {
            text.push_str(token.text());
            next += 1;
        }
    }
    // A struct with a private field is the same to a program, with or without parentheses.
    text.trim_end_matches("(_)").to_owned()
}

/// The variants that a `match` covers, the fields that a literal sets, or the items that an
/// implementation of a trait must have. `None` if the item may get more of them.
fn complete_list(docs: &Crate, item: &Item) -> Option<String> {
    if item.attrs.contains(&Attribute::NonExhaustive) {
        return None;
    }
    let names = |ids: &[Id], is_listed: fn(&ItemEnum) -> bool| {
        let members = ids.iter().filter_map(|id| docs.index.get(id));
        let members = members.filter(|member| is_listed(&member.inner));
        let mut names: Vec<_> = members.filter_map(|item| item.name.as_deref()).collect();
        names.sort_unstable();
        format!("{{ {} }}", names.join(", "))
    };
    match &item.inner {
        ItemEnum::Enum(it) if !it.has_stripped_variants => {
            Some(format!("has exactly {}", names(&it.variants, |_| true)))
        }
        ItemEnum::Struct(Struct {
            kind:
                StructKind::Plain {
                    fields,
                    has_stripped_fields: false,
                },
            ..
        })
        | ItemEnum::Variant(Variant {
            kind:
                VariantKind::Struct {
                    fields,
                    has_stripped_fields: false,
                },
            ..
        }) => Some(format!("has exactly {}", names(fields, |_| true))),
        ItemEnum::Trait(it) => {
            let objects = if it.is_dyn_compatible {
                " and is dyn-compatible"
            } else {
                ""
            };
            Some(format!(
                "requires exactly {}{objects}",
                names(&it.items, is_required)
            ))
        }
        _ => None,
    }
}

fn is_required(member: &ItemEnum) -> bool {
    match member {
        ItemEnum::Function(function) => !function.has_body,
        ItemEnum::AssocConst { value, .. } => value.is_none(),
        _ => true,
    }
}
