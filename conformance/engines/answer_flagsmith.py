"""Reads {document, contexts} and writes, for each context, what Flagsmith's engine answers for every flag."""

import json
import sys

from flag_engine.engine import get_evaluation_result
from flagsmith.mappers import (
    map_environment_document_to_context,
    map_environment_document_to_identity_overrides_segments,
)

question = json.load(sys.stdin)
environment = map_environment_document_to_context(question["document"])
overrides = map_environment_document_to_identity_overrides_segments(question["document"])
answers: list[dict[str, object]] = []
for identity in question["contexts"]:
    context = {**environment, "identity": identity}
    # As in Flagsmith's SDK, the overrides of an identity are a segment that only its own evaluations have.
    if segment := overrides.get(identity["identifier"]):
        context["segments"] = {**environment["segments"], segment["key"]: segment}
    answers.append({})
    for name, flag in get_evaluation_result(context)["flags"].items():
        answers[-1][name] = {"value": flag["enabled"]}
        answers[-1][name + ".value"] = {"value": flag["value"]}
json.dump(answers, sys.stdout)
