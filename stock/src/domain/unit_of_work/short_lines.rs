//! Finds all lines of a lock that lack units, so that one rejection can name them.

use super::rejection::{LineShortage, Rejection, RejectionWithLine};
use crate::domain::operation::Quantity;
use crate::domain::request::Change;

/// Calls `lock` for each line and its index, and returns the first rejection.
///
/// If that is a shortage, the rejection also names the later lines that are short, up to the first
/// line that fails for another reason. Each short line is locked again with the units that it can
/// have, so that lines of the same record are not offered the same units. So `lock` must be
/// safe to call again after it has failed.
pub(crate) fn lock_each_line(
    lines: &[Change],
    mut lock: impl FnMut(usize, &Change) -> Result<(), Rejection>,
) -> Result<(), RejectionWithLine> {
    let mut first = None;
    let mut further = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        let Err(rejection) = lock(index, line) else {
            continue;
        };
        let shortage = LineShortage::of(index, &rejection);
        match first {
            None => first = Some(rejection.at_line(index)),
            Some(_) => further.extend(shortage),
        }
        let Some(Ok(quantity)) = shortage.map(|short| Quantity::new(short.available)) else {
            break;
        };
        let offer = Change {
            quantity,
            ..line.clone()
        };
        if quantity.get() > 0 && lock(index, &offer).is_err() {
            break;
        }
    }
    first.map_or(Ok(()), |first| {
        Err(RejectionWithLine {
            further_shortages: further.into(),
            ..first
        })
    })
}
