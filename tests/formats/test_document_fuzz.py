"""Reading any saved document gives values or a ``DocumentError``, and no other exception."""

from __future__ import annotations

import contextlib
import json
from typing import TYPE_CHECKING, Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from controller.core.model.observed import Memory
from controller.core.plan import plan
from controller.formats.documents.observation import observation_document, read_observation
from controller.formats.documents.plan_document import plan_document
from controller.formats.documents.reading import DocumentError
from controller.formats.documents.saved_plan import plan_differences, read_plan
from controller.formats.text import json_text
from tests.formats.example_documents import OBSERVATION, changed, web
from tests.harness.builders import NOW, a_catalog, members_in, observed

if TYPE_CHECKING:
    from collections.abc import Iterator

pytestmark = pytest.mark.slow

RICH = json_text(
    observation_document(NOW, {"web": observed(members_in({"1": 2, "2": 1}), catalog=a_catalog())})
)
SAVED = json_text(plan_document([plan(web(), observed(), Memory(), NOW)], {}))
CHARACTERS = st.characters(exclude_categories=["Cs"])
"""The default of ``st.text``, for which hypothesis would first encode a million characters."""
JSON = st.recursive(
    st.none()
    | st.booleans()
    | st.integers()
    | st.floats(allow_nan=False)
    | st.text(CHARACTERS, max_size=5),
    lambda inner: (
        st.lists(inner, max_size=3)
        | st.dictionaries(st.text(CHARACTERS, max_size=5), inner, max_size=3)
    ),
    max_leaves=6,
)


def paths(document: Any, way: str = "") -> Iterator[str]:
    """Yield the paths of all values in a document, in the format of ``changed``."""
    places = document.items() if isinstance(document, dict) else enumerate(document)
    for key, value in places:
        yield f"{way}{key}"
        if isinstance(value, (dict, list)):
            yield from paths(value, f"{way}{key}/")


PLACES = [path for path in paths(json.loads(RICH)) if "." not in path and "Standard" not in path]


@settings(max_examples=400, deadline=None, database=None, derandomize=True)
@given(path=st.sampled_from(PLACES), value=JSON)
def test_any_value_anywhere(path: str, value: object) -> None:
    """An observation with any value at any path is rejected with an error, or a plan can be made from it."""
    with contextlib.suppress(DocumentError):
        seen = read_observation(changed(RICH, path, value), "seen.json", [web()])
        for observation in seen.values():
            assert plan(web(), observation, Memory(), observation.observed_at).desired == 6


@settings(max_examples=200, deadline=None, database=None, derandomize=True)
@given(path=st.sampled_from(list(paths(json.loads(SAVED)))), value=JSON)
def test_any_value_in_a_plan(path: str, value: object) -> None:
    """A saved plan with any value at any path is rejected with an error, or can be compared."""
    now = plan(web(), observed(), Memory(), NOW)
    with contextlib.suppress(DocumentError):
        saved = read_plan(changed(SAVED, path, value), "plan.json")
        for one in saved.values():
            plan_differences(one, now)


@settings(max_examples=200, deadline=None, database=None, derandomize=True)
@given(
    text=st.text(CHARACTERS, max_size=40)
    | st.binary(max_size=40).map(lambda raw: raw.decode("latin-1"))
)
def test_any_text(text: str) -> None:
    """Any text that is not a document is rejected with an error."""
    with pytest.raises(DocumentError):
        read_observation(text, "seen.json", [web()])


def test_every_truncation() -> None:
    """A truncated document is rejected, wherever it ends."""
    for end in range(len(OBSERVATION)):
        with pytest.raises(DocumentError):
            read_observation(OBSERVATION[:end], "seen.json", [web()])


def test_too_many_fault_domains() -> None:
    """An absurd number of fault domains is rejected before a plan lists them."""
    with pytest.raises(DocumentError, match="faultDomainCount"):
        read_observation(
            changed(RICH, "fleets/web/group/faultDomainCount", 10**12), "seen.json", [web()]
        )
