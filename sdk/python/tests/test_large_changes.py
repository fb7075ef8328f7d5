"""Changes that are compiled in the background. A gate stops that work, so no test depends on timing."""

import asyncio
import base64
import gc
import hashlib
import json
import random
import subprocess
import sys
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from support import HEAD, PATIENCE, Call, Connect, Heard, Hoist, Scripted, difference, envelope, record, snapshot, until

from hoistflags import Client
from hoistflags._evaluator import Flag, Segment, Snapshot
from hoistflags._publisher import Publisher

MANY = 1000  # flags; too many to check at once
MEMBER = {"targetingKey": "user-7"}
IN_SEGMENT = [{"id": "r", "if": [{"operator": "segment", "values": ["s"]}], "then": {"variant": "v"}}]
GO_AWAY = envelope({"goAway": {"retryWithinMs": "1"}})


class Gate:
    """Lets the background work of all clients proceed, one compilation or check of a snapshot at a time."""

    def __init__(self) -> None:
        self._permits, self._open = threading.Semaphore(0), False
        self.arrivals = 0

    def wait(self) -> None:
        self.arrivals += 1
        assert self._open or self._permits.acquire(timeout=PATIENCE)

    def step(self) -> None:
        self._permits.release()

    def open(self) -> None:
        self._open = True
        self._permits.release(100)


@pytest.fixture
def gate(monkeypatch: pytest.MonkeyPatch, connect: Connect) -> Iterator[Gate]:
    gate, complete = Gate(), Publisher._complete

    def gated(publisher: Publisher, steps: Iterator[None]) -> bool:
        gate.wait()
        return complete(publisher, steps)

    monkeypatch.setattr(Publisher, "_complete", gated)
    yield gate
    gate.open()  # before the clients are closed


def many(value: object, **more: object) -> list[dict[str, object]]:
    return [record(f"f{n}", value, **more) for n in range(MANY)]


def killed(key: str, value: object = False) -> dict[str, object]:
    return record(key, value, default={"variant": "v", "label": "kill"})


def segment(prefix: str, count: int = 10_000, **more: object) -> dict[str, object]:
    body = json.dumps({"key": "s", "include": [f"{prefix}-{n}" for n in range(count)], **more})
    return {"kind": "RECORD_KIND_SEGMENT", "key": "s", "body": base64.b64encode(body.encode()).decode()}


def is_member(flags: Client) -> bool:
    return bool(flags.boolean_details("member", False, MEMBER).rule_id)


def begin(scripted: Scripted, flags: Client, *records: object) -> Call:
    """Serve revision 1 with the records, a switch, and an empty segment."""
    first = snapshot(1, record("switch", True), record("member", True, rules=IN_SEGMENT), segment("", 0), *records)
    stream = scripted.accept().send(HEAD, first)
    flags.wait_ready(PATIENCE)
    until(lambda: flags._session and flags._session.has_mark)
    return stream


def statuses(scripted: Scripted) -> set[tuple[int, tuple[str, ...]]]:
    return {(int(r["status"]["revision"]), tuple(r["status"]["unreadable"])) for r in scripted.reports.copy() if "status" in r}


def header(file: Path) -> Any:
    return json.loads(file.read_bytes().split(b"\n")[2])


def compiled_flags() -> int:
    gc.collect()
    return sum(type(item) is Flag for item in gc.get_objects())


def test_large_change_and_next_kill_are_served_before_the_check(scripted: Scripted, connect: Connect, gate: Gate) -> None:
    flags = connect(scripted.addr)
    stream, before = begin(scripted, flags), compiled_flags()
    stream.send(difference(1, 2, *many(2), record("switch", True, metadata={"a": 1})), difference(2, 3, killed("switch")))
    until(lambda: flags.status.revision == 3)
    assert (flags.boolean("switch", True), flags.integer("f0", 0), flags.integer(f"f{MANY - 1}", 0)) == (False, 2, 2)
    gate.open()
    until(lambda: flags._live.checked.revision == 3)
    assert not flags.boolean("switch", True)
    assert compiled_flags() - before == 3  # only those that were evaluated


def test_unchecked_flag_falls_back_to_its_last_readable_version(scripted: Scripted, connect: Connect, gate: Gate) -> None:
    def bad(key: str) -> dict[str, object]:
        return record(key, 9, novelty=True)

    flags = connect(scripted.addr)
    stream = begin(scripted, flags, record("a", 1), record("b", 1), record("c", 1), record("d", 1))
    removal = {"kind": "RECORD_KIND_FLAG", "key": "c"}
    stream.send(difference(1, 2, *many(2), bad("a"), record("b", 2), bad("d"), removals=[removal]))
    stream.send(snapshot(3, *many(3), bad("a"), bad("b"), bad("c"), record("d", 3)))
    until(lambda: flags.status.revision == 3)
    assert [flags.integer(key, 0) for key in "abcd"] == [1, 2, 0, 3]
    assert "upgrade" in flags.integer_details("c", 0).error
    assert flags.unreadable == ["a", "b", "c"]
    gate.open()
    assert Heard(flags).next("WARNING").flags == ("a", "b", "c")
    assert [flags.integer(key, 0) for key in "abcd"] == [1, 2, 0, 3]


def test_revision_is_confirmed_and_cached_only_after_the_check(scripted: Scripted, connect: Connect, gate: Gate, tmp_path: Path) -> None:
    flags = connect(scripted.addr, cache_file=tmp_path / "flags")
    stream = begin(scripted, flags, record("a", 1))
    stream.send(difference(1, 2, *many(2), record("a", 2, novelty=True)), envelope({"confirm": {"revision": "2"}}))
    until(lambda: flags.status.revision == 2)
    flags.integer("f0", 0)
    flags.flush(PATIENCE)
    assert flags._source
    assert flags._source.cache
    until(lambda: flags._source and flags._source.cache and flags._source.cache.renewed)
    flags._source.cache._save(0)
    assert (statuses(scripted), header(tmp_path / "flags")["revision"]) == ({(1, ())}, 1)
    gate.open()
    until(lambda: (2, ("a",)) in statuses(scripted))
    flags.close()
    assert statuses(scripted) == {(1, ()), (2, ("a",))}
    again = connect(scripted.addr, cache_file=tmp_path / "flags")
    assert (again.integer("a", 0), again.integer("f0", 0), again.unreadable) == (1, 2, ["a"])


def test_close_finishes_the_check_to_save_the_file(
    scripted: Scripted, connect: Connect, gate: Gate, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("hoistflags._cache._CHECK_WAIT", PATIENCE)
    monkeypatch.setattr("hoistflags._client._CLOSE_WAIT", PATIENCE)
    flags = connect(scripted.addr, cache_file=tmp_path / "flags")
    begin(scripted, flags).send(difference(1, 2, *many(2)))
    until(lambda: flags.status.revision == 2)
    (closing := threading.Thread(target=flags.close)).start()
    until(lambda: not flags.status.connected)
    gate.open()
    closing.join()
    assert header(tmp_path / "flags")["revision"] == 2


@pytest.mark.parametrize("change", [many(2), [segment("user")]], ids=["flags", "segment"])
def test_close_saves_a_kill_if_the_check_takes_too_long(
    scripted: Scripted, connect: Connect, gate: Gate, tmp_path: Path, monkeypatch: pytest.MonkeyPatch, change: list[object]
) -> None:
    monkeypatch.setattr("hoistflags._cache._CHECK_WAIT", 0)
    monkeypatch.setattr("hoistflags._client._CLOSE_WAIT", PATIENCE)
    flags = connect(scripted.addr, cache_file=tmp_path / "flags")
    begin(scripted, flags).send(difference(1, 2, *change), difference(2, 3, killed("switch")))
    until(lambda: not flags.boolean("switch", True))
    flags.close()
    again = connect(scripted.addr, cache_file=tmp_path / "flags")
    assert (again.boolean("switch", True), again.status.revision, again.integer("f0", 0)) == (False, 1, 0)


def test_kill_overtakes_large_segment_and_is_not_undone(scripted: Scripted, connect: Connect, gate: Gate) -> None:
    flags = connect(scripted.addr)
    stream, heard = begin(scripted, flags, record("a", 1), killed("b", 1)), Heard(flags)
    stream.send(difference(1, 2, segment("user"), record("a", 2), killed("b", 2), record("switch", True, metadata={"a": 1})))
    until(lambda: gate.arrivals == 1)
    stream.send(difference(2, 3, segment("other"), record("a", 3)), difference(3, 4, killed("switch")), GO_AWAY)

    def served() -> tuple[object, ...]:
        return flags.status.revision, flags.boolean("switch", True), flags.integer("a", 0), flags.integer("b", 0), is_member(flags)

    assert heard.next("CHANGED").flags == ("switch",)
    assert scripted.accept().request["revision"] == "4"  # a new stream does not repeat the write
    assert served() == (1, False, 1, 1, False)
    gate.step()
    until(lambda: flags.status.revision == 2)
    assert served() == (2, False, 2, 2, True)
    gate.open()
    until(lambda: flags.status.revision == 4)
    assert served() == (4, False, 3, 2, False)


def test_kill_that_overtook_ends_with_its_unkill(scripted: Scripted, connect: Connect, gate: Gate) -> None:
    flags = connect(scripted.addr)
    begin(scripted, flags).send(difference(1, 2, segment("user"), killed("switch")), difference(2, 3, record("switch", True)))
    until(lambda: not flags.boolean("switch", True))
    gate.open()
    until(lambda: flags.status.revision == 3)
    assert flags.boolean("switch", False)


def test_waiting_change_takes_member_edits_and_survives_reopen(scripted: Scripted, connect: Connect, gate: Gate) -> None:
    flags = connect(scripted.addr)
    edit = {"segment": "s", "append": ["user-7"], "included": 10_001}
    begin(scripted, flags).send(difference(1, 2, segment("other")), difference(2, 3, killed("switch"), memberEdits=[edit]))
    until(lambda: not flags.boolean("switch", True))
    flags.close()
    flags.reopen()
    assert not flags.boolean("switch", True)
    gate.open()
    until(lambda: flags.status.revision == 3)
    assert is_member(flags)


def test_first_snapshot_is_ready_once_its_segments_are_compiled(scripted: Scripted, connect: Connect, gate: Gate) -> None:
    flags = connect(scripted.addr)
    scripted.accept().send(HEAD, snapshot(1, record("member", True, rules=IN_SEGMENT), segment("user"), *many(1)))
    until(lambda: flags._live.received.synced)
    assert not flags.status.ready
    gate.step()
    flags.wait_ready(PATIENCE)
    assert (is_member(flags), flags._live.checked.revision) == (True, 0)


def test_unreadable_large_segment_keeps_its_members(scripted: Scripted, connect: Connect) -> None:
    flags = connect(scripted.addr)
    begin(scripted, flags).send(difference(1, 2, segment("user")), difference(2, 3, segment("other", novelty=True)))
    until(lambda: flags.status.revision == 3)
    assert (is_member(flags), flags.unreadable) == (True, ["segment/s"])


def test_flags_in_use_and_expensive_flags_are_compiled_before_they_are_served(
    scripted: Scripted, connect: Connect, monkeypatch: pytest.MonkeyPatch
) -> None:
    def rules(operator: str, *values: str) -> list[object]:
        return [{"id": "r", "if": [{"attribute": "a", "operator": operator, "values": values}], "then": {"variant": "v"}}]

    flags = connect(scripted.addr)
    stream = begin(scripted, flags, record("used", 1))
    flags.integer("used", 0)
    flags.client_flags()
    large, pattern = record("large", 2, rules=rules("in", *map(str, range(10_000)))), record("pattern", 2, rules=rules("matches", r"\pL"))
    stream.send(difference(1, 2, *many(2, clientVisible=True), record("used", 2), large, pattern))
    until(lambda: flags.status.revision == 2)
    monkeypatch.delattr(Flag, "_compile")
    assert [flags.integer(key, 0) for key in ("used", "large", "pattern")] == [2, 2, 2]
    assert len((flags.client_flags() or {})["flags"]) == MANY


def test_unchecked_flags_count_for_events_client_flags_and_outcomes(scripted: Scripted, connect: Connect, gate: Gate) -> None:
    flags = connect(scripted.addr)
    split = {"split": {"by": "team", "weights": [{"variant": "v", "weight": 100_000}]}, "label": "experiment/e"}
    dependent = record("dependent", 1, prerequisites=[{"flag": "member", "variants": ["v"]}])
    stream = begin(scripted, flags, *many(1), dependent, record("shown", 1, clientVisible=True), record("tested", 1, default=split))
    heard = Heard(flags)
    stream.send(difference(1, 2, segment("user", 10), record("shown", 2, novelty=True)))
    assert heard.next("CHANGED").flags == ("dependent", "member")
    assert [(flag["key"], flag["value"]) for flag in (flags.client_flags() or {})["flags"]] == [("shown", 1)]
    flags.track("purchase", {"team": "blue"})
    assert flags.flush(PATIENCE)
    assert "blue" in json.dumps([report.get("outcomes") for report in scripted.reports])


def test_events_compare_large_snapshots_outside_the_event_loop(
    scripted: Scripted, connect: Connect, monkeypatch: pytest.MonkeyPatch
) -> None:
    flags, compare, threads = connect(scripted.addr), Snapshot.touched_since, set()
    stream = begin(scripted, flags)

    def observed(now: Snapshot, before: Snapshot) -> tuple[str, ...]:
        threads.add(threading.current_thread())
        return compare(now, before)

    async def changed() -> tuple[str, ...]:
        events = flags.events()
        await anext(events)
        stream.send(difference(1, 2, *many(2)))
        return (await anext(events)).flags

    monkeypatch.setattr(Snapshot, "touched_since", observed)
    monkeypatch.setattr("hoistflags._evaluator.snapshot._SORT_AT_ONCE", 64)
    assert asyncio.run(changed()) == tuple(sorted(f"f{n}" for n in range(MANY)))
    assert threading.current_thread() not in threads


def test_cache_of_a_release_loads_and_is_checked(scripted: Scripted, connect: Connect, gate: Gate, tmp_path: Path) -> None:
    records = [*many(1), record("bad", 1, novelty=True), record("member", True, rules=IN_SEGMENT), segment("other")]
    head = {"owner": ["shop", "dev", ""], "form": 13, "epoch": "e", "revision": 5, "changed": 5, "knownAt": 1.0, "flags": MANY + 2}
    lines = [json.dumps(head | {"edits": {"s": {"user-7": True}}}).encode(), *(base64.b64decode(str(r["body"])) for r in records)]
    lines[1] = json.dumps(json.loads(lines[1]), sort_keys=True).encode()  # the key is not the first field
    body, file = b"\n".join(lines), tmp_path / "flags"
    file.write_bytes(b"hoist python cache 1\n" + hashlib.sha256(body).hexdigest().encode() + b"\n" + body)
    flags = connect(scripted.addr, tenant="shop", environment="dev", cache_file=file)
    assert (flags.integer("f0", 0), flags.integer("bad", 0), is_member(flags)) == (1, 0, True)
    scripted.accept().send(HEAD, difference(5, 6))
    gate.open()
    until(lambda: flags._live.checked.revision == 6)
    flags.close()
    assert (header(file)["unreadable"], header(file)["flags"]) == (["bad"], MANY + 1)
    again = connect(scripted.addr, tenant="shop", environment="dev", cache_file=file)
    assert (again._live.checked.revision, again.integer("f1", 0), is_member(again)) == (6, 1, True)


FORK = """
import os, sys, threading
from hoistflags import Client
from hoistflags._publisher import Publisher
from support import PATIENCE, until

parent, complete, never = os.getpid(), Publisher._complete, threading.Event()
Publisher._complete = lambda self, steps: (os.getpid() != parent or never.wait()) and complete(self, steps)
flags = Client(sys.argv[1])
until(lambda: not flags.boolean("switch", True))
assert flags.status.revision == 1
if os.fork() == 0:
    assert not flags.boolean("switch", True)
    until(lambda: flags._live.checked.revision == 3)
    assert (flags.boolean("switch", True), flags.integer("f0", 0)) == (False, 2)
    sys.exit()
assert os.wait()[1] == 0
"""


def test_fork_child_finishes_the_waiting_change(scripted: Scripted) -> None:
    command = [sys.executable, "-Wignore:This process", "-c", f"import sys; sys.path.append({str(Path(__file__).parent)!r})\n{FORK}"]
    with subprocess.Popen([*command, scripted.addr]) as process:
        changes = difference(1, 2, segment("user"), *many(2)), difference(2, 3, killed("switch"))
        scripted.accept().send(HEAD, snapshot(1, record("switch", True)), *changes)
    assert process.returncode == 0


def test_server_confirms_a_kill_after_a_large_write(hoist: Hoist, connect: Connect) -> None:
    flags = connect(hoist.addr, token=hoist.token)
    flags.wait_ready(PATIENCE)
    definitions = [{"key": f"f{n}", "type": "boolean", "enabled": True, "default": "on"} for n in range(MANY)]
    (file := hoist.home / "many.json").write_text(json.dumps({"flags": definitions}))
    hoist.run("apply -f", file)
    hoist.run("flag kill f0 --wait-for clients")
    assert (flags.boolean("f0", True), flags.boolean("f1", False)) == (False, True)


def test_segment_slices_match_json(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("hoistflags._evaluator.members._SLICE", 8)
    monkeypatch.setattr("hoistflags._evaluator.members._PART", 3)
    chance = random.Random(1)

    def keys() -> list[str]:
        return ["".join(chance.choices('a",\\] é', k=chance.randrange(5))) for _ in range(chance.randrange(12))]

    for _ in range(2000):
        fields: dict[str, Any] = {"key": "s", "annotations": {"include": "x"}, "include": keys(), "name": '","', "exclude": keys()}
        text = json.dumps(fields, separators=chance.choice([(",", ":"), (", ", ": ")]), indent=chance.choice([None, None, 1]))
        parsed = Segment(text.encode())
        assert {key for part in parsed.exclude for key in part} == set(fields["exclude"]), text
        assert parsed.included == len(set(fields["include"])), text
        assert all(parsed.includes(key) == (key in fields["include"]) for key in fields["include"] + fields["exclude"]), text
        assert not parsed.edited(dict.fromkeys(fields["include"], True)).edits, text
        with pytest.raises(ValueError):  # noqa: PT011 - the message depends on the position
            Segment(text[: chance.randrange(len(text))].encode())
    for text in ['{"include":["aaaaaaaa","b",1]}', '{"include":["aaaaaaaa","b",]}', '{"include":"aaaaaaaa"}', '{"include":[]} {}']:
        with pytest.raises(ValueError):  # noqa: PT011
            Segment(text.encode())
