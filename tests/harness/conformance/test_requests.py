"""Every kind of request of the adapter, and every value that a spec can choose, is valid in the api-version that is sent."""

from __future__ import annotations

import os
import re
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING

import pytest

from tests.harness.conformance.adapter_calls import all_requests
from tests.harness.conformance.adapter_traffic import exchanged
from tests.harness.conformance.corpus_gate import the_checkout, the_corpus
from tests.harness.conformance.openapi import Checkout, OpenApi
from tests.harness.conformance.openapi_checks import request_errors
from tests.harness.conformance.spec_values import requests_with_each_value

if TYPE_CHECKING:
    from tests.harness.fakes.fake_arm import SentRequest

pytestmark = pytest.mark.slow

VALIDATED = Path(__file__).parent / "golden" / "requests.tsv"
_GIVEN_BY_AZURE = re.compile(r"/locations/[^/]+/(operations|operationResults)/", re.IGNORECASE)
_NOT_DESCRIBED = {
    "POST Microsoft.Network/loadBalancers/*/loadBalancingRules/*/health 2024-03-01": (
        "none: Microsoft's manual has it in this version, the documents from 2024-05-01; it has no parameters"
    ),
    "GET SUBSCRIPTION/Microsoft.Authorization/permissions 2022-04-01": (
        "none: the documents have it for groups and resources only; it has no parameters"
    ),
}
_ACCEPTED = re.compile(
    # The documents call their list of sizes deprecated.
    r"`properties\.hardwareProfile\.vmSize` breaks enum"
    # Azure shows these without describing them, and they are sent back as they were read.
    r"|`properties\.(allowPort25Out|loadBalancerBackendAddresses\[\]\.(id|etag|type|properties\.provisioningState))` is not described"
)


def kind_of(sent: SentRequest) -> str:
    """Return the method, the path without names, and the api-version of a request."""
    scope, found, rest = sent.path.rpartition("/providers/")
    namespace, _, below = rest.partition("/") if found else ("", "", rest.strip("/"))
    parts = ["*" if index % 2 else part for index, part in enumerate(below.split("/"))]
    on_resource = "RESOURCE/" if "/providers/" in scope else ""
    in_subscription = "SUBSCRIPTION/" if re.fullmatch("/subscriptions/[^/]+", scope) else ""
    path = on_resource + in_subscription + "/".join(filter(None, (namespace, *parts)))
    return f"{sent.method} {path} {sent.query.get('api-version')}"


@cache
def _requests() -> tuple[list[SentRequest], list[str]]:
    sent, unreached = all_requests()
    return [one for one in sent if not _GIVEN_BY_AZURE.search(one.path)], unreached


def test_every_kind_was_validated() -> None:
    """Each call of the adapter is made, and each kind of request is in the list of those that were validated."""
    sent, unreached = _requests()
    assert unreached == [], "make these calls in adapter_calls.py"
    listed = {line.partition("\t")[0].lower() for line in VALIDATED.read_text().splitlines()[1:]}
    assert {kind_of(one).lower() for one in sent} == listed, "see docs/emulator/conformance.md"


def test_requests_match_their_documents() -> None:
    """Each request is described in its api-version, with its query, body and values. EVENKEEL_UPDATE_GOLDEN=1 rewrites the list."""
    api, operations, errors = Checkout(the_checkout(), is_strict=True), {}, set()
    of_specs = [sent for _, sent in requests_with_each_value()] + [one.sent for one in exchanged()]
    described = {}
    for sent in (*_requests()[0], *of_specs):
        kind = kind_of(sent)
        if kind not in described:
            described[kind] = api.find_version(sent.method, sent.path, sent.query["api-version"])
        if found := described[kind]:
            operations.setdefault(kind.lower(), f"{kind}\t{found.raw['operationId']}")
            errors |= {f"{kind}: {one}" for one in request_errors(api, found, sent)}
        elif kind in _NOT_DESCRIBED and (sent.body, len(sent.query)) == (None, 1):
            operations[kind.lower()] = f"{kind}\t{_NOT_DESCRIBED[kind]}"
        elif not _GIVEN_BY_AZURE.search(sent.path):
            errors.add(f"{kind} is not described")
    assert sorted(one for one in errors if not _ACCEPTED.search(one)) == []
    text = "\n".join(("request\toperation", *sorted(operations.values()))) + "\n"
    if os.environ.get("EVENKEEL_UPDATE_GOLDEN") == "1":
        VALIDATED.write_text(text)
    assert VALIDATED.read_text() == text


def test_values_of_specs_are_in_the_documents() -> None:
    """Compute lists each value that a spec can choose for a VM, also in the enumerations that it calls extensible."""
    api, errors = OpenApi(the_corpus("values of specs", 1), is_strict=True), set()
    for name, sent in requests_with_each_value():
        if "/virtualMachines/" in sent.path:
            found = api.find(sent.method, sent.path)
            assert found is not None
            errors |= {f"{name}: {one}" for one in request_errors(api, found, sent)}
    assert sorted(one for one in errors if not _ACCEPTED.search(one)) == []
