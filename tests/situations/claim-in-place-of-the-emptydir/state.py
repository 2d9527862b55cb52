"""The state directories of two pods when the volume `state` is a claim: one and the same, unless the manifests give each pod its own."""

import sys
from pathlib import Path

text = "\n".join(one.read_text() for one in sorted(Path(sys.argv[1]).glob("*.yaml")))
own = (
    "volumeClaimTemplates" in text
    or "subPathExpr" in text
    or "kind: StatefulSet" in text
    or "ephemeral:" in text
)
print("claim/pod-0 claim/pod-1" if own else "claim claim")
