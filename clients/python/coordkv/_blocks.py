"""Finds the `with` block that is ending, among those that share one lock object."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from types import FrameType
from typing import Generic, TypeVar

T = TypeVar("T")


def _frames() -> Iterator[tuple[int, int]]:
    """Identifies the callers. A reference to a frame would keep an abandoned generator alive."""
    frame: FrameType | None = sys._getframe(1)
    while frame:
        yield id(frame), id(frame.f_code)
        frame = frame.f_back


class Blocks(Generic[T]):
    """`__exit__` isn't told its block. A semaphore has several, and so has a lock after a loss.

    The thread doesn't tell either, because a pool may advance a generator. But the function with
    the `with` statement, or with the ExitStack, is among the callers at both ends of its block.
    """

    def __init__(self) -> None:
        self._callers: dict[T, set[tuple[int, int]]] = {}

    def add(self, block: T) -> None:
        self._callers[block] = set(_frames())

    def pop(self) -> T:
        blocks = self._callers.copy()
        if not blocks:
            raise RuntimeError("the lock isn't held")

        # Newest first: blocks may nest, and a frame's id may once have been that of another.
        found = (b for frame in _frames() for b in reversed(blocks) if frame in blocks[b])
        block = next(found, next(iter(blocks)))
        return block if self._callers.pop(block, None) else self.pop()
