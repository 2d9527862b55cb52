"""The users of this host, for the audit trail."""

from __future__ import annotations

import os
import pwd
import socket
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from collections.abc import Mapping

_LOGIN = Path("/proc/self/loginuid")
_NO_LOGIN = 2**32 - 1


def name_of_user(uid: int) -> str:
    """Return the name of a user, or the number if it has none, as in many containers."""
    try:
        return pwd.getpwuid(uid).pw_name
    except KeyError, OSError:
        return str(uid)


def actor_of(program: str, environment: Mapping[str, str]) -> str:
    """Return who runs this process, such as ``ana as root@bastion, evenkeel reconcile``.

    The user is that of the process. The person before ``sudo`` or ``su`` is named as well.
    """
    user = name_of_user(os.geteuid())
    person = environment.get("SUDO_USER") or environment.get("DOAS_USER") or _login()
    whole = f"{person} as {user}" if person and person != user else user
    return f"{whole}@{socket.gethostname()}, {program}"


def person_of(environment: Mapping[str, str]) -> str:
    """Return the name of the user who runs this process; under ``sudo`` the person before it."""
    return actor_of("", environment).rpartition("@")[0].partition(" as ")[0]


def _login() -> str:
    """Return the user who has logged in; empty for a service."""
    try:
        uid = int(_LOGIN.read_text())
    except OSError, ValueError:
        return ""
    return "" if uid == _NO_LOGIN else name_of_user(uid)
