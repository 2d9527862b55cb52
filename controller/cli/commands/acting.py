"""The commands that act on a fleet or on single VMs, such as ``scale``, ``hold`` and ``restart``."""

from __future__ import annotations

from controller.cli.options.action_command import action_command
from controller.engine.actions.table import ActionName

_FLOOR = """Without --force, it fails if too few other VMs are available: one of a pool may be missing, or as many as
update.maxUnavailable allows, but never the last one or the majority of a quorum."""
_SENT = "The command returns when Azure has accepted the request."
_DISRUPTS = f"""{_SENT} If the spec has drain, it only records the request, and the daemon or
`evenkeel reconcile --until-converged` sends it after the drain.

{_FLOOR}"""
_STAYS_OFF = "It stays off until `evenkeel start`, also if the spec has repair."
_OF_POWER = {
    "start": _SENT,
    "stop": f"{_STAYS_OFF}\n\n{_DISRUPTS}",
    "deallocate": f"{_STAYS_OFF}\n\n{_DISRUPTS}",
    "restart": _DISRUPTS,
    "redeploy": _DISRUPTS,
    "reimage": _DISRUPTS,
    "drain": f"""This command only records the request. The daemon, or `evenkeel reconcile --until-converged`, stops new connections from its load
balancers and calls the hooks in spec.drain.

{_FLOOR}""",
}
_EXAMPLE = """

\b
Example:
  evenkeel {name} web/web-000003{consent} --reason "ticket 4711"
"""

_DETAILS = {
    "scale": """With --for, an override is stored in a tag of the scale set. It has priority
over replicas, metrics and schedules. When it ends, at most a quarter of the
VMs is deleted in 15 minutes. The daemon, or `evenkeel reconcile`, does
the work.

Without --for, replicas is changed in the spec file.

\b
Examples:
  evenkeel scale web --replicas 12 --for 2h --reason "load test"
  evenkeel scale web --min 12 --for 1d
  evenkeel scale web --min 12 --for 2h --server https://evenkeel.example.com
  evenkeel scale web --cancel
  evenkeel scale web --replicas 9 --dry-run
""",
    "pause": """Sets `suspend: true` in the spec file. In a git checkout, the change has to be
committed. A daemon that cannot write the spec sets a tag of the scale set
instead. To pause only a rollout, use `evenkeel rollout pause`.

\b
Examples:
  evenkeel pause web --reason "network outage"
  evenkeel pause web --dry-run
""",
    "resume": """Removes `suspend` from the spec file. In a git checkout, the change has to be
committed. A pause in a tag of the scale set is removed as well.
--dry-run shows the changes that have waited.

\b
Examples:
  evenkeel resume web --dry-run
  evenkeel resume web --reason "the network is back"
""",
    "approve": """Adds TOKEN to the annotation evenkeel/approve in the spec file. In a git
checkout, the change has to be committed. Without TOKEN, the plan is shown and,
on a terminal, you are asked.

\b
Examples:
  evenkeel approve web
  evenkeel approve web 3f2a9c41b7d0 --reason "the sale is over"
""",
    "hold": """The hold is the tag evenkeel-hold of the VM, with an owner, an end and the
text of --reason. Without --until or --for, it lasts until `evenkeel release`.

\b
Examples:
  evenkeel hold web/web-000003 --for 2d --reason "disk is evidence"
  evenkeel hold web/web-000003 --owner ana --until 2030-12-24
  evenkeel hold web/web-000003 --cancel
""",
    "release": """Holds in the spec or on the scale set are not changed.

\b
Examples:
  evenkeel release web/web-000003 --reason "the disk is copied"
  evenkeel release web/web-000003 --force
""",
    "quarantine": """The VM is drained and keeps running. It no longer counts, so the daemon
creates another one. When the time of --for is over, it is deleted with its OS
disk, unless it has a hold or a lock. Repeat the command to change that time.

\b
Examples:
  evenkeel quarantine web/web-000003 --for 48h --reason "memory leak"
  evenkeel quarantine web/web-000003 --cancel
""",
    "replace": """This command only records the request in a tag of the scale set. The daemon, or
`evenkeel reconcile --until-converged`, creates a new VM first, and
deletes the old one with its OS disk when enough others serve. spec.update sets
how many are replaced at a time; the default is one in ten. Locks, holds and
suspensions apply.

\b
Examples:
  evenkeel replace web/web-000003 --dry-run
  evenkeel replace web/web-000003 web/web-000007 --reason "slow disks"
  evenkeel replace web/web-000007 --cancel
""",
    **{
        name: text + _EXAMPLE.format(name=name, consent=" --erase-os-disk" * (name == "reimage"))
        for name, text in _OF_POWER.items()
    },
}

commands = {name: action_command(ActionName(name), text) for name, text in _DETAILS.items()}

# Version 0.2.0 had a module with a ``command`` for each of these.
scale, hold, quarantine, replace = (
    commands[name] for name in ("scale", "hold", "quarantine", "replace")
)
