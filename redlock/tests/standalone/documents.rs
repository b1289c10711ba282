//! The code in the documents is code that tests run.

use testkit::documents::Document;

/// Checks that a block of the document at `path` is `source` without its header.
fn assert_shown(path: &str, language: &str, source: &str) {
    let tested = source.replace("pub(crate) ", "");
    let (_header, tested) = tested.split_once("\n\n").unwrap();
    let page = Document::read(path);
    assert!(
        page.in_language(language).any(|block| block.text == tested),
        "{path} lacks\n{tested}"
    );
}

/// `examples/quickstart` runs that program.
#[test]
fn the_readme_example_matches_the_example_in_the_crate_docs() {
    let front_page = include_str!("../../src/lib.rs")
        .lines()
        .filter_map(|line| line.strip_prefix("//!"))
        .map(|line| line.trim_prefix(' '));
    let program: Vec<_> = front_page
        .skip_while(|line| !line.starts_with("```"))
        .skip(1)
        .take_while(|line| !line.starts_with("```"))
        .filter(|line| !line.starts_with("# "))
        .collect();
    let readme = Document::read("redlock/README.md");
    let shown: Vec<_> = readme.blocks[0].text.lines().collect();
    assert_eq!(shown, program);
}

#[test]
fn the_code_examples_of_the_guide_match_the_tested_sources() {
    for source in [
        include_str!("../support/recipes/tls.rs"),
        include_str!("../support/recipes/passwords.rs"),
        include_str!("../support/recipes/scheduled_job.rs"),
    ] {
        assert_shown("redlock/docs/guide.md", "rust", source);
    }
}

#[test]
fn the_consumer_of_the_guide_matches_the_tested_source() {
    let source = include_str!("../support/recipes/partitions.rs");
    let source = source.replace("use crate::support::topic::Topic;\n\n", "");
    assert_shown("redlock/docs/guide.md", "rust,ignore", &source);
}

#[test]
fn the_code_examples_of_the_comparison_page_match_the_tested_sources() {
    for source in [
        include_str!("../support/recipes/with_rslock.rs"),
        include_str!("../support/recipes/with_redlock.rs"),
    ] {
        assert_shown("redlock/docs/comparison.md", "rust", source);
    }
}
