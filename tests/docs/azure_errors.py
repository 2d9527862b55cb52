"""Writes the tables of Azure's errors in docs/reference/azure-errors.md from the table of the program."""

from __future__ import annotations

from textwrap import wrap

from providers import errors
from providers.azure_errors import AZURE_ERRORS, AzureError, explained_error

MEANINGS: dict[type[errors.ProviderError], tuple[str, str]] = {
    errors.Locked: (
        "Locked",
        "Evenkeel sends no change for a locked resource and chooses other VMs if it can; the plan names the lock's scope.",
    ),
    errors.Throttled: (
        "Too many requests",
        "The pass stops. The next one starts at the time that Azure gave, or when Evenkeel's own limits allow it. You need not do anything.",
    ),
    errors.QuotaExceeded: (
        "Quota",
        "The next pass tries the other sizes in `sizes`; this size family is tried again after ten minutes.",
    ),
    errors.NoCapacity: (
        "No capacity",
        "The next pass tries other zones and sizes; this one is tried again within the hour.",
    ),
    errors.NotOffered: (
        "Not offered",
        "The next pass tries other zones and sizes; this one is tried again within an hour for Spot, and after 23 hours for Regular.",
    ),
    errors.Conflict: (
        "Conflict",
        "Another operation uses the resource. The next pass observes the fleet again and makes a new plan. You need not do anything, unless the error persists.",
    ),
    errors.Forbidden: (
        "Missing permission",
        "No more changes are sent in this pass. Every pass tries again, so no restart is needed after you grant the permission.",
    ),
    errors.NotFound: ("Not found", "The next pass observes the fleet again and makes a new plan."),
    errors.OutcomeUnknown: (
        "Unknown outcome",
        "Azure may have carried out the change. The next pass looks up the VM by its name before it changes anything; nothing is sent twice.",
    ),
    errors.Transient: (
        "Temporary failure",
        "Nothing was changed. Reads are retried at once; changes are left to the next pass.",
    ),
    errors.Rejected: (
        "Rejected",
        "The request itself is wrong. No more VMs of the same pool are created in this pass; the next one tries again.",
    ),
}
"""Title and automatic reaction for each kind of error, in the order of the page."""

BEFORE = (
    "No connection to Azure",
    "Nothing was sent. A command exits with code 69; the daemon tries again in the next pass.",
)
AFTER = (
    "A creation fails after it was accepted",
    "Evenkeel reads these errors from the failed VM. It keeps the VM if its guest may still come up, and otherwise replaces it with one of another name.",
)
SKEWED = (
    "This machine's clock is wrong",
    "The clock is more than five minutes off, so the age of VMs is unknown and nothing is changed. Each pass checks the clock again.",
)
_CODES_OF = (
    (AFTER, ("OSProvisioning", "VMStart", "VMExtension")),
    (BEFORE, ("ConnectionFailed", "NoCredential", "NoToken")),
    (SKEWED, ("ClockSkew",)),
)

Row = tuple[str, str, str]


def table() -> str:
    """Return the generated part of the page, between its marks."""
    rows = [row for row in AZURE_ERRORS if row.kind or row.cause]
    own = [
        (title, [row for row in rows if not row.kind and row.code.startswith(codes)])
        for title, codes in _CODES_OF
    ]
    elsewhere = [row for _, found in own for row in found]
    parts = []
    for kind, (title, what) in MEANINGS.items():
        found = [row for row in rows if (row.kind or errors.Rejected) is kind]
        parts.append(_part(title, what, [_row(row) for row in found if row not in elsewhere]))
    return "\n".join(
        (*parts, *(_part(*title, [_row(one) for one in found]) for title, found in own))
    )


def _row(row: AzureError) -> Row:
    error = [f"`{row.code}`"] if row.code else []
    error += [f"“{row.text}”"] if row.text else []
    error += [f"status {row.status}"] if row.status else []
    known = explained_error(row.code, row.text) if row.code or row.text else None
    return (" ".join(error), known.cause, known.remedy) if known else (" ".join(error), "", "")


def _part(title: str, what: str, rows: list[Row]) -> str:
    """One section: the reaction, errors with a remedy as a table, then the other errors."""
    advised = [f"| {error} | {cause} | {cure} |" for error, cause, cure in rows if cure]
    others = [error for error, _cause, cure in rows if not cure]
    lines = [f"## {title}", "", *wrap(what, 136), ""]
    if advised:
        lines += ["| Azure's error | cause | what to do |", "|---|---|---|", *advised, ""]
    if others:
        text = f"{'Also' if advised else 'Errors'}: {', '.join(others)}."
        lines += [*wrap(text, 136, break_on_hyphens=False), ""]
    return "\n".join(lines)
