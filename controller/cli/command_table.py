"""All commands of the program, in the groups and the order of ``evenkeel --help``.

A new command needs one line here. Its module has a ``command``, or ``commands`` by name.
"""

from __future__ import annotations

from typing import NamedTuple


class Entry(NamedTuple):
    """A command. ``module`` is below ``controller.cli.commands``; empty if it is called like the command."""

    name: str
    summary: str
    module: str = ""

    @property
    def module_name(self) -> str:
        """The dotted name of its module."""
        return f"controller.cli.commands.{self.module or self.name}"


GROUPS: dict[str, tuple[Entry, ...]] = {
    "Getting started": (
        Entry("demo", "Run a demonstration with three simulated fleets."),
        Entry("init", "Write a first spec."),
        Entry("import", "Write the spec of an existing scale set.", "import_specs"),
        Entry("validate", "Check spec files; needs no network and no account."),
        Entry("doctor", "Check that specs can work with this account; only reads."),
        Entry("selftest", "Prove Evenkeel on your subscription with a few small VMs."),
    ),
    "Changing fleets": (
        Entry("plan", "Show what reconcile would change.", "reconcile"),
        Entry("reconcile", "Change fleets to match their specs, or show the plan."),
        Entry("run", "Run the daemon: reconcile continuously and serve status."),
        Entry("diff", "Show what applying specs would change.", "apply"),
        Entry("apply", "Apply the specs in a file to their fleets."),
        Entry("approve", "Approve a pending plan, such as a large deletion.", "acting"),
        Entry("scale", "Change the number of VMs, for a while or in the spec.", "acting"),
        Entry("pause", "Stop all changes of a fleet.", "acting"),
        Entry("resume", "Resume a paused fleet.", "acting"),
        Entry("rollout", "Show, pause, undo or restart the rollout of a fleet."),
    ),
    "Inspecting fleets": (
        Entry("get", "List fleets, VMs or events."),
        Entry("top", "Show all fleets live."),
        Entry("describe", "Show the details of one fleet or VM."),
        Entry("explain", "Explain what is planned for a fleet or VM, and why."),
        Entry("observe", "Print the state of fleets as the provider reports it."),
        Entry("images", "List the images that fleets need."),
        Entry("wait", "Wait for a condition of fleets."),
        Entry("audit", "Show or verify the audit trail of changes."),
        Entry("evidence", "Write a support bundle without secrets."),
    ),
    "Single VMs": (
        Entry("hold", "Keep a VM from being deleted or changed.", "acting"),
        Entry("release", "Remove the hold of a VM.", "acting"),
        Entry("drain", "Take a VM out of service, or put it back.", "acting"),
        Entry("replace", "Replace VMs: create new ones, then delete the old.", "acting"),
        Entry("quarantine", "Keep a VM for analysis, and delete it later.", "acting"),
        Entry("start", "Start a stopped VM.", "acting"),
        Entry("stop", "Stop a VM.", "acting"),
        Entry("deallocate", "Stop a VM and release its host.", "acting"),
        Entry("restart", "Restart a VM.", "acting"),
        Entry("redeploy", "Move a VM to another host.", "acting"),
        Entry("reimage", "Give a VM a new OS disk.", "acting"),
    ),
    "Testing without Azure": (
        Entry("simulate", "Simulate hours of operation and report what happens."),
        Entry("emulator", "Run a local emulator of Azure Resource Manager."),
    ),
    "Settings and tools": (
        Entry("config", "Show all settings and where they come from."),
        Entry("export", "List the resources of fleets for Terraform or other tools."),
        Entry("schema", "Print the JSON Schema of specs."),
        Entry("man", "Print the manual page."),
        Entry("completion", "Print a script for shell completion."),
    ),
}  # fmt: skip

COMMANDS = {entry.name: entry for entries in GROUPS.values() for entry in entries}
