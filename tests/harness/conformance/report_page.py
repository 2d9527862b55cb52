"""The comparisons of the emulator with Azure, each made once a run, and the files that show their results."""

from __future__ import annotations

import json
from functools import cache
from pathlib import Path
from typing import Any

from tests.harness.conformance.adapter_traffic import exchanged
from tests.harness.conformance.compare import compared
from tests.harness.conformance.known_differences import Ledger, numbers
from tests.harness.conformance.openapi import OpenApi
from tests.harness.conformance.openapi_checks import checked, tried
from tests.harness.conformance.recordings import exchanges, recordings
from tests.harness.conformance.replay import Replay

RECORDED = "Requests replayed"
DESCRIBED = "Kinds of requests and answers checked"
EXAMPLES = "Examples sent"

_HEAD = """\
# Conformance

The [emulator](README.md) is compared with Azure in four ways. `tests/harness/conformance` generates this page, and
`tests/harness/conformance/golden/differences.tsv`, which lists every difference with the request that shows it. A new difference fails the
tests until it is removed or gets a reason in `tests/harness/conformance/reasons.py`.

The tests need a directory with Microsoft's OpenAPI documents (`openapi/`) and the recordings (`recordings/`); without it they are
skipped. To run them and write both files:

```sh
EVENKEEL_ARM_CORPUS=DIRECTORY EVENKEEL_UPDATE_GOLDEN=1 .venv/bin/pytest -p no:xdist tests/harness/conformance
```

## Recorded traffic

Recordings from the tests of the Azure CLI, the Azure SDKs, Azure Service Operator and Cloud Custodian are replayed against a new
simulated region. The comparison covers the status, the presence of `Azure-AsyncOperation`, `Location`, `ETag` and `Retry-After`, the
code and text of errors, and every path and type in the body. Names and values are not compared.

"""


_OPENAPI = """\
## OpenAPI documents

The adapter creates and scales in the fleets of `specs`, and makes each of its other calls, against the emulator. Every request and
answer is validated against Microsoft's documents for the API versions that the adapter uses: Compute 2024-07-01, SKUs 2021-07-01,
locks 2020-05-01. Properties that are not described there count as errors. Equal results for one operation and status count once.
"""

_OFFICIAL = """\
## Every kind of request

`tests/harness/conformance/golden/requests.tsv` lists each kind of request that the adapter sends to ARM, with the operation against which
its query and body were validated, in the api-version that is sent. Enumerations accept only the listed values, and each one that a spec can
choose is sent. Two requests without parameters are not in these documents; the list marks them.
The tests fail if the adapter sends a kind that is not in the list, or has a call that `adapter_calls.py` does not reach.
To validate the requests and write the list, name a checkout of [azure-rest-api-specs](https://github.com/Azure/azure-rest-api-specs).
The list was made with its state of November 2024. A sparse checkout needs these folders of `specification`: `authorization`,
`common-types`, `compute`, `monitor`, `network`, `recoveryservices`, `recoveryservicesbackup`, `resourcegraph` and `resources`.

```sh
EVENKEEL_ARM_SPECS=CHECKOUT EVENKEEL_UPDATE_GOLDEN=1 .venv/bin/pytest tests/harness/conformance/test_requests.py
```

## Microsoft's examples

The examples in these documents are sent to an empty region. An answer that a resource is missing counts as accepted.
"""

_VALIDATOR = """\
## Microsoft's validator

`make oav` runs `oav validate-traffic` over the traffic of the tests of the adapter and the emulator, of az and of the JavaScript SDK.
Exchanges of the same shape are validated once. Of the emulator's own tests only the answers are validated, because these tests also
send invalid requests. az and the JavaScript SDK use newer versions of Compute; their traffic is validated against 2024-07-01.
Accepted differences are listed in `tests/harness/clients/oav/differences.json`; any other fails.
"""

VALIDATED = Path(__file__).parents[1] / "clients" / "oav" / "differences.json"


@cache
def replayed(folder: Path) -> Ledger:
    """Replay all recordings and compare the answers."""
    ledger = Ledger()
    for path in recordings(folder):
        found = exchanges(path)
        ledger.cases += 1
        for asked in Replay(found).run():
            if asked.answer is None:
                ledger.left_out[asked.left_out] += 1
                continue
            result = compared(asked.exchange, asked.answer)
            ledger.enter(f"{asked.exchange.recording} [{asked.exchange.number}]", result)
    return ledger


@cache
def described(folder: Path) -> Ledger:
    """Validate the adapter's requests and the emulator's answers against Microsoft's OpenAPI documents."""
    ledger, api = Ledger(), OpenApi(folder)
    ledger.cases = len(api.operations)
    # Each kind counts once, because the number of requests changes with every edit of the planner.
    kinds = set()
    for one in exchanged():
        result = checked(api, one)
        types = tuple(one.sent.path.split("/")[1::2])
        kind = (one.sent.method, types, one.reply.status, result and result.differences)
        if kind in kinds:
            continue
        kinds.add(kind)
        if result is None:
            ledger.left_out["operations that the documents do not describe"] += 1
        else:
            ledger.enter(one.sent.request_line.partition("?")[0], result)
    return ledger


@cache
def examples(folder: Path) -> Ledger:
    """Send Microsoft's examples as requests."""
    ledger, api = Ledger(), OpenApi(folder)
    for operation in api.operations:
        for name, given in api.examples(operation):
            ledger.cases += 1
            result = tried(api, operation, given)
            if result is None:
                ledger.left_out["operations that are not emulated"] += 1
            else:
                ledger.enter(name, result)
    return ledger


def page(folder: Path) -> str:
    """Return the current text of docs/emulator/conformance.md."""
    parts = (
        _HEAD,
        _recorded(replayed(folder)),
        _OPENAPI,
        _described(described(folder)),
        _OFFICIAL,
        _examples(examples(folder)),
        _VALIDATOR,
        _validated(json.loads(VALIDATED.read_text(encoding="utf-8"))),
    )
    return "\n".join(part.strip() + "\n" for part in parts)


def differences(folder: Path) -> str:
    """Return the current list of all differences, as tab-separated text."""
    lines = ["part\toperation\taspect\tdifference\ttimes\tfirst in"]
    lines += replayed(folder).lines("recorded")
    lines += described(folder).lines("described")
    lines += examples(folder).lines("example")
    return "\n".join(lines) + "\n"


def _recorded(ledger: Ledger) -> str:
    rows = {
        "Recordings": ledger.cases,
        "Requests recorded": ledger.asked + sum(ledger.left_out.values()),
        RECORDED: ledger.asked,
        "Comparisons": ledger.compared,
        "Equal": ledger.equal,
    }
    return _section(ledger, rows)


def _described(ledger: Ledger) -> str:
    rows = {
        "Operations described": ledger.cases,
        DESCRIBED: ledger.asked,
        "Checks": ledger.compared,
        "Passed": ledger.equal,
    }
    return _section(ledger, rows)


def _examples(ledger: Ledger) -> str:
    rows = {
        "Examples": ledger.cases,
        EXAMPLES: ledger.asked,
        "Accepted": ledger.equal,
    }
    return _section(ledger, rows)


def _validated(results: dict[str, Any]) -> str:
    """Return the results of the validator's last run and the reasons of accepted differences."""
    measured = results["measured"]
    rows = [
        f"Results of oav {measured['oav']}, {measured['date']}:",
        "",
        "| traffic of | exchanges | validated | operations | without differences |",
        "|---|---:|---:|---:|---:|",
    ]
    for client, found in measured["clients"].items():
        columns = ("kept", "validated", "operations", "clean")
        figures = " | ".join(f"{found[column]:,}" for column in columns)
        rows.append(f"| {client} | {figures} |")
    rows += ["", "| reason for differences | kinds |", "|---|---:|"]
    rows += [f"| {reason['why']} | {len(reason['differences'])} |" for reason in results["reasons"]]
    return "\n".join(rows)


def _section(ledger: Ledger, rows: dict[str, int]) -> str:
    left = {f"Left out: {why}": count for why, count in ledger.left_out.most_common()}
    return f"{numbers(rows | left)}\n{ledger.reasons()}"
