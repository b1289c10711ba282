//! The payments and refunds of the day, and the provider's notices of them.

use rand::RngExt as _;
use rand::seq::{IteratorRandom as _, SliceRandom as _};
use tokio::task::block_in_place;

use super::{Cart, Day, PRICE, SKUS, Units, stocked};
use crate::support::checkout::{Held, Payment, Refund};

const POSTAGE: u64 = 490;

/// Money that a customer has paid.
pub(super) struct Charge {
    pub(super) order: usize,
    /// The lines as they were paid.
    cart: Cart,
    /// The articles that the customer gets, after changes by phone.
    pub(super) articles: Units,
    pub(super) paid: u64,
    pub(super) refunded: u64,
    /// 0 once it was refunded.
    pub(super) postage: u64,
    /// The shop has accepted the payment.
    is_kept: bool,
}

impl Charge {
    pub(super) fn is_refunded(&self) -> bool {
        self.refunded == self.paid
    }
}

/// Each has the index of a charge.
#[derive(Clone, Copy)]
pub(super) enum Notice {
    Pending(usize),
    Paid(usize),
    Refunded(usize, Refund),
}

impl Day {
    /// A declined card needs no request, and the customer goes on. Some customers pay by bank
    /// transfer.
    pub(super) async fn try_to_pay(&mut self, id: usize) {
        let order = &mut self.orders[id];
        let tab = usize::from(self.random.random_ratio(1, 5));
        if self.random.random_ratio(3, 4)
            && let Some(cart) = order.carts.iter().rev().nth(tab)
        {
            if self.charges.iter().any(|charge| charge.order == id) {
                self.seen.insert("paid twice");
            }
            order.is_closed = true;
            let number = self.charges.len();
            self.notices.push(Notice::Paid(number));
            self.charges.push(Charge {
                order: id,
                cart: cart.clone(),
                articles: cart.iter().cloned().collect(),
                paid: POSTAGE + PRICE * cart.iter().map(|line| line.1).sum::<u64>(),
                refunded: 0,
                postage: POSTAGE,
                is_kept: false,
            });
            // The first notice of a transfer comes at once, and a second one at any time.
            if self.random.random_ratio(1, 3) {
                self.notice_pending(number).await;
                self.notices.push(Notice::Pending(number));
            }
            // Some customers regret it at once, so the notice of the refund can come first.
            if self.random.random_ratio(1, 8) {
                self.refund_rest(number);
            }
        }
    }

    /// The provider refunds at most what is left of a payment.
    fn refund(&mut self, number: usize, cents: u64) {
        let charge = &mut self.charges[number];
        if !charge.is_refunded() && cents > 0 {
            charge.refunded += cents;
            let refund = Refund {
                paid: charge.paid,
                refunded: charge.refunded,
            };
            self.notices.push(Notice::Refunded(number, refund));
        }
    }

    pub(super) fn refund_rest(&mut self, number: usize) {
        let charge = &self.charges[number];
        self.refund(number, charge.paid - charge.refunded);
    }

    pub(super) fn refund_postage(&mut self, id: usize) {
        if let Some(number) = self.charges.iter().position(|it| it.order == id) {
            let postage = std::mem::take(&mut self.charges[number].postage);
            self.refund(number, postage);
            self.seen.insert("postage refunded");
        }
    }

    /// Takes a unit out of the latest paid order. The customer gets another article, or the money.
    pub(super) fn change_by_phone(&mut self, step: u32) {
        let is_open = |it: &Charge| it.is_kept && !it.is_refunded();
        let Some(number) = self.charges.iter().rposition(is_open) else {
            return;
        };
        let charge = &mut self.charges[number];
        let has_units = |sku: &&str| charge.articles.get(*sku) > Some(&0);
        let Some(sku) = SKUS.into_iter().filter(has_units).choose(&mut self.random) else {
            return;
        };
        let count = self.random.random_range(0..=1);
        let others = SKUS.into_iter().sample(&mut self.random, count);
        let added = Cart::from_iter(others.into_iter().map(|sku| (sku.to_owned(), 1)));
        let id = charge.order.to_string();
        let held = block_in_place(|| self.shop.change(&id, step, &[(sku.to_owned(), 1)], &added));
        if held.unwrap() != Held::Yes {
            return;
        }
        *charge.articles.get_mut(sku).unwrap() -= 1;
        // The provider repeats its notice of the payment after the change.
        self.notices.push(Notice::Paid(number));
        if let [(other, _)] = &added[..] {
            *charge.articles.entry(other.clone()).or_default() += 1;
            self.seen.insert("article exchanged");
        } else {
            self.refund(number, PRICE);
            self.seen.insert("article refunded");
        }
    }

    pub(super) async fn deliver_notice(&mut self) {
        let Some(index) = (0..self.notices.len()).choose(&mut self.random) else {
            return;
        };
        let notice = self.notices[index];
        if self.random.random_ratio(2, 3) {
            self.notices.swap_remove(index);
        }
        let (Notice::Pending(number) | Notice::Paid(number) | Notice::Refunded(number, _)) = notice;
        self.charges[number].cart.shuffle(&mut self.random);
        match notice {
            Notice::Pending(_) => self.notice_pending(number).await,
            Notice::Paid(_) => self.notice_payment(number),
            Notice::Refunded(_, refund) => {
                let charge = &self.charges[number];
                let id = charge.order.to_string();
                let payment = format!("pay-{number}");
                block_in_place(|| self.shop.refunded(&id, &payment, &charge.cart, refund)).unwrap();
            }
        }
    }

    /// The order must keep its units for longer than the time of a cart.
    async fn notice_pending(&mut self, number: usize) {
        let id = self.charges[number].order;
        let cart = self.charges[number].cart.clone();
        // Some notices come after the time of the cart.
        if self.random.random_ratio(1, 3) {
            self.expire_cart(id).await;
        }
        let before = self.units(id, "locked").await;
        let order = &mut self.orders[id];
        order.revision += 1;
        block_in_place(|| self.shop.pending(&id.to_string(), order.revision, &cart)).unwrap();
        if stocked(&cart).is_empty() {
            return;
        }
        self.expire_cart(id).await;
        let after = self.units(id, "locked").await;
        if !before.is_empty() {
            assert_eq!(after, before, "order {id}");
            self.seen.insert("pending in time");
        } else if !after.is_empty() {
            assert_eq!(after, stocked(&cart), "order {id}");
            assert_eq!(self.units(id, "reserved").await, Units::new(), "order {id}");
            self.seen.insert("pending after the expiry");
        }
    }

    fn notice_payment(&mut self, number: usize) {
        let charge = &mut self.charges[number];
        let id = charge.order.to_string();
        let payment = block_in_place(|| self.shop.pay(&id, &format!("pay-{number}"), &charge.cart));
        let payment = payment.unwrap();
        let is_changed = charge.articles != Units::from_iter(charge.cart.clone());
        self.seen.insert(match payment {
            Payment::Keep if stocked(&charge.cart).is_empty() => "only a gift card",
            Payment::Keep if charge.is_refunded() => "refunded first",
            Payment::Keep if is_changed => "kept after a change",
            Payment::Keep => "kept",
            Payment::Refund => "refunded by the shop",
        });
        // The shop empties the cart after each payment.
        let order = &mut self.orders[charge.order];
        order.revision += 1;
        block_in_place(|| self.shop.set_cart(&id, order.revision, &[])).unwrap();
        if payment == Payment::Keep {
            charge.is_kept = true;
            return;
        }
        assert!(!charge.is_kept, "a second notice has undone order {id}");
        assert!(
            !stocked(&charge.cart).is_empty(),
            "order {id} needs no stock"
        );
        self.refund_rest(number);
    }
}
