"""Random numbers from a seed, whose state is two numbers. They are the same on every Python version and machine."""

from __future__ import annotations

from hashlib import blake2b


class SeededRng:
    """A random number generator. ``drawn`` is how many numbers were drawn from ``seed`` so far."""

    def __init__(self, seed: int, drawn: int = 0) -> None:
        self.seed = seed
        self.drawn = drawn

    def uniform(self, low: float, high: float) -> float:
        """A random number between ``low`` and ``high``, rounded to three decimals."""
        share = int(self.hexadecimal(12), 16) / 16**12
        return round(low + (high - low) * share, 3)

    def hexadecimal(self, digits: int) -> str:
        """A string of up to 64 random hexadecimal digits."""
        self.drawn += 1
        seed = f"{self.seed}:{self.drawn}".encode()
        return blake2b(seed, digest_size=32).hexdigest()[:digits]
