//! Numbers in bodies. Clients may write them as strings of digits, because JavaScript rounds large
//! numbers.

use std::fmt;

use serde::de::{Error, Unexpected, Visitor};
use serde::{Deserialize, Deserializer};
use utoipa::openapi::schema::{KnownFormat, SchemaFormat};
use utoipa::openapi::{ObjectBuilder, OneOfBuilder, RefOr, Schema, Type};
use utoipa::{PartialSchema, ToSchema};

use crate::domain::code::Code;
use crate::domain::operation::{Id, MAX_INTEGER, Quantity};
use crate::domain::request::MAX_EXPIRES_IN;
use crate::service::problem::Problem;

/// How many characters of an invalid number to quote in the error.
const MAX_CHARS_QUOTED_IN_ERROR: usize = 30;

/// Any JSON number, or a string of digits. Validation happens later, so that an invalid value gets
/// the error code for its field.
///
/// OpenAPI describes it as a quantity, or as an [`IdInput`].
#[derive(Debug)]
pub(super) enum Number {
    Whole(u64),
    /// A negative, fractional or oversized number, kept as text to quote in errors.
    Other(String),
}

impl Number {
    /// Validates the number as the quantity of an operation. The domain rejects 0 later.
    pub(super) fn quantity(&self) -> Result<Quantity, Problem> {
        self.to_units(1)
    }

    /// Validates the number as the stock of a record, which may be 0.
    pub(super) fn to_stock(&self) -> Result<Quantity, Problem> {
        self.to_units(0)
    }

    /// Validates the number as the seconds of `expires_in`. The domain checks their range later.
    pub(super) fn to_expiry_seconds(&self) -> Result<u64, Problem> {
        let seconds = self.whole().filter(|seconds| *seconds <= MAX_INTEGER);
        seconds.ok_or_else(|| Problem::invalid(self.range_error("expires_in", 1, MAX_EXPIRES_IN)))
    }

    /// `least` is the lower limit to state in the error.
    fn to_units(&self, least: u64) -> Result<Quantity, Problem> {
        let quantity = self.whole().and_then(|units| Quantity::new(units).ok());
        let rejected = || self.range_error("the quantity", least, MAX_INTEGER);
        quantity.ok_or_else(|| Problem::new(Code::InvalidQuantity, rejected()))
    }

    /// Validates the number as a `keep`: the units that must stay available.
    pub(super) fn to_units_to_keep(&self) -> Result<Quantity, Problem> {
        let units = self.whole().and_then(|units| Quantity::new(units).ok());
        units.ok_or_else(|| Problem::invalid(self.range_error("keep", 0, MAX_INTEGER)))
    }

    /// Validates the number as an id. `name` is the field to blame in the error.
    pub(super) fn id(&self, name: &str) -> Result<Id, Problem> {
        let id = self.whole().and_then(|number| Id::new(number).ok());
        id.ok_or_else(|| Problem::invalid(self.range_error(name, 0, Id::MAX.get())))
    }

    /// Validates the number as a whole number up to 2^53 − 1.
    pub(super) fn to_safe_integer(&self, name: &str) -> Result<u64, Problem> {
        let number = self.whole().filter(|number| *number <= MAX_INTEGER);
        number.ok_or_else(|| Problem::invalid(self.range_error(name, 0, MAX_INTEGER)))
    }

    fn whole(&self) -> Option<u64> {
        match self {
            Self::Whole(number) => Some(*number),
            Self::Other(_) => None,
        }
    }

    fn range_error(&self, name: &str, least: u64, most: u64) -> String {
        let written = match self {
            Self::Whole(number) => &number.to_string(),
            Self::Other(written) => written,
        };
        format!("{name} is not a whole number from {least} to {most}: {written}")
    }
}

/// Validates the id in an optional field.
pub(super) fn optional_id(number: Option<&Number>, name: &str) -> Result<Option<u64>, Problem> {
    number.map(|number| Ok(number.id(name)?.get())).transpose()
}

impl<'de> Deserialize<'de> for Number {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(NumberVisitor)
    }
}

struct NumberVisitor;

impl Visitor<'_> for NumberVisitor {
    type Value = Number;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a number, or a string of digits")
    }

    fn visit_u64<E>(self, number: u64) -> Result<Number, E> {
        Ok(Number::Whole(number))
    }

    fn visit_i64<E>(self, number: i64) -> Result<Number, E> {
        Ok(u64::try_from(number).map_or_else(|_| Number::Other(number.to_string()), Number::Whole))
    }

    /// Accepts floats such as 3.0, which JSON Schema counts as integers and some languages send.
    /// Above 2^53 − 1 they are not accepted, because they may have been rounded.
    #[allow(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "every whole number up to 2^53 − 1 is exact"
    )]
    fn visit_f64<E>(self, number: f64) -> Result<Number, E> {
        if number.fract() == 0.0 && (0.0..=MAX_INTEGER as f64).contains(&number) {
            return Ok(Number::Whole(number as u64));
        }
        Ok(Number::Other(format!("{number:?}")))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Number, E> {
        let quoted = || {
            text.chars()
                .take(MAX_CHARS_QUOTED_IN_ERROR)
                .collect::<String>()
        };
        if text.is_empty() || !text.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(E::invalid_value(Unexpected::Str(&quoted()), &self));
        }
        Ok(text
            .parse()
            .map_or_else(|_| Number::Other(quoted()), Number::Whole))
    }
}

/// An order id or customer id, sent as a string or a whole number. A number is read as its digits.
#[derive(Debug)]
pub(super) struct OrderIdInput(String);

impl OrderIdInput {
    pub(super) fn as_str(&self) -> &str {
        &self.0
    }
}

impl<'de> Deserialize<'de> for OrderIdInput {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(OrderIdVisitor)
    }
}

struct OrderIdVisitor;

impl Visitor<'_> for OrderIdVisitor {
    type Value = OrderIdInput;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string, or a whole number that is not negative")
    }

    fn visit_u64<E>(self, number: u64) -> Result<OrderIdInput, E> {
        Ok(OrderIdInput(number.to_string()))
    }

    fn visit_str<E>(self, text: &str) -> Result<OrderIdInput, E> {
        Ok(OrderIdInput(text.to_owned()))
    }
}

/// Describes a [`Number`] that is the id of a variant, a warehouse or a product.
pub(super) struct IdInput;

impl PartialSchema for IdInput {
    fn schema() -> RefOr<Schema> {
        let about = "An id. If your language rounds numbers above 2^53 − 1, send it as a string.";
        integer_or_string_schema(
            about,
            integer_schema().maximum(Some(Id::MAX.get())),
            digits_schema(),
        )
    }
}

impl PartialSchema for Number {
    fn schema() -> RefOr<Schema> {
        let about = "A whole number, which you can also send as a string of digits.";
        integer_or_string_schema(
            about,
            integer_schema().maximum(Some(MAX_INTEGER)),
            digits_schema(),
        )
    }
}

impl PartialSchema for OrderIdInput {
    fn schema() -> RefOr<Schema> {
        let text = string_schema("^[!-~]+$")
            .min_length(Some(1))
            .max_length(Some(64));
        integer_or_string_schema(
            "Your id for the order. A number is read as its digits.",
            integer_schema(),
            text,
        )
    }
}

impl ToSchema for IdInput {}

impl ToSchema for Number {
    fn name() -> std::borrow::Cow<'static, str> {
        "NumberInput".into()
    }
}

impl ToSchema for OrderIdInput {}

fn integer_or_string_schema(
    about: &str,
    integer: ObjectBuilder,
    string: ObjectBuilder,
) -> RefOr<Schema> {
    let either = OneOfBuilder::new().item(integer).item(string);
    Schema::OneOf(either.description(Some(about)).examples([1]).build()).into()
}

fn integer_schema() -> ObjectBuilder {
    ObjectBuilder::new()
        .schema_type(Type::Integer)
        .format(Some(SchemaFormat::KnownFormat(KnownFormat::Int64)))
        .minimum(Some(0))
}

fn digits_schema() -> ObjectBuilder {
    string_schema("^[0-9]+$")
}

fn string_schema(pattern: &str) -> ObjectBuilder {
    ObjectBuilder::new()
        .schema_type(Type::String)
        .pattern(Some(pattern))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn number(text: &str) -> Number {
        serde_json::from_str(text).unwrap()
    }

    #[test]
    fn json_numbers_and_digit_strings_are_accepted_only_if_whole_and_in_range() {
        for (text, expected) in [
            ("0", 0),
            ("3.0", 3),
            ("1e2", 100),
            ("9007199254740991", MAX_INTEGER),
            ("-0", 0),
            ("\"007\"", 7),
        ] {
            assert_eq!(
                number(text).to_safe_integer("it").ok(),
                Some(expected),
                "{text}"
            );
        }
        for text in [
            "-1",
            "1.5",
            "9007199254740992",
            "1e300",
            "18446744073709551615",
            "99999999999999999999",
            "\"99999999999999999999\"",
        ] {
            assert!(number(text).to_safe_integer("it").is_err(), "{text}");
        }
        for text in ["\"\"", "\"+1\"", "\" 1\"", "\"1.0\"", "null", "true", "[1]"] {
            assert!(serde_json::from_str::<Number>(text).is_err(), "{text}");
        }
    }

    #[test]
    fn large_ids_in_json_are_parsed_exactly_or_rejected() {
        for text in ["9223372036854775807", "\"9223372036854775807\""] {
            assert_eq!(number(text).id("it").ok(), Some(Id::MAX));
        }
        for text in ["9223372036854775808", "1.23457e17", "9007199254740993.0"] {
            assert!(number(text).id("it").is_err(), "{text}");
        }
    }
}
