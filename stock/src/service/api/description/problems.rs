//! The error responses in the OpenAPI description.

use utoipa::openapi::{
    ContentBuilder, HeaderBuilder, ObjectBuilder, OpenApi, Ref, RefOr, Response as OpenApiResponse,
    ResponseBuilder, Type,
};

use crate::service::problem::Code;
use crate::service::problem::{MEDIA_TYPE, Problem};
use crate::service::server::access::PROBE_PATHS;

/// Adds to each operation the error responses that it can return.
pub(in crate::service::api) fn add_error_responses(description: &mut OpenApi) {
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
    let code = Code::all().into_iter().find(|code| code.status == status);
    let example = code.map(|code| serde_json::json!(Problem::new(code, code.meaning).body()));
    let content = ContentBuilder::new()
        .schema(Some(Ref::from_schema_name("Problem")))
        .example(example)
        .build();
    let response = ResponseBuilder::new()
        .description(describe_codes(status))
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
fn describe_codes(status: u16) -> String {
    Code::all()
        .into_iter()
        .filter(|code| code.status == status)
        .map(|code| format!("`{}`: {}", code.name, code.meaning))
        .collect::<Vec<_>>()
        .join("; ")
}
