//! The code in the documents is code that tests run.

use testkit::documents::Document;

#[test]
fn the_guide_shows_the_tested_tls_example() {
    let tested = include_str!("../support/guide.rs").replace("pub(crate) ", "");
    let (_header, tested) = tested.split_once("\n\n").unwrap();
    let guide = Document::read("redlock/docs/guide.md");
    assert!(
        guide.in_language("rust").any(|block| block.text == tested),
        "the guide lacks\n{tested}"
    );
}
