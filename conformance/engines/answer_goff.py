"""Reads {document, contexts} and writes, for each context, what the engine in GO Feature Flag's provider answers for every flag."""

import json
import sys

from gofeatureflag_python_provider.wasm import EvaluateWasm, WasmFlagContext, WasmInput

question = json.load(sys.stdin)
engine = EvaluateWasm(pool_size=1)
engine.initialize()
answers: list[dict[str, object]] = []
for context in question["contexts"]:
    answers.append({})
    for key, flag in question["document"].items():
        got = engine.evaluate(WasmInput(flagKey=key, flag=flag, evalContext=context, flagContext=WasmFlagContext()))
        answers[-1][key] = {"value": got.value, "variant": "" if got.value is None else got.variationType}
json.dump(answers, sys.stdout)
