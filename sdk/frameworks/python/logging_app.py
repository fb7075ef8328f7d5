from cases import flags
from flask_app import app

__all__ = ["app"]

# isort: split
import logging
from typing import Any

create_record = logging.getLogRecordFactory()


def fail_on_error(*args: Any, **kwargs: Any) -> logging.LogRecord:
    record = create_record(*args, **kwargs)
    if record.levelno in (logging.ERROR, logging.CRITICAL):
        flags.fail_request()
    return record


logging.setLogRecordFactory(fail_on_error)
