"""Microsoft.ResourceGraph/resources: requests and pages. The language is in the package ``graph``.

What is not supported is refused with status 400, because a partly evaluated query would give wrong results.
"""

from __future__ import annotations

import base64
import json
from typing import TYPE_CHECKING

from providers.documents import mapping_in, without_gc
from providers.emulator.http.errors import ArmError
from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.resources.kql_columns import QueryError
from providers.emulator.resources.kql_operators import Query
from providers.emulator.resources.kql_scalars import as_json
from providers.url_base64 import decode_url_base64

if TYPE_CHECKING:
    from collections.abc import Mapping

    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request
    from providers.emulator.resources.kql_operators import Table

_MOST = 1000


def query(emulator: Emulator, request: Request) -> Reply:
    """Answer a query. Raises ``ArmError`` (400) if it is invalid or not supported."""
    body = request.document()
    text = body.get("query")
    if not isinstance(text, str) or not text.strip():
        raise _unsupported("the request has no 'query'")
    if body.get("facets"):
        raise _unsupported("facets are not supported")
    subscriptions = body.get("subscriptions")
    wanted = [str(name) for name in subscriptions] if isinstance(subscriptions, list) else []
    try:
        with without_gc():
            table = Query(emulator, wanted or [emulator.settings.subscription], text).run()
            return Reply(200, _page(table, mapping_in(body, "options")))
    except QueryError as error:
        raise _unsupported(str(error)) from error
    except RecursionError as error:
        raise _unsupported("it has too many levels") from error


def _page(table: Table, options: Mapping[str, object]) -> dict[str, object]:
    """Up to 1,000 rows. As in Azure, there are further pages only if the rows have a column ``id``."""
    skip = _number(options, "$skip", _position(options.get("$skipToken")))
    rows = table.rows()
    shown = rows[skip : skip + min(_number(options, "$top", _MOST), _MOST)]
    values = [{name: column.read(row) for name, column in table.columns.items()} for row in shown]
    page = json.loads(json.dumps(values, default=as_json), parse_constant=lambda _: None)
    has_more = len(page) < len(rows) - skip
    continues = has_more and bool(page) and "id" in page[0]
    token = base64.urlsafe_b64encode(f"skip {skip + len(page)}".encode()).decode()
    further = {"$skipToken": token} if continues else {}
    return {
        "totalRecords": len(rows),
        "count": len(page),
        "data": _as_table(list(table.columns), page)
        if options.get("resultFormat") == "table"
        else page,
        "facets": [],
        "resultTruncated": "true" if has_more and not continues else "false",
        **further,
    }


def _position(token: object) -> int:
    if token is None:
        return 0
    try:
        return abs(int(decode_url_base64(str(token)).removeprefix(b"skip ")))
    except ValueError:
        raise _unsupported("the option '$skipToken' is not from an earlier answer") from None


def _as_table(columns: list[str], rows: list[dict[str, object]]) -> dict[str, object]:
    return {
        "columns": [{"name": name, "type": _type(rows, name)} for name in columns],
        "rows": [[row.get(name) for name in columns] for row in rows],
    }


def _type(rows: list[dict[str, object]], name: str) -> str:
    values = [row[name] for row in rows if row.get(name) is not None]
    if values and all(isinstance(value, int) for value in values):
        return "integer"
    return "string" if all(isinstance(value, str) for value in values) else "object"


def _number(options: Mapping[str, object], name: str, usual: int) -> int:
    value = options.get(name, usual)
    if isinstance(value, bool) or not isinstance(value, int) or value < 0:
        raise _unsupported(f"the option '{name}' is not a number")
    return value


def _unsupported(why: str) -> ArmError:
    return ArmError(
        400,
        "BadRequest",
        "Please provide below info when asking for support: timestamp and correlationId.",
        details=(
            {
                "code": "InvalidQuery",
                "message": f"Query is invalid: {why}. The emulator has a part of the language: see docs/emulator/templates.md.",
            },
        ),
    )


ROUTES = (Route("POST", "/providers/Microsoft.ResourceGraph/resources", query),)
