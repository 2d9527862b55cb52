"""The permissions that Microsoft.Insights defines (``ProviderOperationsMetadata_Get``), as far as rules need them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from providers.emulator.http.messages import Reply
from providers.emulator.http.routes import Route
from providers.emulator.resources.data_collection import RULE_ASSOCIATIONS_ACTION

if TYPE_CHECKING:
    from providers.emulator.http.emulator import Emulator
    from providers.emulator.http.messages import Request

_PATH = "/providers/Microsoft.Authorization/providerOperations/Microsoft.Insights"


def of_insights(emulator: Emulator, _request: Request) -> Reply:
    """Show the permissions. With unhelpful answers, the list of a rule's associations has one of its own."""
    names = ["Microsoft.Insights/dataCollectionRuleAssociations/read"]
    if emulator.settings.unhelpful:
        names.append(RULE_ASSOCIATIONS_ACTION)
    types = [{"name": name.split("/")[1], "operations": [{"name": name}]} for name in names]
    body = {"id": _PATH, "name": "Microsoft.Insights", "operations": [], "resourceTypes": types}
    return Reply(200, body, by_arm=True)


ROUTES = (Route("GET", _PATH, of_insights),)
