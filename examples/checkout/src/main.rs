//! A customer asks for too much, changes the cart, and pays by bank transfer. One shirt is
//! refunded, and then the rest. Needs a running `stock serve` with `stock/sample.csv`.
//!
//! `cargo run -p checkout -- [URL]`

mod checkout;

use std::time::{SystemTime, UNIX_EPOCH};

use checkout::{Checkout, Held, Refund, Result, reduced};

fn main() -> Result<()> {
    let url = std::env::args().nth(1);
    let shop = Checkout {
        agent: Checkout::config().build().into(),
        url: url.unwrap_or_else(|| "http://localhost:8080".to_owned()),
    };
    let order = &SystemTime::now()
        .duration_since(UNIX_EPOCH)?
        .as_millis()
        .to_string();
    let shirts = |quantity| [("TEE-M".to_owned(), quantity)];

    let wishes = [("TEE-M".to_owned(), 99), ("POSTER".to_owned(), 5)];
    if let Held::OnlyLeft(only_left) = shop.set_cart(order, 1, &wishes)? {
        println!("too few units are left: {only_left:?}");
        let held = shop.set_cart(order, 2, &reduced(&wishes, &only_left))?;
        println!("a cart of those units: {held:?}");
    }
    let held = shop.set_cart(order, 3, &shirts(2))?;
    println!("a cart of two shirts: {held:?}");
    println!(
        "a pending payment: {:?}",
        shop.pending(order, 4, &shirts(2))?
    );
    for notice in ["the payment", "its second notice"] {
        println!("{notice}: {:?}", shop.pay(order, "pay-1", &shirts(2))?);
    }
    let refund = |refunded| Refund {
        paid: 4_000,
        refunded,
    };
    shop.change(order, 1, &shirts(1), &[])?;
    shop.refunded(order, "pay-1", &shirts(2), refund(2_000))?;
    println!("one shirt is refunded: the other one stays reserved");
    shop.refunded(order, "pay-1", &shirts(2), refund(4_000))?;
    println!("refunded: the shirts are on sale again");
    Ok(())
}
