"""The section ``metrics`` of the config file."""

from __future__ import annotations

import re
from abc import abstractmethod
from typing import TYPE_CHECKING, Annotated

from pydantic import AfterValidator, Field, ValidationInfo, field_validator

from controller.cli.config.fields import (
    NAME,
    Command,
    ConfigModel,
    ConflictError,
    FieldError,
    Text,
    Timeout,
    Variable,
    Variables,
    Words,
    check_private_url,
    check_url,
    needs,
    validate,
)
from controller.engine.hooks.hook_definition import HookDefinition
from controller.engine.metric_sources.definition import (
    DEFAULT_TIMEOUT_SECONDS,
    PLACEHOLDER,
    MetricDefinition,
    SourceKind,
    fill,
)
from controller.engine.metric_sources.promql import misplaced_placeholder
from controller.engine.metric_sources.reading import MEMBERS
from controller.spec.error_codes import Code
from controller.spec.suggest import closest_field, suggest_value
from controller.spec.yaml.nodes import MappingNode, Node, is_null
from controller.spec.yaml.source import Problem
from providers.monitoring import Aggregation

if TYPE_CHECKING:
    from collections.abc import Mapping
    from pathlib import Path

    from controller.spec.diagnostic import Span

_RESOURCE = re.compile(r"/subscriptions/[^/{}]+(?:/[^/?#]*[^/?#.])+", re.IGNORECASE)
_BRACED = re.compile(r"(?<!\$)\{(\w+)\}")
_SOURCES = "one of " + ", ".join(f"`{kind}`" for kind in SourceKind)


def _check_template(text: str) -> str:
    if "\0" in text:
        raise FieldError("must not contain a null character", Code.UNKNOWN_VALUE)
    for found in _BRACED.finditer(text):
        if not PLACEHOLDER.fullmatch(found[0]) and not found[1].isdecimal():
            remedy = "the placeholders are {fleet}, {set} and {pool}"
            raise FieldError(f"has the unknown placeholder {found[0]}", Code.UNKNOWN_VALUE, remedy)
    return text


def _check_query(query: str) -> str:
    if found := misplaced_placeholder(query):
        remedy = f'write it as the value of a label: `requests{{label="{found}"}}`'
        raise FieldError(f"has {found} outside of quotes", Code.UNKNOWN_VALUE, remedy)
    return query


def _check_url_for_token(url: str) -> str:
    try:
        return check_private_url(url)
    except FieldError as error:
        raise FieldError(f"{error} to send a token", error.code, error.remedy) from None


def _check_program(command: tuple[str, ...]) -> tuple[str, ...]:
    if PLACEHOLDER.search(command[0]):
        remedy = "specs must not choose the program; pass the placeholder as an argument"
        raise FieldError("has a placeholder in its program", Code.UNKNOWN_VALUE, remedy)
    return command


def _check_resource(text: str) -> str:
    # The subscription must be known without a fleet, or be that of the scale set.
    example = {"set": "/subscriptions/s/resourceGroups/g", "fleet": "{}", "pool": "{}"}
    if not _RESOURCE.fullmatch(fill(text, example)):
        remedy = 'write /subscriptions/ID/resourceGroups/..., or "{set}" for the scale set'
        raise FieldError("needs the ARM id of a resource", Code.UNKNOWN_VALUE, remedy)
    return text


def _check_aggregation(text: str) -> str:
    allowed = [aggregation.value for aggregation in Aggregation]
    if text not in allowed:
        raise FieldError(f"cannot be `{text}`", Code.UNKNOWN_VALUE, suggest_value(text, allowed))
    return text


_Url = Annotated[Text, AfterValidator(check_url)]
_Template = Annotated[Text, AfterValidator(_check_template)]
_Flag = Annotated[bool, needs("`true` or `false`")]
_Label = Annotated[
    str,
    Field(pattern=r"^[A-Za-z_][A-Za-z0-9_.-]*$"),
    needs(
        "the label or dimension that names the VMs",
        "write `instance` for Prometheus, or `VMName` for a scale set in Azure Monitor",
    ),
]
_Fleets = Annotated[
    Words,
    needs("a list of texts", "write `[web, GROUP/batch]`; without `fleets`, all fleets may use it"),
]


class MetricSettings(ConfigModel):
    """A metric has the keys of exactly one source, and can have these."""

    average: _Flag = False
    """The source has one value, the average of the VMs. Without this and `perMember`, its value is the total of the fleet."""
    fleets: _Fleets = ()
    """The fleets that may use the metric, each as `NAME`, `GROUP/NAME` or the id of its scale set. Absent: all."""
    timeout_seconds: Timeout = DEFAULT_TIMEOUT_SECONDS
    """Time for one read. Then a program is killed, with its process group."""

    @field_validator("per_member", check_fields=False)
    @classmethod
    def _excludes_average(cls, per_member: object, info: ValidationInfo) -> object:
        if per_member and info.data.get("average"):
            remedy = "remove `average`: the values of VMs are averaged anyway"
            raise ConflictError("average", "`average` cannot be combined with `perMember`", remedy)
        return per_member

    @abstractmethod
    def to_definition(self, directory: Path) -> MetricDefinition:
        """Return the metric. ``directory`` is that of the config file."""


class _Prometheus(MetricSettings):
    """A query to Prometheus."""

    prometheus: _Url
    """URL of the server, without `/api/v1`. It gets POST requests, without proxy and redirects."""
    query: Annotated[_Template, AfterValidator(_check_query)]
    """PromQL with one series as its result, or with `perMember` one for each VM. Placeholders must be between quotes."""
    per_member: _Label = ""
    """The label that names the VM."""
    token_file: Text = ""
    """File with a token, sent as `Authorization: Bearer`. It is read for each request. Needs `https`, except on loopback."""
    token_env: Variable = ""
    """Variable with the token, in place of `tokenFile`."""
    ca_file: Text = ""
    """CA certificate of the server, in place of those of the system."""

    @field_validator("token_env")
    @classmethod
    def _excludes_token_file(cls, token_env: str, info: ValidationInfo) -> str:
        if info.data.get("token_file"):
            words = "the token can come from a file or from a variable, not from both"
            raise ConflictError("tokenEnv", words)
        return token_env

    def to_definition(self, directory: Path) -> MetricDefinition:
        access = HookDefinition(
            url=self.prometheus,
            timeout_seconds=self.timeout_seconds,
            directory=directory,
            token_file=self.token_file,
            token_env=self.token_env,
            ca_file=self.ca_file,
        )
        return MetricDefinition(
            SourceKind.PROMETHEUS,
            access,
            query=self.query,
            per_member=self.per_member,
            is_average=self.average,
            fleets=self.fleets or None,
        )


class _PrometheusWithToken(_Prometheus):
    prometheus: Annotated[_Url, AfterValidator(_check_url_for_token)]


class _AzureMonitor(MetricSettings):
    """A metric of Azure Monitor."""

    azure_monitor: Annotated[_Template, AfterValidator(_check_resource)]
    """ARM id of the resource; `"{set}"` for the scale set."""
    metric: Text
    """Its name, as `az monitor metrics list-definitions --resource ID` shows it. It must have a time grain of one minute."""
    aggregation: Annotated[Text, AfterValidator(_check_aggregation)]
    """`Average`, `Total`, `Maximum`, `Minimum` or `Count`, over one minute."""
    namespace: Text = ""
    """Only for custom metrics."""
    filter: _Template = ""
    """A filter on dimensions, such as `FrontendPort eq '443'`."""
    per_member: _Label = ""
    """The dimension that names the VM, such as `VMName`."""

    def to_definition(self, directory: Path) -> MetricDefinition:
        return MetricDefinition(
            SourceKind.AZURE_MONITOR,
            HookDefinition(timeout_seconds=self.timeout_seconds, directory=directory),
            location=self.azure_monitor,
            query=self.metric,
            aggregation=self.aggregation,
            namespace=self.namespace,
            condition=self.filter,
            per_member=self.per_member,
            is_average=self.average,
            fleets=self.fleets or None,
        )


class _File(MetricSettings):
    """A JSON file."""

    file: _Template
    """Its path. Replace the file by renaming, so that it is never half written."""
    per_member: _Flag = False
    """It has a value for each VM."""

    def to_definition(self, directory: Path) -> MetricDefinition:
        return MetricDefinition(
            SourceKind.FILE,
            HookDefinition(timeout_seconds=self.timeout_seconds, directory=directory),
            location=self.file,
            per_member=MEMBERS if self.per_member else "",
            is_average=self.average,
            fleets=self.fleets or None,
        )


class _Exec(MetricSettings):
    """A program that prints JSON."""

    exec: Annotated[Command, AfterValidator(_check_program)]
    """Program and arguments. It runs without a shell, in the directory of the config file, and must end with exit code 0."""
    pass_env: Variables = ()
    """Variables that the program gets besides those of a hook."""
    per_member: _Flag = False
    """It prints a value for each VM."""

    def to_definition(self, directory: Path) -> MetricDefinition:
        access = HookDefinition(
            command=self.exec,
            timeout_seconds=self.timeout_seconds,
            directory=directory,
            pass_env=self.pass_env,
        )
        return MetricDefinition(
            SourceKind.EXEC,
            access,
            per_member=MEMBERS if self.per_member else "",
            is_average=self.average,
            fleets=self.fleets or None,
        )


SOURCES: Mapping[str, type[MetricSettings]] = {
    "prometheus": _Prometheus,
    "azureMonitor": _AzureMonitor,
    "file": _File,
    "exec": _Exec,
}


def read_metrics(node: Node, directory: Path) -> tuple[dict[str, MetricDefinition], list[Problem]]:
    """Return the valid metrics of the section, and the errors of the others. ``directory`` is that of the file."""
    if not isinstance(node, MappingNode):
        words = "`metrics` needs a mapping from names to metrics"
        return {}, [] if is_null(node) else [Problem(Code.WRONG_TYPE, words, node.span)]
    metrics: dict[str, MetricDefinition] = {}
    problems: list[Problem] = []
    for name, table in node.entries.items():
        metric, found = _metric(name, table, node.keys[name])
        problems += found
        if metric:
            metrics[name] = metric.to_definition(directory)
    return metrics, problems


def _metric(name: str, table: Node, span: Span) -> tuple[MetricSettings | None, list[Problem]]:
    if not NAME.fullmatch(name):
        words = "the name of a metric must have 1 to 63 letters, digits, `-` or `_`"
        return None, [Problem(Code.UNKNOWN_VALUE, words, span)]
    keys = table.keys if isinstance(table, MappingNode) else {}
    kinds = [key for key in keys if key in SOURCES]
    if not isinstance(table, MappingNode) or not kinds:
        meant = next(filter(None, (closest_field(key, tuple(SOURCES)) for key in keys)), None)
        example = f"write `{name}: {{file: /path/to/value.json}}`"
        remedy = f"did you mean `{meant}`?" if meant else example
        words = f"metric `{name}` needs {_SOURCES}"
        return None, [Problem(Code.MISSING_FIELD, words, span, help=remedy)]
    if len(kinds) > 1:
        words = f"`{kinds[1]}` cannot be combined with `{kinds[0]}`"
        return None, [Problem(Code.FIELDS_EXCLUDE, words, keys[kinds[1]])]
    model = SOURCES[kinds[0]]
    if model is _Prometheus and ("tokenFile" in keys or "tokenEnv" in keys):
        model = _PrometheusWithToken
    common = MetricSettings.allowed_keys()
    own = [key for key in model.allowed_keys() if key not in common]
    allowed = f"a metric from `{kinds[0]}` has {', '.join((*own, *common))}"
    metric = validate(model, table, f"of metric `{name}`", allowed)
    missing = [
        Problem(Code.MISSING_FIELD, f"metric `{name}` needs `{key}`", span)
        for key in metric.missing
    ]
    return metric.model, [*metric.problems, *missing]
