"""The errors, and the log for those that no caller can get."""

import inspect
import logging
import signal
import sys
import traceback
from types import FrameType

log = logging.getLogger("coordkv")


class CoordError(Exception):
    """A failed call. Programs compare `code`, and `hint` tells people what to do."""

    _temporary = False  # another member, or a later attempt, may succeed
    _outcome = "refused"  # of one attempt, as in a problem document
    _from_member = False  # and not from a proxy or the library
    _at_limit = False  # of the account; unlike its rate, such a limit may refuse for long
    _of_operation = False  # a part of a transaction has failed, not the fence around it

    def __init__(self, code: str, detail: str, hint: str = "") -> None:
        super().__init__(code, detail, hint)
        self.code = code
        self.hint = hint
        self._summary = f"{code}: {detail}"

    def __str__(self) -> str:
        return f"{self._summary}\nhint: {self.hint}" if self.hint else self._summary


class OutcomeUnknownError(CoordError):
    """The write may have taken effect, or may still do so."""

    _temporary = True


class GrantLostError(CoordError):
    """The lock, term or item has ended, or may be about to. Stop the work that needs it."""


def unreachable(detail: str, *, sent: bool = False) -> CoordError:
    hint = "Check COORD_ENDPOINTS, and for TLS COORD_CACERT, with `coord status`."
    error = CoordError("unreachable", detail, hint)
    error._temporary, error._outcome = True, "unknown" if sent else "refused"
    return error


def from_signal_handler(error: BaseException, number: int = 0) -> bool:
    """Returns whether a handler has raised the error, for this signal or any.

    The class doesn't tell: a program's TimeoutError for `signal.alarm` is like a socket's timeout.
    But a handler gets the signal's number and the interrupted frame, perhaps in its *args.
    """
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    # A look at the variables of a running function would keep their values alive.
    running = {frame for frame, _ in traceback.walk_stack(sys._getframe(1))}

    for caller, frame in zip(frames, frames[1:]):
        # A handler is a function. The variables of `eval` or a class may be any object.
        if frame in running or not frame.f_code.co_flags & inspect.CO_OPTIMIZED:
            continue
        if _is_handler_without_arguments(frame, number):
            return True

        values: list[object] = []
        for value in frame.f_locals.values():
            values += value[-2:] if type(value) is tuple else [value]
        if any(value is caller for value in values):
            return not number or any(type(value) is int and value == number for value in values)
    return False


def _is_handler_without_arguments(frame: FrameType, number: int) -> bool:
    """Only after a `del` does the code decide, because a program may also call its handler."""
    arguments = inspect.getargvalues(frame)
    if all(name in arguments.locals for name in [*arguments.args, arguments.varargs] if name):
        return False

    handlers = map(signal.getsignal, [number] if number else signal.valid_signals())
    functions = (getattr(handler, "func", handler) for handler in handlers)  # of a partial
    return any(getattr(function, "__code__", None) is frame.f_code for function in functions)
