"""The reads of ``evenkeel doctor``. None of them changes anything, calls a hook or sends a notification."""
