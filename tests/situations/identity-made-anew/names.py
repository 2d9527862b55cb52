"""Which role assignments of the template keep their name when the identity gets another principal id."""

import re
import sys
from pathlib import Path

for file in sorted(Path(sys.argv[1]).glob("*.bicep")):
    for name, body in re.findall(
        r"^resource (\w+) 'Microsoft\.Authorization/roleAssignments@[^']*' = [^{]*\{(.*?)^\}",
        file.read_text(),
        re.MULTILINE | re.DOTALL,
    ):
        called = re.search(r"^\s*name:\s*(.+?)\s*$", body, re.MULTILINE)[1]
        word = (
            "a new name"
            if "principalid" in called.lower()
            else "the old name, another principal: RoleAssignmentUpdateNotPermitted"
        )
        print(f"assignments: {file.name} {name}: {called}: {word}")
