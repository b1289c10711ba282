//! The OpenAPI description, made from the handlers.

pub(super) mod problems;

use serde_json::Value;
use utoipa::OpenApi as _;
use utoipa::openapi::OpenApi;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};

use crate::service::problem::ProblemBody;

/// The introduction of the description.
const ABOUT: &str = "Keeps the stock of each article in each warehouse. A unit is available, locked for an order, or reserved \
    for a paid order.\n\nEach change needs a `request_id`, in the body or as the header `Idempotency-Key`. Sending the same request \
    again has no further effect, and returns the first response. Errors are `application/problem+json` with a stable `code`.";

/// What the description says about tokens.
const TOKEN: &str = "`STOCK_API_TOKEN`, or a token of `STOCK_TOKENS`. The scope `read` may read and list records. `order` may \
    also change and read orders. `monitor` may send every `GET`, and `admin` every request.";

#[derive(utoipa::OpenApi)]
#[openapi(
    info(title = "stock", description = ABOUT),
    components(schemas(ProblemBody)),
    tags(
        (name = "stocks", description = "Records, and their change log"),
        (name = "operations", description = "Changes of records"),
        (name = "orders", description = "Whole orders, and the units that are locked or reserved for them"),
        (name = "changes", description = "All changes, for other programs to follow"),
        (name = "room", description = "What the control room shows"),
        (name = "service", description = "Health checks and metrics"),
    )
)]
struct Description;

/// The general part of the description. It offers a token even if this instance needs none, so that
/// a client that is generated from it works with every instance.
pub(super) fn general(needs_token: bool) -> OpenApi {
    let mut description = Description::openapi();
    let bearer = HttpBuilder::new()
        .scheme(HttpAuthScheme::Bearer)
        .description(Some(TOKEN));
    let components = description.components.get_or_insert_default();
    components.add_security_scheme("token", SecurityScheme::Http(bearer.build()));
    let mut choices = vec![SecurityRequirement::new("token", Vec::<String>::new())];
    if !needs_token {
        choices.push(SecurityRequirement::default());
    }
    description.security = Some(choices);
    description
}

/// The description as `/openapi.json` has it, with examples.
pub(super) fn to_json(description: &OpenApi) -> Value {
    let mut description = serde_json::json!(description);
    let examples = serde_json::from_str(include_str!("examples.json"))
        .expect("the built-in file is valid JSON");
    add_examples(&mut description["components"], &examples);
    description
}

/// Gives each field the example for its name, unless it has its own. Many responses share their
/// field names.
fn add_examples(schema: &mut Value, examples: &Value) {
    for (name, field) in schema
        .get_mut("properties")
        .and_then(Value::as_object_mut)
        .into_iter()
        .flatten()
    {
        if let (Some(field), Some(example)) = (field.as_object_mut(), examples.get(name)) {
            field.entry("example").or_insert_with(|| example.clone());
        }
    }
    match schema {
        Value::Array(parts) => parts
            .iter_mut()
            .for_each(|part| add_examples(part, examples)),
        Value::Object(parts) => parts
            .values_mut()
            .for_each(|part| add_examples(part, examples)),
        _ => {}
    }
}
