//! Checks the layers: a file imports only from its own layer or lower ones, and no imports run in a
//! cycle.

use std::path::Path;

use anyhow::ensure;

use crate::import_cycles;
use crate::imports::Imports;

/// The layers of a crate from top to bottom, each with its modules.
struct CrateLayers {
    /// The folder of `lib.rs`, from the root of the workspace.
    source: &'static str,
    layers: &'static [&'static [&'static str]],
}

const LAYERED_CRATES: [CrateLayers; 2] = [REDLOCK, STOCK];

/// Programs and benches have no layers, and are checked only for cycles.
const PROGRAMS: [&str; 5] = [
    "redlock/benches",
    "redlock/src/bin/redlock",
    "stock/benches/breadth",
    "stock/benches/stock",
    "xtask/src",
];

const REDLOCK: CrateLayers = CrateLayers {
    source: "redlock/src",
    layers: &[
        &["internals"],
        &["manager"],
        &["lock"],
        &["shared"],
        &["queue"],
        &["lease"],
        &["round"],
        &["node"],
        &["error"],
        &["protocol"],
        &["background", "metrics", "key_cache"],
        &["clock", "duration", "failpoint", "mutex", "rng"],
    ],
};

const STOCK: CrateLayers = CrateLayers {
    source: "stock/src",
    layers: &[
        &["cli", "internals"],
        &["service"],
        &["files", "forwarding"],
        &["inventory"],
        &["instance"],
        &["expiry"],
        &["cache"],
        &["repository"],
        &["engine"],
        &["pinned_tls", "redis_owner"],
        &["settings"],
        &["store"],
        &["metrics", "redis_address", "redis"],
        &["domain"],
        &[
            "error_chain",
            "failpoint",
            "finish_on_drop",
            "rw_lock",
            "timestamp",
            "timing",
        ],
    ],
};

/// Checks every crate with layers.
///
/// # Errors
///
/// Lists all modules that import from a higher layer or in a cycle, or belong to no layer.
pub(crate) fn check(root: &Path) -> anyhow::Result<()> {
    let mut wrong = Vec::new();
    let mut note = |source: &str, faults: Vec<String>| {
        wrong.extend(faults.iter().map(|fault| format!("{source}: {fault}")));
    };
    for layers in LAYERED_CRATES {
        let imports = Imports::read(&root.join(layers.source))?;
        note(layers.source, layers.find_violations(&imports));
        note(layers.source, import_cycles::find(&imports));
    }
    for source in PROGRAMS {
        note(
            source,
            import_cycles::find(&Imports::read(&root.join(source))?),
        );
    }
    ensure!(wrong.is_empty(), "{}", wrong.join("\n"));
    Ok(())
}

impl CrateLayers {
    /// Describes the forbidden imports. The root of the crate is above all layers, and left out.
    fn find_violations(&self, imports: &Imports) -> Vec<String> {
        let layer_of = |module: &[String]| {
            let name = module.first()?.as_str();
            self.layers.iter().position(|layer| layer.contains(&name))
        };
        let mut wrong = Vec::new();
        for module in imports.modules() {
            if module.len() == 1 && layer_of(module).is_none() {
                wrong.push(format!("`{}` belongs to no layer", module[0]));
            }
        }
        for (from, to) in imports.pairs() {
            if layer_of(from)
                .zip(layer_of(to))
                .is_some_and(|(from, to)| to < from)
            {
                let (from, to) = (from.join("::"), &to[0]);
                wrong.push(format!(
                    "`{from}` imports from `{to}`, which is a higher layer"
                ));
            }
        }
        wrong
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LAYERS: CrateLayers = CrateLayers {
        source: "",
        layers: &[&["top"], &["middle", "beside"], &["bottom"]],
    };

    fn find_violations(module: &str, code: &str) -> Vec<String> {
        let modules = [("top", ""), ("beside", ""), ("bottom", ""), (module, code)];
        LAYERS.find_violations(&Imports::of(&modules))
    }

    #[test]
    fn the_layer_check_allows_imports_only_from_the_same_or_a_lower_layer() {
        for allowed in [
            "use crate::beside::A;",
            "use crate::{bottom::{top, B}, middle};",
            "// see crate::top::C",
            "",
        ] {
            assert_eq!(
                find_violations("middle", allowed),
                Vec::<String>::new(),
                "{allowed}"
            );
        }
        for wrong in [
            "use crate::top::C;",
            "let c = crate::top::c();",
            "use crate::{\n    bottom::{A, B},\n    top::C,\n};",
        ] {
            assert_eq!(find_violations("middle", wrong).len(), 1, "{wrong}");
        }
        assert_eq!(find_violations("new", ""), ["`new` belongs to no layer"]);
    }
}
