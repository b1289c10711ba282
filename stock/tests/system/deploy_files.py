"""Checks the files of a folder that are for Kubernetes, Prometheus and Grafana.

Prints a line for each variable that the manifest sets: `env NAME=VALUE`, and for each series that alerts and dashboard ask
for: `series NAME LABEL…`, with the labels that it needs. Other lines have the arguments, variables and readiness probe of
a lock node, the pods that may reach it, the tokens of Prometheus, and the folders in which an instance can write.
"""

import json
import pathlib
import re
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


def secret(reference):
    """Returns a value for the key of a secret."""
    if reference["key"] == "STOCK_TOKENS":
        return "admin:for-the-warehouse"
    return f"{reference['name']}-{reference['key']}"


def expand(text, variables):
    """Replaces `$(NAME)`, as Kubernetes does. Fails for a name that it would leave in the text."""
    return re.sub(r"\$\((\w+)\)", lambda found: variables[found[1]], text)


def environment(container):
    """Returns the variables of a container."""
    variables = {}
    for variable in container["env"]:
        if "valueFrom" in variable:
            variables[variable["name"]] = secret(variable["valueFrom"]["secretKeyRef"])
        else:
            variables[variable["name"]] = expand(variable["value"], variables)
    return variables


folder = pathlib.Path(sys.argv[1])

resources = {}
for resource in yaml.safe_load_all((folder / "kubernetes.yaml").read_text()):
    kubernetes_validate.validate(resource, "1.37", strict=True)
    resources[resource["kind"]] = resource
pods = {kind: resources[kind]["spec"]["template"] for kind in ("Deployment", "StatefulSet")}
instance, node = (pod["spec"]["containers"][0] for pod in pods.values())

parts = {variable["name"] for variable in instance["env"] if "valueFrom" in variable}
for name, value in (resources["ConfigMap"]["data"] | environment(instance)).items():
    if name not in parts:
        print("env", f"{name}={value}")

scratch = {volume["name"] for volume in pods["Deployment"]["spec"].get("volumes", []) if "emptyDir" in volume}
for mount in instance.get("volumeMounts", []):
    if mount["name"] in scratch and not mount.get("readOnly"):
        print("writable", mount["mountPath"])

for name, value in environment(node).items():
    print("node-env", f"{name}={value}")
for word in node["args"]:
    print("node-arg", expand(word, environment(node)))
for word in node["readinessProbe"]["exec"]["command"]:
    print("node-probe", word)

policy = resources["NetworkPolicy"]["spec"]
assert policy["podSelector"]["matchLabels"] == pods["StatefulSet"]["metadata"]["labels"]
for rule in policy["ingress"]:
    for source in rule["from"]:
        kinds = [kind for kind, pod in pods.items() if source == {"podSelector": {"matchLabels": pod["metadata"]["labels"]}}]
        print("node-client", *kinds, *(port["port"] for port in rule["ports"]))

monitor = yaml.safe_load((folder / "pod-monitor.yaml").read_text())["spec"]
assert monitor["selector"]["matchLabels"] == pods["Deployment"]["metadata"]["labels"]
for endpoint in monitor["podMetricsEndpoints"]:
    assert endpoint["port"] in [port["name"] for port in instance["ports"]]
    print("prometheus-token", secret(endpoint["authorization"]["credentials"]))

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
