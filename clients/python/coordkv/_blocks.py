"""Finds the `with` block that is ending, among those that share one lock object."""

from __future__ import annotations

import inspect
import sys
import threading
from types import CodeType, FrameType
from typing import Generic, TypeVar

T = TypeVar("T")


def running_task() -> object:
    """Returns the task of asyncio or None, without importing asyncio."""
    asyncio = sys.modules.get("asyncio")
    try:
        return asyncio and asyncio.current_task()
    except (RuntimeError, AttributeError):  # no loop runs, or another thread is importing it
        return None


def _can_carry_block(code: CodeType) -> bool:
    generator = code.co_flags & (inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR)
    return bool(generator) and code.co_name != "<genexpr>"  # which can't have a `with` statement


class _Place:
    """Where the caller runs: in which thread and task, and in which innermost generator."""

    def __init__(self) -> None:
        self.runner = (threading.get_ident(), running_task())

        frame: FrameType | None = sys._getframe(1)
        while frame and not _can_carry_block(frame.f_code):
            frame = frame.f_back

        # An id can be reused, which matters only for blocks that are ended by hand. But before
        # 3.11, a frame or a look at its variables would keep an abandoned generator alive.
        weak = frame and (id(frame), frame.f_code)
        self.generator = frame if sys.version_info >= (3, 11) else weak

    def likeness(self, other: _Place) -> tuple[bool, bool, bool]:
        generator, runner = self.generator == other.generator, self.runner == other.runner
        return generator and self.generator is not None, runner, generator and runner


class Blocks(Generic[T]):
    """`__exit__` isn't told its block. A semaphore has several, and so has a lock after a loss.

    A block ends in the thread and task where it began, unless a generator carries it to others.
    Blocks of the same place are nested.
    """

    def __init__(self) -> None:
        self._places: dict[T, _Place] = {}

    def add(self, block: T) -> None:
        self._places[block] = _Place()

    def pop(self) -> T:
        places = self._places.copy()
        if not places:
            raise RuntimeError("the lock isn't held")

        # The oldest block ends, unless another's place fits. None fits if a block was moved by
        # hand; of a mutex, only the newest is then still held.
        block = next(iter(places))
        if len(places) > 1:  # a place costs a walk through the caller's stack
            here = _Place()
            best = max(reversed(places), key=lambda each: here.likeness(places[each]))
            if any(here.likeness(places[best])):
                block = best

        return block if self._places.pop(block, None) else self.pop()
