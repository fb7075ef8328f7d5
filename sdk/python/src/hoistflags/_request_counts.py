"""The request counts of one reporting interval, and their encoding."""

from collections import defaultdict
from typing import Any, TypeAlias

from ._json import Fields

HANGING_AFTER = 30.0  # seconds
BUCKET_LIMITS = (*(0.025 * 2**n for n in range(11)), HANGING_AFTER)

# A group's counts are one list: the duration buckets, and then these fields.
_FIELDS = ("hanging", "failed", "abandoned", "clientErrors", "redirects")
HANGING, FAILED, ABANDONED, CLIENT_ERROR, REDIRECT = range(len(BUCKET_LIMITS), len(BUCKET_LIMITS) + len(_FIELDS))

Rollout: TypeAlias = tuple[str, str]
"""A flag and a counted label."""

Assignment: TypeAlias = tuple[Rollout, str, int, bool, bool]
"""A rollout, a variant, a group, whether the context had a key, and whether the variant is the candidate."""


def is_compared(assignment: Assignment) -> bool:
    """Return whether a request belongs in `groups`. Without a key, only the requests of the candidate do."""
    return assignment[3] or assignment[4]


class Counts:
    """The counts since a point in time."""

    def __init__(self, since: float) -> None:
        self.since = since
        self.groups: defaultdict[Assignment, list[int]] = defaultdict(lambda: [0] * (HANGING + len(_FIELDS)))
        # By rollout and candidate: the requests outside the comparison, and their failures.
        self.others: defaultdict[tuple[Rollout, str], list[int]] = defaultdict(lambda: [0, 0])

    def encode(self, application: object) -> list[Fields]:
        """Return the counts as RequestCounts messages."""
        entries: defaultdict[tuple[Rollout, str], dict[str, Any]] = defaultdict(lambda: {"groups": [], "keyless": [], "withoutKey": 0})
        parts: defaultdict[tuple[Rollout, str, str, int], list[list[int]]] = defaultdict(list)
        for assignment, numbers in self.groups.items():
            rollout, variant, group, has_key, _ = assignment
            if is_compared(assignment):
                parts[rollout, variant, "groups", group].append(numbers)
            else:
                entries[rollout, variant]["withoutKey"] += sum(numbers[:FAILED])
            if not has_key:
                parts[rollout, variant, "keyless", group].append(numbers)
        for (rollout, variant, field, group), lists in parts.items():
            sums = [sum(column) for column in zip(*lists, strict=True)]
            outcomes = dict(zip(_FIELDS, sums[HANGING:], strict=True))
            entries[rollout, variant][field].append({"group": group, "durations": sums[:HANGING], **outcomes})
        variants = dict(entries.keys())
        for (rollout, candidate), (requests, failed) in self.others.items():
            entries[rollout, variants.get(rollout, candidate)].update(otherRequests=requests, otherFailed=failed)
        return [
            {"application": application, "flag": flag, "label": label, "variant": variant, "classified": True, **fields}
            for ((flag, label), variant), fields in sorted(entries.items())
        ]
