"""What the custom roles of the template are called in two subscriptions of one tenant. A parameter counts as a difference."""

import json
import re
import sys
from pathlib import Path

folder = Path(sys.argv[1])
text = "\n".join(one.read_text() for one in sorted(folder.glob("*.bicep")))
known = {"operator.Name": json.loads((folder / "role.json").read_text())["Name"]}
params = set(re.findall(r"^param (\w+)", text, re.MULTILINE))
print("2 subscriptions")
for words in re.findall(r"^\s*roleName:\s*(.+?)\s*$", text, re.MULTILINE):
    own = "subscription()" in words or any(
        re.search(rf"\b{one}\b", re.sub(r"'[^'$]*'", "", words)) for one in params
    )
    print(
        f"{words}: "
        + ("a name of its own" if own else f"{known.get(words, words)!r} is the same name in both")
    )
