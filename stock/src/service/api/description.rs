//! Generates the OpenAPI document from the handlers.

use serde_json::Value;
use utoipa::OpenApi as _;
use utoipa::openapi::security::{HttpAuthScheme, HttpBuilder, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{
    ContentBuilder, HeaderBuilder, ObjectBuilder, OpenApi, Ref, RefOr, Response as OpenApiResponse,
    ResponseBuilder, Type,
};

use crate::domain::code::Code;
use crate::service::problem::{MEDIA_TYPE, Problem, ProblemBody};
use crate::service::server::access::PROBE_PATHS;

const API_INTRODUCTION: &str = "Tracks the stock of each item in each warehouse. A unit is either available, \
    locked for an unpaid order, or reserved for a paid one.\n\nEvery change to units needs a `request_id`, \
    in the body or as an `Idempotency-Key` header. Retrying is safe: a repeated request changes \
    nothing, and returns the original response. Errors are `application/problem+json` objects \
    with a stable `code`.\n\nThe examples build on each other. To try them, start with \
    `POST /v1/stocks`, `PUT /v1/stocks/{variant_id}/{warehouse_id}` and \
    `POST /v1/stocks/{variant_id}/{warehouse_id}/{operation}`. Then take an order through `/lock`, \
    `/extend`, `/unlock`, `/reserve`, `/release`, `/deduct`, `/return` and `/cancel`.";

const TOKEN_DESCRIPTION: &str = "Send `STOCK_API_TOKEN`, or a token from `STOCK_TOKENS`. A `read` token can \
    read and list records, and an `order` token can also read and change orders. A `monitor` \
    token can send any `GET`, and an `admin` token any request.";

#[derive(utoipa::OpenApi)]
#[openapi(
    info(title = "stock", description = API_INTRODUCTION),
    components(schemas(ProblemBody)),
    tags(
        (name = "stocks", description = "Create and read records, and list their changes"),
        (name = "operations", description = "Change one record, or several in a basket"),
        (name = "orders", description = "Lock, pay for, cancel, ship and read orders"),
        (name = "changes", description = "Follow the change feed to keep another system up to date"),
        (name = "room", description = "Read the control room's data"),
        (name = "service", description = "Health checks and metrics"),
    )
)]
struct Description;

/// Builds the OpenAPI document without any routes. It declares token authentication even if this
/// instance needs no token, so that a client generated from it works with any instance.
pub(super) fn base_document(needs_token: bool) -> OpenApi {
    let mut description = Description::openapi();
    let bearer = HttpBuilder::new()
        .scheme(HttpAuthScheme::Bearer)
        .description(Some(TOKEN_DESCRIPTION));
    let components = description.components.get_or_insert_default();
    components.add_security_scheme("token", SecurityScheme::Http(bearer.build()));
    let mut choices = vec![SecurityRequirement::new("token", Vec::<String>::new())];
    if !needs_token {
        choices.push(SecurityRequirement::default());
    }
    description.security = Some(choices);
    description
}

/// Converts the document to the JSON served at `/openapi.json`, adding examples.
pub(super) fn to_json_with_examples(description: &OpenApi) -> Value {
    let mut description = serde_json::json!(description);
    let examples = serde_json::from_str(include_str!("examples.json"))
        .expect("the built-in file is valid JSON");
    add_examples(&mut description["components"], &examples);
    description
}

/// Adds an example to every field that lacks one. Examples are looked up by field name, because
/// many responses have fields in common.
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

/// Adds to each operation the error responses that it can return.
pub(super) fn add_error_responses(description: &mut OpenApi) {
    for (path, item) in &mut description.paths.paths {
        for operation in [&mut item.get, &mut item.put, &mut item.post]
            .into_iter()
            .flatten()
        {
            let mut statuses = vec![500];
            if !PROBE_PATHS.contains(&path.as_str()) {
                statuses.extend([401, 403, 421, 503]);
            }
            if path.contains('{') {
                statuses.push(404);
            }
            statuses.extend((path == "/v1/changes").then_some(410));
            if operation.parameters.is_some() || operation.request_body.is_some() {
                statuses.push(422);
            }
            if operation.request_body.is_some() {
                statuses.extend([400, 404, 408, 409, 413, 415]);
            }
            for status in statuses {
                let problem = || RefOr::T(problem_response(status));
                operation
                    .responses
                    .responses
                    .entry(status.to_string())
                    .or_insert_with(problem);
            }
        }
    }
}

fn problem_response(status: u16) -> OpenApiResponse {
    let code = Code::ALL
        .iter()
        .copied()
        .find(|code| code.status() == status);
    let example = code.map(|code| serde_json::json!(Problem::new(code, code.meaning()).body()));
    let content = ContentBuilder::new()
        .schema(Some(Ref::from_schema_name("Problem")))
        .example(example)
        .build();
    let response = ResponseBuilder::new()
        .description(describe_error_codes_of_status(status))
        .content(MEDIA_TYPE, content);
    let header = |kind: Type, text: &str| {
        HeaderBuilder::new()
            .schema(Some(ObjectBuilder::new().schema_type(kind)))
            .description(Some(text))
            .build()
    };
    match status {
        503 => response.header(
            "retry-after",
            header(Type::Integer, "How many seconds to wait before retrying"),
        ),
        401 => response.header("www-authenticate", header(Type::String, "Always `Bearer`")),
        _ => response,
    }
    .build()
}

/// Lists the error codes that have this status, each with its meaning.
fn describe_error_codes_of_status(status: u16) -> String {
    Code::ALL
        .iter()
        .filter(|code| code.status() == status)
        .map(|code| format!("`{}`: {}", code.name(), code.meaning()))
        .collect::<Vec<_>>()
        .join("; ")
}
