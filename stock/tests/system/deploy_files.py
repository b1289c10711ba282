"""Checks the files of a folder that are for Kubernetes, Prometheus and Grafana.

Prints a line for each variable that the manifest sets: `env NAME=VALUE`, and for each series that alerts and dashboard ask
for: `series NAME LABEL…`, with the labels that it needs.
"""

import json
import pathlib
import sys

import kubernetes_validate
import promql_parser
import yaml
from grafana_foundation_sdk.cog.encoder import JSONEncoder
from grafana_foundation_sdk.cog.plugins import register_default_plugins
from grafana_foundation_sdk.cog.runtime import panelcfg_config
from grafana_foundation_sdk.models.dashboard import Dashboard


def fields(value, path=""):
    """Returns the paths of all fields in a JSON value."""
    children = value.items() if isinstance(value, dict) else enumerate(value) if isinstance(value, list) else []
    return {path}.union(*(fields(child, f"{path}/{name}") for name, child in children))


def load_dashboard(file):
    """Loads a dashboard with Grafana's SDK. Fails if the SDK does not know a field or the type of a panel."""
    register_default_plugins()
    written = json.loads(file.read_text())
    dashboard = Dashboard.from_json(written)
    unknown = fields(written) - fields(json.loads(JSONEncoder().encode(dashboard)))
    unknown |= {panel.type_val for panel in dashboard.panels if not panelcfg_config(panel.type_val)}
    assert not unknown, f"Grafana's SDK does not know {sorted(unknown)} in {file}"
    return dashboard


folder = pathlib.Path(sys.argv[1])

for resource in yaml.safe_load_all((folder / "kubernetes.yaml").read_text()):
    kubernetes_validate.validate(resource, "1.37", strict=True)
    variables = resource.get("data", {})
    if resource["kind"] == "Deployment":
        variables = {variable["name"]: variable["value"] for variable in
                     resource["spec"]["template"]["spec"]["containers"][0]["env"]}
    for name, value in variables.items():
        print("env", f"{name}={value}")

rules = [rule for group in yaml.safe_load((folder / "alerts.yaml").read_text())["groups"] for rule in group["rules"]]
panels = load_dashboard(folder / "dashboard.json").panels
queries = [rule["expr"] for rule in rules]
queries += [target.expr.replace("$__rate_interval", "1m") for panel in panels for target in panel.targets]

for query in queries:
    grouped = []

    def tell(part):
        if isinstance(part, promql_parser.AggregateExpr):
            grouped[:] = part.modifier.labels if part.modifier else []
        if isinstance(part, promql_parser.VectorSelector):
            print("series", part.name, *grouped, *(matcher.name for matcher in part.matchers.matchers))

    promql_parser.walk(promql_parser.parse(query), tell)
