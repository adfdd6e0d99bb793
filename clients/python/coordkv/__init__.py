"""The Python client of coord. `coord manual python` shows its guide."""

from ._client import Client
from ._errors import CoordError, GrantLostError, OutcomeUnknownError
from ._grant import Grant, Item
from ._recipes import Registration
from ._values import Event, Instance, Leader, Node
from ._watch import Config, Watch

__all__ = [
    "Client",
    "Config",
    "CoordError",
    "Event",
    "Grant",
    "GrantLostError",
    "Instance",
    "Item",
    "Leader",
    "Node",
    "OutcomeUnknownError",
    "Registration",
    "Watch",
]
