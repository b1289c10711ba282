//! Runs the example, and checks what it prints.

use std::process::Command;

#[test]
fn ten_shirts_go_to_ten_buyers_and_one_comes_back() {
    let output = Command::new(env!("CARGO_BIN_EXE_shop")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "10 of 20 orders were placed\nTEE-M: 1 left\nMUG: 41 left\n"
    );
}
