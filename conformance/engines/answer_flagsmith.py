"""Reads {document, contexts} and writes, for each context, what Flagsmith's engine answers for every flag."""

import json
import sys

from flag_engine.engine import get_evaluation_result
from flagsmith.mappers import map_environment_document_to_context

question = json.load(sys.stdin)
environment = map_environment_document_to_context(question["document"])
answers: list[dict[str, object]] = []
for identity in question["contexts"]:
    environment["identity"] = identity
    answers.append({})
    for name, flag in get_evaluation_result(environment)["flags"].items():
        answers[-1][name] = {"value": flag["enabled"]}
        answers[-1][name + ".value"] = {"value": flag["value"]}
json.dump(answers, sys.stdout)
