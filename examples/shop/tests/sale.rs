//! Runs the example, and checks what it prints.

use std::process::Command;

#[test]
fn the_shop_example_accepts_ten_of_twenty_orders_and_prints_the_stock_left() {
    let output = Command::new(env!("CARGO_BIN_EXE_shop")).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(
        String::from_utf8_lossy(&output.stdout),
        "10 of 20 orders were placed\n40 of 41 mugs were found\nMUG: 40 left\nTEE-M: 1 left\n"
    );
}
