"""The names by which a client identifies itself. The Go and Node SDKs read the same environment variables."""

import os
import socket
import sys
from pathlib import Path

from ._counter import clip
from ._json import Fields
from ._version import VERSION

_MAX_BYTES = 128


def identify(application: object, application_version: object, instance: object) -> Fields:
    """Return a ClientInfo without its session, with defaults filled in. An invalid option raises ValueError."""
    variable = os.environ.get
    return {
        "application": _name("application", application, variable("HOIST_APPLICATION"), variable("OTEL_SERVICE_NAME"), _program()),
        "applicationVersion": _name("application_version", application_version, variable("HOIST_APPLICATION_VERSION")),
        "instance": _name("instance", instance, variable("HOIST_INSTANCE"), socket.gethostname()),
        "sdk": "python",
        "sdkVersion": VERSION,
    }


def _name(option: str, value: object, *defaults: str | None) -> str:
    text = value.strip() if isinstance(value, str) else "" if value is None else None
    if text is None or not text.isprintable() or len(text.encode()) > _MAX_BYTES:
        raise ValueError(f"{option} must be a str with one line of at most {_MAX_BYTES} bytes, not {value!r:.40}")
    return clip(next((name.strip() for name in (text, *defaults) if name and name.strip()), ""), _MAX_BYTES)


def _program() -> str:
    """Return the name of the script, or of the package that `python -m` runs."""
    script = Path(sys.argv[0] if sys.argv else "")
    name = script.parent.name if script.stem == "__main__" else script.stem
    return name if name and not name.startswith("-") else "python"
