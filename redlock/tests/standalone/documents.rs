//! The code in the documents is code that tests run.

use testkit::documents::Document;

/// Checks that a block of the document at `path` is `source` without its header.
fn assert_shown(path: &str, source: &str) {
    let tested = source.replace("pub(crate) ", "");
    let (_header, tested) = tested.split_once("\n\n").unwrap();
    let page = Document::read(path);
    assert!(
        page.in_language("rust").any(|block| block.text == tested),
        "{path} lacks\n{tested}"
    );
}

#[test]
fn the_guide_shows_the_tested_recipes() {
    for source in [
        include_str!("../support/recipes/tls.rs"),
        include_str!("../support/recipes/sentinel.rs"),
        include_str!("../support/recipes/passwords.rs"),
    ] {
        assert_shown("redlock/docs/guide.md", source);
    }
}

#[test]
fn the_comparison_shows_the_tested_programs() {
    for source in [
        include_str!("../support/recipes/with_rslock.rs"),
        include_str!("../support/recipes/with_redlock.rs"),
    ] {
        assert_shown("redlock/docs/comparison.md", source);
    }
}
