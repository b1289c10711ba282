//! The levels of a stock record and the seven transitions between them.
//!
//! All rules about moving units are here, as arithmetic without I/O. Every repository calls these
//! functions.

pub(crate) mod error;

pub(crate) use self::error::LevelsError;
use crate::domain::operation::{MAX_INTEGER, Operation, Quantity};
use crate::failpoint::planted;

/// The units of a record, by state.
///
/// `stock` = `available` + `locked` + `reserved`, each between 0 and 2^53 − 1. This always holds:
/// the stock is not stored but calculated, and each constructor checks the sum.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub struct StockLevels {
    available: u64,
    locked: u64,
    reserved: u64,
}

impl StockLevels {
    /// Creates levels from the available, locked and reserved units.
    ///
    /// # Errors
    ///
    /// Returns `LevelsError::Overflow` if they add up to more than 2^53 − 1.
    #[doc(hidden)]
    pub fn new(available: u64, locked: u64, reserved: u64) -> Result<Self, LevelsError> {
        let stock = available.saturating_add(locked).saturating_add(reserved);
        if stock > MAX_INTEGER {
            return Err(LevelsError::Overflow {
                stock: 0,
                quantity: stock,
            });
        }
        Ok(Self {
            available,
            locked,
            reserved,
        })
    }

    /// Creates levels from stored figures, including the stock. Returns `None` if they do not add
    /// up or are too large.
    #[doc(hidden)]
    #[must_use]
    pub fn from_figures(stock: u64, available: u64, locked: u64, reserved: u64) -> Option<Self> {
        Self::new(available, locked, reserved)
            .ok()
            .filter(|levels| levels.stock() == stock)
    }

    /// Units on hand: available, locked and reserved ones.
    #[must_use]
    pub fn stock(self) -> u64 {
        self.available + self.locked + self.reserved
    }

    /// Units that can still be ordered.
    #[must_use]
    pub fn available(self) -> u64 {
        self.available
    }

    /// Units of placed orders that are not paid yet.
    #[must_use]
    pub fn locked(self) -> u64 {
        self.locked
    }

    /// Units of paid orders that are not shipped yet.
    #[must_use]
    pub fn reserved(self) -> u64 {
        self.reserved
    }

    /// Returns the stock that would remain after removing `quantity` available units.
    pub(crate) fn stock_after_removing(self, quantity: Quantity) -> Result<Quantity, LevelsError> {
        let quantity = quantity.get();
        if quantity > self.available {
            return Err(LevelsError::InsufficientStock {
                available: self.available,
                quantity,
            });
        }
        Ok(Quantity::new(self.stock() - quantity)?)
    }

    /// Returns the levels after `operation` with `quantity` units.
    ///
    /// # Errors
    ///
    /// Returns a `LevelsError` with the figures if the levels do not allow the operation.
    #[doc(hidden)]
    pub fn apply(self, operation: Operation, quantity: Quantity) -> Result<Self, LevelsError> {
        let (quantity, stock) = (quantity.for_operation(operation)?, self.stock());
        let Self {
            available,
            locked,
            reserved,
        } = self;
        let take_available = || match available.checked_sub(quantity) {
            None if planted("levels-oversold") => Ok(0),
            left => left.ok_or(LevelsError::InsufficientStock {
                available,
                quantity,
            }),
        };
        let take_locked = || {
            locked
                .checked_sub(quantity)
                .ok_or(LevelsError::InsufficientLocked { locked, quantity })
        };
        let take_reserved = || {
            reserved
                .checked_sub(quantity)
                .ok_or(LevelsError::InsufficientReserved { reserved, quantity })
        };
        Ok(match operation {
            Operation::Lock => Self {
                available: take_available()?,
                locked: locked + quantity,
                reserved,
            },
            Operation::Unlock => Self {
                locked: take_locked()?,
                available: available + quantity,
                reserved,
            },
            Operation::Reserve => Self {
                locked: take_locked()?,
                reserved: reserved + quantity,
                available,
            },
            Operation::Release => Self {
                reserved: take_reserved()?,
                available: available + quantity,
                locked,
            },
            Operation::Deduct => Self {
                reserved: take_reserved()?,
                available,
                locked,
            },
            Operation::Add if quantity > MAX_INTEGER - stock => {
                return Err(LevelsError::Overflow { stock, quantity });
            }
            Operation::Add => Self {
                available: available + quantity,
                ..self
            },
            Operation::Reset => {
                let committed = LevelsError::BelowCommitted {
                    locked,
                    reserved,
                    quantity,
                };
                Self {
                    available: quantity.checked_sub(locked + reserved).ok_or(committed)?,
                    ..self
                }
            }
        })
    }
}
