"""Whether the systemd unit can read first-boot files that are closed to others, and whether the page says how to keep the env file."""

import pathlib
import re

import controller

root = pathlib.Path(controller.__file__).parents[1]
unit = (root / "deploy/systemd/evenkeel.service").read_text()
page = (root / "docs/guides/deploy.md").read_text().partition("## systemd")[2].partition("\n## ")[0]
print("looked at the unit")
if "DynamicUser=yes" in unit and not re.search(
    r"^(SupplementaryGroups|Group|User|LoadCredential\w*|BindReadOnlyPaths)=", unit, re.MULTILINE
):
    print("what the service reads has to be open to everybody")
if "evenkeel.env" in page and not re.search(
    r"0?6[04]0|chmod|-m ?6|LoadCredential|readable by root", page
):
    print("no mode is named for the file with the client secret")
