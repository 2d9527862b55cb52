#!/usr/bin/env python3
"""The hook and the metric for VMs that are Azure Pipelines agents, GitHub runners or Nomad clients.

Each VM must register under its VM name. Needs only the standard library. See docs/guides/recipes.md.
"""

from __future__ import annotations

import argparse
import base64
import http.client
import itertools
import json
import sys
import urllib.parse
from collections import Counter
from pathlib import Path
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import TypeAlias

    Record: TypeAlias = dict[str, Any]
    System: TypeAlias = "AzurePipelines | GitHub | Nomad"

DONE, FAILED, PENDING = 0, 1, 75


class Api:
    """JSON requests below one URL, without proxies and redirects."""

    def __init__(self, url: str, headers: dict[str, str]) -> None:
        self._url = urllib.parse.urlsplit(url.rstrip("/"))
        self._headers = {"Content-Type": "application/json", "User-Agent": "evenkeel", **headers}

    def call(
        self, method: str, path: str, body: object = None, query: dict[str, Any] | None = None
    ) -> Any:
        """Return the answer. Raises OSError unless the status is 200 or 204: Azure DevOps answers a bad token with 203."""
        is_secure = self._url.scheme == "https"
        connect = http.client.HTTPSConnection if is_secure else http.client.HTTPConnection
        connection = connect(self._url.netloc, timeout=8)
        target = self._url.path + path + (f"?{urllib.parse.urlencode(query)}" if query else "")
        try:
            content = None if body is None else json.dumps(body)
            connection.request(method, target, content, self._headers)
            answer = connection.getresponse()
            content = answer.read()
        finally:
            connection.close()
        if answer.status not in {200, 204}:
            raise OSError(f"{method} {self._url.path}{path} answered {answer.status}")
        return json.loads(content) if content else None


class AzurePipelines:
    """The agents of one pool. A disabled agent ends its job and gets no other."""

    def __init__(self, options: argparse.Namespace, token: str) -> None:
        basic = base64.b64encode(f":{token}".encode()).decode()
        self._api = Api(options.url, {"Authorization": f"Basic {basic}"})

    def _call(self, method: str, path: str, body: object = None, **query: str) -> Any:
        return self._api.call(method, f"/agents{path}", body, {"api-version": "7.1", **query})

    def workers(self, name: str | None = None) -> list[tuple[str, int, Record]]:
        """Return the name, the number of jobs and the record of each agent."""
        query = {"agentName": name} if name else {}
        found = self._call("GET", "", includeAssignedRequest="true", **query)["value"]
        return [(one["name"], int(bool(one.get("assignedRequest"))), one) for one in found]

    def is_closed(self, agent: Record, _jobs: int) -> bool:
        """Whether the agent gets no job."""
        return not agent["enabled"]

    def close(self, agent: Record) -> None:
        """Disable the agent."""
        self._call("PATCH", f"/{agent['id']}", {"id": agent["id"], "enabled": False})

    def reopen(self, agent: Record) -> None:
        """Enable the agent."""
        self._call("PATCH", f"/{agent['id']}", {"id": agent["id"], "enabled": True})

    def remove(self, agent: Record) -> None:
        """Delete the agent from the pool."""
        self._call("DELETE", f"/{agent['id']}")


class GitHub:
    """The runners of an organization or repository. A runner cannot be disabled, but no job matches one without labels."""

    def __init__(self, options: argparse.Namespace, token: str) -> None:
        headers = {"Authorization": f"Bearer {token}", "Accept": "application/vnd.github+json"}
        self._api = Api(f"{options.url.rstrip('/')}/actions/runners", headers)
        self._labels = options.label

    def workers(self, name: str | None = None) -> list[tuple[str, int, Record]]:
        """Return the name, the number of jobs and the record of each runner."""
        found, query = [], {"per_page": 100, **({"name": name} if name else {})}
        for page in itertools.count(1):
            answer = self._api.call("GET", "", query={**query, "page": page})
            found += answer["runners"]
            if not answer["runners"] or len(found) >= answer["total_count"]:
                break
        return [(one["name"], int(one["busy"]), one) for one in found]

    def is_closed(self, runner: Record, _jobs: int) -> bool:
        """Whether no job matches the runner."""
        return not runner["labels"]

    def close(self, runner: Record) -> None:
        """Remove the labels, unless they could not be removed, or restored as they are."""
        restored = {one.lower() for one in self._labels}
        for one in runner["labels"]:
            if one["type"] != "custom":
                raise ValueError(f"{one['name']} cannot be removed: use --no-default-labels")
            if one["name"].lower() not in restored:
                raise ValueError(f"the label {one['name']} would be lost: add it with --label")
        if added := restored - {one["name"].lower() for one in runner["labels"]}:
            raise ValueError(f"the label {min(added)} would be added: remove it from --label")
        self._api.call("DELETE", f"/{runner['id']}/labels")

    def reopen(self, runner: Record) -> None:
        """Give the runner its labels back."""
        if not runner["labels"]:
            self._api.call("PUT", f"/{runner['id']}/labels", {"labels": self._labels})

    def remove(self, runner: Record) -> None:
        """Delete the runner. GitHub refuses that until it has given up the runner's job."""
        self._api.call("DELETE", f"/{runner['id']}")


class Nomad:
    """The clients of one region. A drain moves services to other clients, and lets batch jobs end."""

    def __init__(self, options: argparse.Namespace, token: str) -> None:
        self._api = Api(f"{options.url.rstrip('/')}/v1", {"X-Nomad-Token": token})

    def workers(self, _name: str | None = None) -> list[tuple[str, int, Record]]:
        """Return the name, the number of allocations without those of system jobs, and the record of each client."""
        nodes = self._api.call("GET", "/nodes")
        # The allocations of a disconnected client are "unknown", and keep running.
        active = " or ".join(
            f'ClientStatus == "{one}"' for one in ("running", "pending", "unknown")
        )
        query = {"namespace": "*", "task_states": "false", "filter": active}
        found = self._api.call("GET", "/allocations", query=query)
        jobs = Counter(one["NodeID"] for one in found if one["JobType"] != "system")
        return [(one["Name"], jobs[one["ID"]], one) for one in nodes]

    def is_closed(self, node: Record, jobs: int) -> bool:
        """Whether the client is being drained, or needs no drain."""
        return node["Drain"] or (node["SchedulingEligibility"] == "ineligible" and not jobs)

    def close(self, node: Record) -> None:
        """Start a drain without a deadline: the fleet's spec has one."""
        drain = {"DrainSpec": {"Deadline": 0, "IgnoreSystemJobs": True}}
        self._api.call("POST", f"/node/{node['ID']}/drain", drain)

    def reopen(self, node: Record) -> None:
        """End the drain, and make the client eligible."""
        undone = {"DrainSpec": None, "MarkEligible": True}
        self._api.call("POST", f"/node/{node['ID']}/drain", undone)

    def remove(self, node: Record) -> None:
        """Purge the client."""
        self._api.call("POST", f"/node/{node['ID']}/purge")


SYSTEMS = {"azure-pipelines": AzurePipelines, "github": GitHub, "nomad": Nomad}


def metric(system: System) -> str:
    """Return the jobs of each worker. One that is not registered has no value, and so is not idle."""
    jobs = Counter()
    for name, number, _ in system.workers():
        jobs[name] += number
    return json.dumps({"members": jobs})


def check_unregistered(system: System, name: str, host: str) -> None:
    """Raise ValueError if a VM is registered with a domain or under its host name. The daemon counts its jobs all the same."""
    for own, _, _ in system.workers():
        if own.lower().partition(".")[0] in {name.lower(), host.lower()}:
            raise ValueError(f"it is registered as {own}: register it as {name}")


def hook(system: System, phase: str, name: str, host: str) -> tuple[int, str]:
    """Return the exit code and the message for one call."""

    def find() -> list[tuple[int, Record]]:
        return [
            (jobs, one) for own, jobs, one in system.workers(name) if own.lower() == name.lower()
        ]

    if phase not in {"Drain", "Cancel", "Gone"}:
        raise ValueError(f"this hook has no phase {phase}")
    found = find()
    if phase != "Drain":
        for _, one in found:
            (system.reopen if phase == "Cancel" else system.remove)(one)
        return DONE, ""
    if not found:
        check_unregistered(system, name, host)
    if still_open := [one for jobs, one in found if not system.is_closed(one, jobs)]:
        for one in still_open:
            system.close(one)
        # A job may have arrived before it was closed.
        found = find()
    if running := sum(jobs for jobs, _ in found):
        return PENDING, f"jobs left: {running}"
    if any(one.get("Drain") or not system.is_closed(one, 0) for _, one in found):
        return PENDING, "it is being closed"
    return DONE, "" if found else "it is not registered"


def address(text: str) -> str:
    """Return a URL to which a token may be sent."""
    parts = urllib.parse.urlsplit(text)
    is_local = parts.scheme == "http" and parts.hostname in {"127.0.0.1", "::1", "localhost"}
    if not (is_local or (parts.scheme == "https" and parts.hostname)):
        raise argparse.ArgumentTypeError("use https; http is allowed for loopback only")
    return text


def parse(arguments: list[str] | None) -> argparse.Namespace:
    """Return the options."""
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("role", choices=("hook", "jobs"))
    parser.add_argument("system", choices=SYSTEMS)
    parser.add_argument("url", type=address)
    parser.add_argument("token_file", type=Path)
    parser.add_argument("--label", action="append", help="a label of the GitHub runners")
    parser.add_argument("--simulated", action="store_true", help="also act for simulated VMs")
    options = parser.parse_args(arguments)
    if (options.role, options.system) == ("hook", "github") and not options.label:
        parser.error("the hook needs --label for each label that the runners have")
    return options


def run(options: argparse.Namespace, read_request: Callable[[], str]) -> tuple[int, str]:
    """Return the exit code and the output."""
    try:
        token = options.token_file.read_text().strip()
        if not (token.isascii() and token.isprintable()):
            return FAILED, f"{options.token_file} must have one line with the token"
        system = SYSTEMS[options.system](options, token)
        if options.role == "jobs":
            return DONE, metric(system)
        request = json.loads(read_request())
        if request["simulated"] and not options.simulated:
            return DONE, "the VM is simulated, so nothing was changed"
        return hook(system, request["phase"], request["member"], request.get("hostName") or "")
    except (OSError, http.client.HTTPException, ValueError) as error:
        return FAILED, str(error)
    except (KeyError, TypeError) as error:
        return FAILED, f"unexpected JSON: {error!r}"


if __name__ == "__main__":
    given = parse(None)
    code, output = run(given, sys.stdin.read)
    # The daemon shows the output of a hook, and the errors of a metric.
    (sys.stderr if given.role == "jobs" and code else sys.stdout).write(f"{output}\n")
    sys.exit(code)
