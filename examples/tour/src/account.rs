//! The data that the lock protects. It stands for a row in a database.

use std::cell::Cell;

use redlock::FencingToken;

/// What the account does with fencing tokens.
#[derive(Clone, Copy, Default, PartialEq)]
pub enum Tokens {
    #[default]
    Ignored,
    Checked,
}

#[derive(Default)]
pub struct Account {
    pub tokens: Tokens,
    pub balance: Cell<u32>,
    /// The number of accepted writes. Each adds one, so a correct balance equals this number.
    pub deposits: Cell<u32>,
    largest_token: Cell<Option<FencingToken>>,
}

impl Account {
    /// Returns the balance. Stores the token first, so that an older holder cannot write after this
    /// read. The guide calls this claiming the row.
    pub fn read(&self, token: Option<FencingToken>) -> u32 {
        self.largest_token.set(self.largest_token.get().max(token));
        self.balance.get()
    }

    /// Returns whether the write is accepted, which it is unless a larger token has been stored.
    pub fn write(&self, balance: u32, token: Option<FencingToken>) -> bool {
        if self.tokens == Tokens::Checked && token < self.largest_token.get() {
            return false;
        }
        self.balance.set(balance);
        self.deposits.set(self.deposits.get() + 1);
        true
    }
}
