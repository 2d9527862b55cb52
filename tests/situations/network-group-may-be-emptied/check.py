"""Whether deploy/azure has a role for the networks' groups that joins subnets and deletes nothing."""

import json
import pathlib
import re

import controller

root = pathlib.Path(controller.__file__).parents[1] / "deploy/azure"
texts = {
    file.name: file.read_text() for file in root.iterdir() if file.suffix in {".json", ".bicep"}
}
roles = [
    json.dumps(json.loads(text).get("Actions", []))
    for name, text in texts.items()
    if name.endswith(".json")
]
for name, text in texts.items():  # roles that are written out in Bicep
    if name.endswith(".bicep"):
        roles += re.findall(r"\[[^\[\]]*subnets/join/action[^\[\]]*\]", text)
joins = [one for one in roles if "subnets/join/action" in one]
print(
    len(joins),
    "role(s) join subnets; resource groups are given by",
    *re.findall(r"param (\w*[gG]roups?) array", texts["main.bicep"]),
)
if not any("/delete" not in one for one in joins):
    print("the role that joins subnets can also delete resources in their group")
