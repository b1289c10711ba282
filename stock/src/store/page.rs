//! Pages of lists, so that no response is too large.

use crate::domain::operation::Id;

/// The maximum number of items on a page.
pub const MAX_PAGE: u32 = 1_000;

/// The maximum number of items on a page: 1 to [`MAX_PAGE`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PageSize(u32);

impl PageSize {
    /// Returns a page size of this many items, or the nearest allowed size.
    #[must_use]
    pub fn clamped(items: u32) -> Self {
        Self(items.clamp(1, MAX_PAGE))
    }

    /// The number of items.
    #[must_use]
    pub fn get(self) -> u32 {
        self.0
    }
}

impl Default for PageSize {
    /// A hundred items.
    fn default() -> Self {
        Self(100)
    }
}

/// One page of a list.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Page<T, Cursor = u64> {
    /// The items, in the order of the list.
    pub items: Vec<T>,
    /// The cursor of the next page. `None` on the last page.
    pub next: Option<Cursor>,
}

impl<T, Cursor> Page<T, Cursor> {
    /// Makes a page from a result that may have one item more than the page.
    pub(super) fn new(mut found: Vec<T>, size: PageSize, cursor: impl Fn(&T) -> Cursor) -> Self {
        let fits = usize::try_from(size.0).unwrap_or(usize::MAX);
        let is_last = found.len() <= fits;
        found.truncate(fits);
        let next = found.last().map(cursor).filter(|_| !is_last);
        Self { items: found, next }
    }
}

/// Selects which records a list contains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Filter {
    /// All of them.
    All,
    /// Those with fewer available units than this.
    AvailableBelow(u64),
    /// Those of a variant, in all warehouses.
    Variant(Id),
    /// Those of a product, all its variants in all warehouses.
    Product(Id),
    /// Those of these variants in one warehouse.
    Variants {
        /// The variants.
        variant_ids: Vec<Id>,
        /// The warehouse.
        warehouse_id: Id,
    },
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_page_has_no_cursor() {
        let size = PageSize::clamped(2);
        let page = |found| Page::new(found, size, |item| *item);
        assert_eq!(
            page(vec![1, 2, 3]),
            Page {
                items: vec![1, 2],
                next: Some(2)
            }
        );
        assert_eq!(
            page(vec![1, 2]),
            Page {
                items: vec![1, 2],
                next: None
            }
        );
        assert_eq!(
            page(vec![]),
            Page {
                items: vec![],
                next: None
            }
        );
    }

    #[test]
    fn page_sizes_are_clamped_to_the_allowed_range() {
        assert_eq!(PageSize::clamped(0).get(), 1);
        assert_eq!(PageSize::clamped(u32::MAX).get(), MAX_PAGE);
    }
}
