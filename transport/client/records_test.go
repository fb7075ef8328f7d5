package client

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func flagRecordAtRevision(key, more string, revision uint64) *hoistv1.Record {
	return &hoistv1.Record{Kind: hoistv1.RecordKind_RECORD_KIND_FLAG, Key: key, Revision: revision, Body: []byte(
		`{"key":"` + key +
			`","type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off"` +
			more + `}`)}
}

const (
	defaultOnJSON = `,"default":{"variant":"on"}`
	killedOffJSON = `,"default":{"variant":"off","label":"kill"}`
)

// The other records of the frame are applied, and the undecodable flag keeps its last known definition.
func TestAssembly_IsolatesUnreadableRecords(t *testing.T) {
	for name, newer := range map[string]*hoistv1.Record{
		"a new member": flagRecordAtRevision("newer", `,"default":{"variant":"off"},"weather":"rain"`, 2),
		"a new operator": flagRecordAtRevision("newer",
			`,"rules":[{"id":"a","if":[{"attribute":"x","operator":"near"}],"then":{"variant":"off"}}]`+killedOffJSON, 2),
		"a new type of values": flagRecordAtRevision("newer", `,"default":7`, 2),
		"no JSON":              {Kind: hoistv1.RecordKind_RECORD_KIND_FLAG, Key: "newer", Revision: 2, Body: []byte("\x00")},
		"left out by the node": {Kind: hoistv1.RecordKind_RECORD_KIND_FLAG, Key: "newer", Revision: 2, Form: 99},
	} {
		t.Run(name, func(t *testing.T) {
			a := &assembly{snapshot: evaluator.EmptySnapshot("")}
			serves := func(key string) any {
				r := a.snapshot.Evaluate(key, &evaluator.Context{})
				if r.ErrorCode != "" {
					return string(r.ErrorCode)
				}
				return r.Value.AsBool()
			}
			first := &hoistv1.SnapshotPart{
				Epoch:    "e",
				Revision: 1,
				Last:     true,
				Records: []*hoistv1.Record{
					flagRecordAtRevision("newer", defaultOnJSON, 1),
					flagRecordAtRevision("other", defaultOnJSON, 1),
				},
			}
			require.NoError(t, a.addSnapshotPart(first))
			require.Empty(t, a.unread)

			unknown := &hoistv1.Record{Kind: 77, Key: "thing", Revision: 2}
			change := []*hoistv1.Record{newer, unknown, flagRecordAtRevision("other", killedOffJSON, 2)}
			require.NoError(t, a.addDifference(&hoistv1.Difference{Epoch: "e", From: 1, To: 2, Upserts: change}))
			require.Equal(t, []any{true, false}, []any{serves("newer"), serves("other")}, "the last known state, and the kill")
			require.Equal(t, []string{"newer", "unknown/thing"}, a.unread)
			require.EqualValues(t, 2, a.revision)

			a.discardParts()
			require.NoError(t, a.addSnapshotPart(&hoistv1.SnapshotPart{Epoch: "e", Revision: 3, Last: true, Records: change}))
			require.Equal(t, []any{true, false}, []any{serves("newer"), serves("other")})

			killed := []*hoistv1.Record{flagRecordAtRevision("newer", killedOffJSON, 4)}
			require.NoError(t, a.addDifference(&hoistv1.Difference{Epoch: "e", From: 3, To: 4, Upserts: killed,
				Removals: []*hoistv1.Removal{{Kind: 77, Key: "thing"}}}))
			require.Equal(t, false, serves("newer"))
			require.Empty(t, a.unread)

			fresh := &assembly{snapshot: evaluator.EmptySnapshot("")}
			require.NoError(t, fresh.addSnapshotPart(&hoistv1.SnapshotPart{Epoch: "e", Revision: 3, Last: true, Records: change}))
			a = fresh
			require.Equal(t, []any{string(evaluator.ErrorFlagNotFound), false},
				[]any{serves("newer"), serves("other")}, "the caller's default")
		})
	}
}

func TestAssembly_IgnoresDifferenceThatIsAlreadyApplied(t *testing.T) {
	a := &assembly{snapshot: evaluator.EmptySnapshot("")}
	require.NoError(t, a.addSnapshotPart(&hoistv1.SnapshotPart{
		Epoch: "e", Revision: 3, Last: true, Records: []*hoistv1.Record{flagRecordAtRevision("f", killedOffJSON, 3)},
	}))
	require.NoError(
		t,
		a.addDifference(
			&hoistv1.Difference{Epoch: "e", From: 1, To: 2, Upserts: []*hoistv1.Record{flagRecordAtRevision("f", defaultOnJSON, 2)}}),
	)
	require.Equal(t, "off", a.snapshot.Evaluate("f", &evaluator.Context{}).Variant, "the kill stays")
	require.EqualValues(t, 3, a.revision)
}

func TestAssembly_StartsBranchIfUnverifiedSnapshotDiffers(t *testing.T) {
	for name, c := range map[string]struct {
		revision  uint64
		changedAt int64
		branches  bool
	}{"same content": {3, 30, false}, "other revision": {4, 30, true}, "other time": {3, 31, true}} {
		a := &assembly{snapshot: evaluator.EmptySnapshot("")}
		require.NoError(t, a.addSnapshotPart(&hoistv1.SnapshotPart{Epoch: "e", Revision: 3, ChangedAt: 30, Last: true}))
		before := a.snapshot.Branch()
		a.unverified = true
		require.NoError(t, a.addSnapshotPart(&hoistv1.SnapshotPart{Epoch: "e", Revision: c.revision, ChangedAt: c.changedAt, Last: true}))
		require.Equal(t, c.branches, a.snapshot.Branch() != before, name)
	}
}

func TestAssembly_RejectsTruncatedRecord(t *testing.T) {
	first := flagRecordAtRevision("a", defaultOnJSON, 1)
	first.Body, first.More = first.GetBody()[:10], true
	otherKind := &hoistv1.Record{Kind: hoistv1.RecordKind_RECORD_KIND_SEGMENT, Key: "a"}
	for _, records := range [][]*hoistv1.Record{{first}, {first, flagRecordAtRevision("b", defaultOnJSON, 1)}, {first, otherKind}} {
		a := &assembly{snapshot: evaluator.EmptySnapshot("")}
		require.EqualError(t, a.addSnapshotPart(&hoistv1.SnapshotPart{Epoch: "e", Revision: 1, Last: true, Records: records}),
			`record "a" is truncated`)
	}
}
