//! The routes and fields that an OpenAPI description has, and those that a conversation uses.

use std::collections::BTreeSet;

use serde_json::Value;

/// Fields of responses that need a failure, or depend on the moment. Only their description is
/// compared.
const UNREPEATABLE: [&str; 3] = ["Problem.request_id", "Ready.problems", "Snapshot."];

/// The description of a service.
pub(crate) struct OpenApi(pub(crate) Value);

/// One method of one path.
struct Route<'a> {
    method: String,
    path: &'a str,
    operation: &'a Value,
}

/// A field of a schema, at any depth.
struct Field {
    /// Its place in the JSON, such as `body.records.sku`.
    path: String,
    /// Its name in the schema that declares it, such as `Record.sku`.
    name: String,
}

impl OpenApi {
    /// What a client can rely on: each route, its inputs, and the fields of its successful
    /// responses.
    pub(crate) fn promises(&self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        for route in self.routes() {
            found.extend(self.inputs(&route));
            let responses = entries(&route.operation["responses"]);
            for (status, response) in responses.filter(|(status, _)| status.starts_with('2')) {
                let place = format!("{}: response {status}", route.name());
                found.extend(self.paths(&place, json_schema(response)));
            }
        }
        found
    }

    /// What a program on a generated client relies on: the names of methods, types and fields, and
    /// the order of parameters.
    pub(crate) fn names(&self) -> BTreeSet<String> {
        let mut found = BTreeSet::new();
        for route in self.routes() {
            let operation = route.operation;
            let mut facts = vec![format!(
                "is {}.{}",
                text(&operation["tags"][0]),
                text(&operation["operationId"])
            )];
            let mut required = Vec::new();
            for (index, parameter) in items(&operation["parameters"]).enumerate() {
                let name = text(&parameter["name"]);
                facts.push(format!(
                    "has parameter {index}: {name}, {}",
                    type_name(&parameter["schema"])
                ));
                required.extend((parameter["required"] == true).then_some(name));
            }
            facts.push(format!("requires {required:?}"));
            facts.push(format!(
                "takes {}",
                type_name(json_schema(&operation["requestBody"]))
            ));
            for (status, response) in entries(&operation["responses"]) {
                facts.push(format!(
                    "returns {status}: {}",
                    type_name(json_schema(response))
                ));
            }
            found.extend(facts.iter().map(|fact| format!("{} {fact}", route.name())));
        }
        for (name, schema) in entries(&self.0["components"]["schemas"]) {
            found.insert(format!("schema {name}"));
            let fields = self.fields(name, name, schema).into_iter();
            found.extend(fields.map(|field| format!("field {}", field.name)));
        }
        found
    }

    /// The routes and inputs that no successful request has, and the fields that no response has.
    pub(crate) fn unused(&self, exchanges: &[(Value, Value)]) -> BTreeSet<String> {
        let mut described = BTreeSet::new();
        let mut used = BTreeSet::new();
        for route in self.routes() {
            described.extend(self.inputs(&route));
            for (_, response) in entries(&route.operation["responses"]) {
                described.extend(self.outputs(response).map(|field| field.name));
            }
            for (request, answer) in exchanges.iter().filter(|(it, _)| route.serves(it)) {
                let status = answer["status"].to_string();
                if status.starts_with('2') {
                    used.extend(route.inputs_of(request));
                }
                let response = &route.operation["responses"][&status];
                let sent = paths_of(schema_name(json_schema(response)), &answer["body"]);
                let outputs = self.outputs(response).filter(|it| sent.contains(&it.path));
                used.extend(outputs.map(|field| field.name));
            }
        }
        &described - &used
    }

    fn routes(&self) -> impl Iterator<Item = Route<'_>> {
        entries(&self.0["paths"]).flat_map(|(path, methods)| {
            entries(methods).map(move |(method, operation)| Route {
                method: method.to_uppercase(),
                path,
                operation,
            })
        })
    }

    /// The route alone, and with each parameter, header, word of its path and field of its body.
    fn inputs(&self, route: &Route<'_>) -> Vec<String> {
        let mut inputs = Vec::new();
        for parameter in items(&route.operation["parameters"]) {
            let name = text(&parameter["name"]).to_lowercase();
            if parameter["in"] == "path" {
                let words = items(&self.resolve(&parameter["schema"])["enum"]);
                inputs.extend(words.map(|word| format!("{{{name}}} = {}", text(word))));
            } else {
                inputs.push(name);
            }
        }
        inputs.extend(self.paths("body", json_schema(&route.operation["requestBody"])));
        route.with_each(&inputs)
    }

    /// The fields of a response that a script can get.
    fn outputs(&self, response: &Value) -> impl Iterator<Item = Field> {
        let schema = json_schema(response);
        let fields = self.fields(schema_name(schema), "", schema).into_iter();
        fields.filter(|field| !UNREPEATABLE.iter().any(|it| field.path.starts_with(it)))
    }

    fn paths(&self, place: &str, schema: &Value) -> Vec<String> {
        let fields = self.fields(place, "", schema);
        fields.into_iter().map(|field| field.path).collect()
    }

    /// `owner` names the schema, unless that refers to one with a name of its own.
    fn fields(&self, place: &str, owner: &str, schema: &Value) -> Vec<Field> {
        let owner = match schema_name(schema) {
            "" => owner,
            name => name,
        };
        let schema = self.resolve(schema);
        let mut found = Vec::new();
        let parts = ["allOf", "oneOf", "anyOf"].map(|key| items(&schema[key]));
        for part in parts.into_iter().flatten().chain(schema.get("items")) {
            found.extend(self.fields(place, owner, part));
        }
        for (key, property) in entries(&schema["properties"]) {
            let path = format!("{place}.{key}");
            let name = format!("{owner}.{key}");
            found.extend(self.fields(&path, &name, property));
            found.push(Field { path, name });
        }
        found
    }

    fn resolve<'a>(&'a self, schema: &'a Value) -> &'a Value {
        let named = self.0["components"]["schemas"].get(schema_name(schema));
        named.unwrap_or(schema)
    }
}

impl Route<'_> {
    fn name(&self) -> String {
        format!("{} {}", self.method, self.path)
    }

    /// The name of the route, alone and with each input.
    fn with_each(&self, inputs: &[String]) -> Vec<String> {
        let name = self.name();
        let named = inputs.iter().map(|input| format!("{name} with {input}"));
        named.chain([name.clone()]).collect()
    }

    fn serves(&self, request: &Value) -> bool {
        let path = text(&request["path"]).split('?').next().unwrap_or_default();
        let mut segments = self.path.split('/').zip(path.split('/'));
        request["method"] == self.method
            && self.path.split('/').count() == path.split('/').count()
            && segments.all(|(described, sent)| described.starts_with('{') || described == sent)
    }

    /// What a request uses, in the words of [`OpenApi::inputs`].
    fn inputs_of(&self, request: &Value) -> Vec<String> {
        let target = text(&request["path"]);
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let segments = self.path.split('/').zip(path.split('/'));
        let parameters = query.split('&').filter_map(|pair| pair.split_once('='));
        let mut inputs = paths_of("body", &request["body"]);
        inputs.extend(segments.map(|(described, sent)| format!("{described} = {sent}")));
        inputs.extend(parameters.map(|(name, _)| name.to_owned()));
        inputs.extend(entries(&request["headers"]).map(|(name, _)| name.to_lowercase()));
        self.with_each(&inputs)
    }
}

/// The [`Field::path`] of each field of a value.
fn paths_of(place: &str, value: &Value) -> Vec<String> {
    let mut found: Vec<_> = items(value).flat_map(|it| paths_of(place, it)).collect();
    for (name, field) in entries(value) {
        let place = format!("{place}.{name}");
        found.extend(paths_of(&place, field));
        found.push(place);
    }
    found
}

/// The schema of a request body or a response, if that is JSON.
fn json_schema(body: &Value) -> &Value {
    let json = entries(&body["content"]).find(|(media_type, _)| media_type.ends_with("json"));
    json.map_or(&Value::Null, |(_, content)| &content["schema"])
}

/// The name of the schema that this one refers to, or an empty text.
fn schema_name(schema: &Value) -> &str {
    text(&schema["$ref"]).rsplit('/').next().unwrap_or_default()
}

/// The name of the type that a client gets for a schema.
fn type_name(schema: &Value) -> String {
    match (schema_name(schema), schema.get("items")) {
        ("", Some(items)) => format!("list of {}", type_name(items)),
        ("", None) => schema["type"].to_string().replace('"', ""),
        (name, _) => name.to_owned(),
    }
}

fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn description() -> OpenApi {
        let body = |name: &str| {
            let schema = json!({"$ref": format!("#/components/schemas/{name}")});
            json!({"content": {"application/json": {"schema": schema}}})
        };
        let lock = json!({
            "parameters": [{"in": "path", "name": "id"}, {"in": "query", "name": "wait"}],
            "requestBody": body("Order"),
            "responses": {"200": body("Done")},
        });
        let schemas = json!({
            "Order": {"properties": {"lines": {"items": {"properties": {"sku": {}}}}}},
            "Done": {"allOf": [{"properties": {"replayed": {}}}]},
        });
        OpenApi(json!({"paths": {"/o/{id}": {"post": lock}}, "components": {"schemas": schemas}}))
    }

    #[test]
    fn the_openapi_check_allows_an_appended_parameter_but_no_rename_or_reorder() {
        let breaks = |change: fn(&mut Value)| {
            let mut changed = description();
            change(&mut changed.0);
            !description().names().is_subset(&changed.names())
        };
        fn parameters(api: &mut Value) -> &mut Vec<Value> {
            api["paths"]["/o/{id}"]["post"]["parameters"]
                .as_array_mut()
                .unwrap()
        }
        assert!(!breaks(|api| parameters(api).push(json!({"name": "new"}))));
        assert!(breaks(
            |api| parameters(api).insert(0, json!({"name": "new"}))
        ));
        assert!(breaks(
            |api| parameters(api).push(json!({"name": "new", "required": true}))
        ));
        assert!(breaks(
            |api| parameters(api)[1]["schema"] = json!({"items": {}})
        ));
        assert!(breaks(
            |api| api["paths"]["/o/{id}"]["post"]["operationId"] = json!("other")
        ));
        assert!(breaks(|api| {
            *api = serde_json::from_str(&api.to_string().replace("Done", "Finished")).unwrap();
        }));
    }

    #[test]
    fn openapi_coverage_counts_routes_and_inputs_only_for_successful_requests() {
        let unused = |path: &str, lines: Value, answer: Value| {
            let request = json!({"method": "POST", "path": path, "body": {"lines": lines}});
            Vec::from_iter(description().unused(&[(request, answer)]))
        };
        let lines = json!([{"sku": "A"}]);
        let done = json!({"status": 200, "body": {"replayed": true}});
        assert!(unused("/o/7?wait=1", lines.clone(), done.clone()).is_empty());
        assert_eq!(
            unused("/o/7", json!([]), json!({"status": 200})),
            [
                "Done.replayed",
                "POST /o/{id} with body.lines.sku",
                "POST /o/{id} with wait"
            ]
        );
        let route = "POST /o/{id}".to_owned();
        assert!(unused("/o/7?wait=1", lines.clone(), json!({"status": 409})).contains(&route));
        assert!(unused("/o/7/more?wait=1", lines, done).contains(&route));
    }
}
