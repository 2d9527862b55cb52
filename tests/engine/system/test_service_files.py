"""Files that root creates in the state directory of a service."""

from __future__ import annotations

import os
from typing import TYPE_CHECKING

from controller.core.acceptance.accepted_specs import AcceptedSpecs
from controller.engine.daemon.last_good_specs import LastGoodSpecs
from controller.engine.lease.fleet_lease import NoLease
from controller.engine.system.file_locks import HostLocks
from controller.engine.system.state_directory import locked_directory
from tests.engine.audit.trails import written
from tests.engine.lease.test_fleet_lease import KEY, THIS_PROCESS
from tests.providers.test_private_files import added

if TYPE_CHECKING:
    from pathlib import Path


def test_files_of_root_belong_to_the_service(tmp_path: Path) -> None:
    """After root has run the daemon with the state directory of a service, the service can write all files in it."""
    state = tmp_path / "state"
    state.mkdir()
    if os.geteuid() == 0:
        os.chown(state, 65534, 65534)
    with locked_directory(state, THIS_PROCESS):
        written(state / "audit.jsonl", count=1)
        LastGoodSpecs(state).save(AcceptedSpecs(), {})
        assert NoLease(HostLocks(state / "locks", THIS_PROCESS)).write_refusal(KEY, 1.0) is None
    found = {path.name: path.stat().st_uid for path in state.rglob("*")}
    assert {"audit.jsonl", "daemon.lock", "locks", "sources.json"} <= set(found)
    assert set(found.values()) == {state.stat().st_uid}


def test_existing_state_directory_is_hidden(tmp_path: Path) -> None:
    """In a directory that the user has created for the state, git adds only the files of the user."""
    (tmp_path / "notes.txt").touch()
    with locked_directory(tmp_path, THIS_PROCESS):
        written(tmp_path / "audit.jsonl", count=1)
        LastGoodSpecs(tmp_path).save(AcceptedSpecs(), {})
        assert NoLease(HostLocks(tmp_path / "locks", THIS_PROCESS)).write_refusal(KEY, 1.0) is None
        assert added(tmp_path) == ["notes.txt"]
