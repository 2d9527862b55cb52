"""What all models of specs have in common."""

import pytest
from pydantic import ValidationError

from controller.spec.model.control import ScaleIn


def test_models_are_immutable_values() -> None:
    """A validated model knows which fields were set, equals one with the same values, and cannot be changed."""
    model = ScaleIn.model_validate({"quietSeconds": 120})
    assert model.model_fields_set == {"quiet_seconds"}
    assert {model} == {ScaleIn()}
    assert model != ScaleIn.model_validate({"quietSeconds": 60})
    with pytest.raises(ValidationError, match="frozen"):
        model.how = "Deallocate"
