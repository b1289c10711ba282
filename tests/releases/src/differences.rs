//! Compares a JSON answer with the recorded one.

use std::mem::discriminant;

use serde_json::Value;

/// Where `present` is not the recorded answer. It may have more fields. The fields named in
/// `varying` must be there, with any value of the same type.
pub(crate) fn differences(
    place: &str,
    recorded: &Value,
    present: &Value,
    varying: &[&str],
) -> Vec<String> {
    let mut found = Vec::new();
    match (recorded, present) {
        (Value::Object(recorded), Value::Object(present)) => {
            for (name, old) in recorded {
                let place = format!("{place}.{name}");
                match present.get(name) {
                    None => found.push(format!("{place} is missing")),
                    Some(new)
                        if varying.contains(&name.as_str())
                            && discriminant(old) == discriminant(new) => {}
                    Some(new) => found.extend(differences(&place, old, new, varying)),
                }
            }
        }
        (Value::Array(recorded), Value::Array(present)) => {
            let (had, has) = (recorded.len(), present.len());
            if had != has {
                found.push(format!("{place} has {has} items, and had {had}"));
            }
            for (index, (old, new)) in recorded.iter().zip(present).enumerate() {
                found.extend(differences(&format!("{place}[{index}]"), old, new, varying));
            }
        }
        _ if is_cursor_with_time(recorded, present) => {}
        _ if recorded != present => found.push(format!("{place} is {present}, and was {recorded}")),
        _ => {}
    }
    found
}

/// Whether `present` is the recorded cursor of the feed, followed by the time that releases up to
/// 0.2.0 did not give it. The id of an event is such a cursor too, but is recorded as a number.
fn is_cursor_with_time(recorded: &Value, present: &Value) -> bool {
    let cursor = present.as_str().and_then(|text| text.split_once(",0-"));
    cursor.is_some_and(|(numbers, _time)| numbers == recorded.to_string().trim_matches('"'))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_release_check_allows_new_response_fields_but_no_other_change() {
        let recorded = json!({"items": [{"stock": 1, "at": "noon"}]});
        let compare = |present| differences("answer", &recorded, &present, &["at"]);
        assert!(compare(json!({"items": [{"stock": 1, "at": "one", "sku": "A"}]})).is_empty());
        for (present, difference) in [
            (json!([{"at": "noon"}]), "[0].stock is missing"),
            (json!([{"stock": 1}]), "[0].at is missing"),
            (json!([{"stock": 2, "at": ""}]), "[0].stock is 2, and was 1"),
            (
                json!([{"stock": 1, "at": 12}]),
                "[0].at is 12, and was \"noon\"",
            ),
            (json!([]), " has 0 items, and had 1"),
        ] {
            let expected = format!("answer.items{difference}");
            assert_eq!(compare(json!({ "items": present })), [expected]);
        }
    }

    #[test]
    fn a_recorded_cursor_may_gain_a_time_but_must_keep_its_numbers() {
        let compare = |present| differences("cursor", &json!("81,5-6"), &json!(present), &[]);
        assert_eq!(compare("81,5-6,0-1799418632207000").len(), 0);
        assert_eq!(compare("81,0-1799418632207000").len(), 1);
    }
}
