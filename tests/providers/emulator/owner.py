"""A client that waits for each change, for tests of the emulator's resource types."""

from __future__ import annotations

from typing import Any

from providers.emulator.http.emulator import Settings
from tests.harness.fakes.arm_clients import VM, Client, a_client, a_vm

HERE = {"location": "westeurope"}


class Owner(Client):
    """Sends a request, checks its outcome and waits until it is carried out."""

    def __init__(self, **scenario: Any) -> None:
        super().__init__(a_client(Settings(throttle=False), **scenario).emulator)

    def do(self, method: str, path: str, body: object = None) -> Any:
        """Return the result of a request that must succeed: its operation's last answer, or else its body."""
        answer = self.send(method, path, body)
        assert answer.status < 300, answer.text
        self.wait(200)
        if "azure-asyncoperation" in answer.headers:
            assert self.poll(answer).json["status"] == "Succeeded"
        return (
            self.follow(answer.headers["location"]) if "location" in answer.headers else answer
        ).json

    def put(self, path: str, **properties: object) -> Any:
        """Create a resource and return its properties as a GET shows them."""
        self.do("PUT", path, HERE | {"properties": properties})
        return self.properties(path)

    def properties(self, path: str, **query: str) -> Any:
        answer = self.get(path, **query)
        assert answer.status == 200, answer.text
        return answer.json["properties"]

    def names(self, path: str, **query: str) -> list[str]:
        return [one["name"] for one in self.get(path, **query).json["value"]]

    def refusal(self, method: str, path: str, body: object = None) -> str:
        """Return the code of a request that must fail."""
        answer = self.send(method, path, body)
        assert answer.status >= 400, answer.text
        return answer.code

    def refused_put(self, path: str, **properties: object) -> str:
        return self.refusal("PUT", path, HERE | {"properties": properties})

    def vm(self, path: str = VM, **properties: Any) -> Any:
        """Create a VM outside of scale sets and return its properties."""
        self.do("PUT", path, a_vm(zone=None, in_scale_set=False, **properties))
        return self.properties(path)
