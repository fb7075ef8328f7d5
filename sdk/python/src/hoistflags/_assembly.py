"""Assembles stream frames into snapshots. It does no I/O and has no thread."""

from binascii import a2b_base64
from collections import deque

from ._evaluator import Draft, Flag, Segment
from ._evaluator.draft import Kind
from ._json import Fields, each, get, whole
from ._live import Live
from ._pacing import paced


class Assembly:
    """The candidate state of one stream. It may be older than the served state, as after a snapshot from a lagging server."""

    def __init__(self, live: Live, *, resumes: bool) -> None:
        self._live, served = live, live.received
        self.snapshot = served.snapshot
        self.epoch, self.revision = (served.snapshot.epoch, served.revision) if resumes else ("", 0)  # no epoch: it awaits a snapshot
        self.reset = False  # the server cannot resume from the served state; cleared when the result is published
        self.gap = False  # a frame did not connect to the received state
        self._has_own_snapshot = False  # the server sent a snapshot; cleared when the result is published
        self._upserts: deque[list[Fields]] = deque()  # the parts of a diff, which the other stream may yet make unnecessary
        self._end_draft()

    def catch_up(self) -> None:
        """Continue from the received state, which the other stream may have advanced, so that a change is compiled only once.

        A snapshot that is not served yet is kept, because it may have to replace that state, such as a cache file of another token.
        """
        served = self._live.received
        if not self.epoch or self.reset or self._has_own_snapshot:
            return
        if self.epoch == served.snapshot.epoch and self.revision <= served.revision:
            self.snapshot, self.revision = served.snapshot, served.revision

    def record_published(self) -> None:
        """Record that the candidate has become the received state."""
        self.reset = self._has_own_snapshot = False

    def take_reset(self) -> None:
        """Discard the position. The next snapshot may be from a different history."""
        self.epoch, self.revision, self.reset = "", 0, True

    def _end_draft(self) -> None:
        self._draft: Draft | None = None
        self._pieces: list[bytes] = []  # the beginning of a body that continues in the next record
        self._continued: tuple[object, str] = (None, "")  # the kind and key of that record
        self._parts = 0

    @property
    def complete(self) -> bool:
        """Whether the snapshot is a server's complete state at the revision, with no parts pending."""
        return bool(self.epoch) and not self._parts and not self._upserts

    def part(self, part: Fields) -> None:
        """Buffer one part of a snapshot, and apply the snapshot after its last part."""
        if (index := whole(part, "index")) != self._parts:
            raise ValueError(f"received snapshot part {index}, expected part {self._parts}")
        if self._upserts:
            raise ValueError("received a snapshot between the parts of a diff")
        self._parts += 1
        draft = self._add(each(part, "records", dict), complete=True)
        if get(part, "last", bool):
            self._apply(draft, get(part, "epoch", str), whole(part, "revision"), whole(part, "changedAt"))
            self._has_own_snapshot = True

    def difference(self, difference: Fields) -> None:
        """Buffer one part of a diff, and apply the diff after its last part."""
        # An overlap is harmless, because records carry whole definitions. Changes in a gap would be lost permanently.
        self._must_continue(get(difference, "epoch", str), whole(difference, "from"))
        if self._parts:
            raise ValueError("received a diff between the parts of a snapshot")
        self._upserts.append(each(difference, "upserts", dict))
        if get(difference, "more", bool):
            return
        parts = paced(self._upserts.popleft() for _ in range(len(self._upserts)))  # freeing them all at once would hold the GIL
        if (revision := whole(difference, "to")) <= self.revision:
            for _ in parts:
                pass
            return
        for records in parts:
            draft = self._add(records, complete=False)
        for edit in each(difference, "memberEdits", dict):
            draft.put_compiled(self._edited(edit))
        for removal in paced(each(difference, "removals", dict)):
            draft.remove(_kind(removal), get(removal, "key", str))
        self._apply(draft, self.snapshot.epoch, revision, whole(difference, "changedAt"))

    def progress(self, progress: Fields) -> None:
        """Record that nothing else changed up to the mark's revision."""
        self._must_continue(get(progress, "epoch", str), self.revision)
        if not self.complete:
            raise self._gap("received a progress mark between the parts of a change")
        self.revision = max(self.revision, whole(progress, "revision"))

    def _must_continue(self, epoch: str, revision: int) -> None:
        if not epoch or epoch != self.epoch or revision > self.revision:
            raise self._gap("the stream has a gap")

    def _edited(self, edit: Fields) -> Segment:
        """Return a segment with an edit applied to its include list. The edit may already be partly applied."""
        key = get(edit, "segment", str)
        if (record := self.snapshot.segments.get(key)) and record.check() and (before := record.load()):
            listed = dict.fromkeys(each(edit, "remove", str), False) | dict.fromkeys(each(edit, "append", str), True)
            if (segment := before.edited(listed)).included == whole(edit, "included"):
                return segment
        raise self._gap(f"a member edit does not match the local copy of segment {key!r}")

    def _gap(self, what: str) -> ValueError:
        """Discard the position, and return the error that ends the stream."""
        self.epoch, self.revision, self.gap = "", 0, True
        return ValueError(f"{what}; the next stream begins with a snapshot")

    def _add(self, records: list[Fields], complete: bool) -> Draft:
        """Add the records of one part to the draft, which the first part begins. A large body spans several records."""
        draft = self._draft = self._draft or Draft(self.snapshot, complete=complete, compile_visible=self._live.bootstraps)
        for record in paced(records):
            body, key = a2b_base64(get(record, "body", str)), get(record, "key", str)
            if self._pieces or "more" in record:
                if self._pieces and self._continued != (record.get("kind"), key):
                    raise self._truncated()
                self._continued = record.get("kind"), key
                self._pieces.append(body)
                if get(record, "more", bool):
                    continue
                body, self._pieces = b"".join(self._pieces), []
            draft.put(_kind(record), key, None if "form" in record and whole(record, "form") else body)
        return draft

    def _truncated(self) -> ValueError:
        return ValueError(f"record {self._continued[1]!r} is truncated")

    def _apply(self, draft: Draft, epoch: str, revision: int, changed_at: int) -> None:
        if not epoch:
            raise ValueError("a snapshot has no epoch")
        if self._pieces:
            raise self._truncated()
        self.snapshot = draft.finish(epoch, revision, changed_at)
        self.epoch, self.revision = epoch, revision
        self._end_draft()


def _kind(record: Fields) -> Kind:
    kind = record.get("kind")
    return Flag if kind == "RECORD_KIND_FLAG" else Segment if kind == "RECORD_KIND_SEGMENT" else None
