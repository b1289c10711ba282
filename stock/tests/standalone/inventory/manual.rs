//! The library's manual is complete, and its examples need only the root of the crate.

use std::collections::BTreeSet;
use std::fs;

use testkit::documents::{Document, files, root};

use crate::support::service::Running;

fn read(path: &str) -> String {
    fs::read_to_string(root().join(path)).unwrap()
}

/// The names of the public methods of a type.
fn methods_of(name: &str) -> Vec<String> {
    let method = |line: &str| {
        let (_, path) = line.split_once(&format!("fn {name}"))?;
        let (generics, method) = path.split_once('(')?.0.rsplit_once("::")?;
        (generics.is_empty() || generics.starts_with('<')).then(|| method.to_owned())
    };
    read("stock/public-api.txt")
        .lines()
        .filter_map(method)
        .collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_library_page_maps_every_route_to_a_call_that_exists() {
    let running = Running::start().await;
    let description = running.client.get("/openapi.json").await.ok();
    let mut routes = BTreeSet::new();
    for (path, operations) in description["paths"].as_object().unwrap() {
        if path.starts_with("/v1/") && !path.starts_with("/v1/room") || path == "/readyz" {
            let methods = operations.as_object().unwrap().keys();
            routes.extend(methods.map(|method| format!("{} {path}", method.to_uppercase())));
        }
    }

    let methods = ["Inventory", "Order", "Call"].map(methods_of).concat();
    let page = Document::read("stock/docs/library.md").text;
    let (_, table) = page.split_once("| route | call |\n|---|---|\n").unwrap();
    let mut mapped = BTreeSet::new();
    for row in table.lines().take_while(|row| row.starts_with('|')) {
        let mut code = row.split('`').skip(1).step_by(2);
        mapped.insert(code.next().unwrap().to_owned());
        let calls = Vec::from_iter(code.flat_map(|call| call.split('.')));
        assert!(!calls.is_empty(), "{row}");
        for call in calls {
            let name = call.split('(').next().unwrap();
            assert!(methods.iter().any(|method| method == name), "{name}: {row}");
        }
    }
    assert_eq!(mapped, routes);
}

#[test]
fn every_public_method_of_the_inventory_has_an_example_that_runs() {
    let paths = files(".rs").into_iter();
    let paths = paths.filter(|path| path.starts_with("stock/src/inventory"));
    let sources = Vec::from_iter(paths.map(|path| read(&path)));
    let blocks = sources
        .iter()
        .flat_map(|source| source.split("\nimpl Inventory {").skip(1));
    let code = String::from_iter(blocks.map(|block| block.split("\n}\n").next().unwrap()));
    let methods = methods_of("Inventory");
    assert!(methods.len() > 20, "{methods:?}");
    for method in methods {
        let (before, _) = code.split_once(&format!(" fn {method}(")).unwrap();
        let comment = before.rsplit("\n\n").next().unwrap();
        // A fence with `no_run` or `ignore` does not match, and so leaves only the closing one.
        let example = comment.split("/// ```\n").nth(1).unwrap_or_default();
        assert!(example.contains(&format!("{method}(")), "{method}");
    }
}

#[test]
fn the_examples_import_only_from_the_root_of_the_library() {
    let is_shown = |path: &String| {
        let is_example = path.starts_with("examples/") || path.starts_with("stock/src/");
        is_example || path.ends_with(".md") && path != "CHANGELOG.md"
    };
    let mut imports = 0;
    for path in [files(".rs"), files(".md")]
        .concat()
        .into_iter()
        .filter(is_shown)
    {
        for rest in read(&path).split("use stock::").skip(1) {
            let names = rest.split(';').next().unwrap();
            assert!(!names.contains("::"), "{path}: {names}");
            imports += 1;
        }
    }
    assert!(imports > 20, "{imports}");
}
