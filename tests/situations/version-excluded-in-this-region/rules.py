"""Version 2.0.0 is on trial in North Europe. For West Europe, its publisher has excluded it from `latest`."""

import json
from collections.abc import Callable

IMAGE = "/subscriptions/00000000-0000-0000-0000-000000000000/resourceGroups/web-rg/providers/Microsoft.Compute/galleries/shop/images/web"


def version(name: str, here: dict) -> dict:
    regions = [
        {"name": "North Europe", "regionalReplicaCount": 1},
        {"name": "West Europe", "regionalReplicaCount": 1, **here},
    ]
    profile = {
        "targetRegions": regions,
        "excludeFromLatest": False,
        "publishedDate": "2025-01-09T07:49:14.0110399+00:00",
    }
    properties = {"publishingProfile": profile, "provisioningState": "Succeeded"}
    return {
        "name": name,
        "id": f"{IMAGE}/versions/{name}",
        "location": "northeurope",
        "properties": properties,
    }


VERSIONS = [version("1.0.0", {}), version("2.0.0", {"excludeFromLatest": True})]
DOCUMENTS = {one["id"].lower(): one for one in VERSIONS}
DOCUMENTS[f"{IMAGE}/versions".lower()] = {"value": VERSIONS}
DOCUMENTS[IMAGE.lower()] = {
    "name": "web",
    "id": IMAGE,
    "properties": {"osType": "Linux", "provisioningState": "Succeeded"},
}


def answer(method: str, path: str, _body: bytes, forward: Callable) -> tuple:
    found = DOCUMENTS.get(path.partition("?")[0].lower())
    return (
        (200, {"Content-Type": "application/json"}, json.dumps(found).encode())
        if method == "GET" and found
        else forward()
    )
