"""The errors, and the log for those that no caller can get."""

import logging
import traceback
from types import FrameType

log = logging.getLogger("coordkv")


class CoordError(Exception):
    """A failed call. Programs compare `code`, and `hint` tells people what to do."""

    _temporary = False  # another member, or a later attempt, may succeed
    _outcome = "refused"  # of one attempt, as in a problem document
    _from_member = False  # and not from a proxy or the library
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


def from_signal_handler(error: BaseException) -> bool:
    """A program's TimeoutError for `signal.alarm` has the class of a socket's timeout.

    What tells them apart is that a handler gets the interrupted frame, perhaps in its *args.
    """
    calls = list(traceback.walk_tb(error.__traceback__))[1:]
    values = [value for frame, _ in calls for value in frame.f_locals.values()]
    values += [value[-1] for value in values if isinstance(value, tuple) and value]
    return any(isinstance(value, FrameType) for value in values)
