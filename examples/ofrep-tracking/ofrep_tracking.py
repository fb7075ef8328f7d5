"""Lets OpenFeature's stock OFREP provider report what people do. The server knows by itself what it showed them.

api.set_provider(TrackingProvider("http://127.0.0.1:7700", token))
api.get_client().track("purchase", EvaluationContext("ann"), TrackingEventDetails(value=20))
"""

import json
import logging
import uuid
from concurrent.futures import ThreadPoolExecutor
from urllib.request import Request, urlopen

from openfeature.contrib.provider.ofrep import OFREPProvider
from openfeature.evaluation_context import EvaluationContext
from openfeature.track import TrackingEventDetails

later = ThreadPoolExecutor(1)  # nobody who buys waits for a report


def send(request: Request) -> None:
    try:
        urlopen(request, timeout=5).close()
    except OSError as error:
        logging.getLogger(__name__).warning("not reported: %s", error)


class TrackingProvider(OFREPProvider):
    def __init__(self, url: str, token: str) -> None:
        self.events = f"{url}/api/v1/events"
        self.headers = {"Authorization": f"Bearer {token}", "Content-Type": "application/json"}
        super().__init__(url, headers_factory=lambda: self.headers)

    def track(
        self,
        tracking_event_name: str,
        evaluation_context: EvaluationContext | None = None,
        tracking_event_details: TrackingEventDetails | None = None,
    ) -> None:
        units = {"targetingKey": evaluation_context.targeting_key if evaluation_context else None}
        value = tracking_event_details.value if tracking_event_details else None
        outcome = {"event": tracking_event_name, "units": units, "value": value or 0, "id": str(uuid.uuid4())}
        later.submit(send, Request(self.events, json.dumps({"outcomes": [outcome]}).encode(), self.headers))
