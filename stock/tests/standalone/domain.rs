//! The rules of stock, without a database.

mod levels;
mod requests;
mod unit_of_work;
