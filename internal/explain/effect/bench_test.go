package effect

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// BenchmarkDescribe_OneWrite describes the write of one flag among 10,000, while 32 later writes have already been applied.
func BenchmarkDescribe_OneWrite(b *testing.B) {
	n, batch := newNode(b), fsm.Batch{Scope: dev}
	for i := range 10_000 {
		batch.Commands = append(batch.Commands, putBooleanCommand(fmt.Sprint("flag-", i), rulesField(proPlanRule)+enabledServingOff))
	}
	n.mustApply(batch)
	revision := n.store.State().Index() + 1
	for i := range 33 {
		n.mustApply(fsm.SetEnabled{Scope: dev, Key: fmt.Sprint("flag-", i)})
	}
	env := n.devEnv()
	for b.Loop() {
		if e := Describe(n.store.State(), env.EffectAt(revision).Of(model.ObjectFlag, "flag-0"), Options{}); e.Count != 1 {
			b.Fatal(e.Summary)
		}
	}
}

// BenchmarkDescribe_NestedSegments describes a write of many segments, which one segment unites for all flags.
func BenchmarkDescribe_NestedSegments(b *testing.B) {
	for _, segments := range []int{50, 500} {
		b.Run(fmt.Sprintf("%dx%d", segments, 10*segments), func(b *testing.B) {
			n := newNode(b)
			n.mustApply(nestedSegmentsBatch(segments, 10*segments, "first"), nestedSegmentsBatch(segments, 0, "second"))
			for b.Loop() {
				write := n.devEnv().EffectAt(n.store.State().Index())
				if e, teams := Describe(n.store.State(), write, Options{}), n.store.State().
					AffectedTeams(write); e.Count == 0 ||
					len(teams) == 0 {
					b.Fatal(e.Summary)
				}
			}
		})
	}
}

// BenchmarkTeamApproval_NestedSegments finds the teams that must approve such a write, as the state machine does for each approval.
func BenchmarkTeamApproval_NestedSegments(b *testing.B) {
	for _, segments := range []int{50, 500} {
		b.Run(fmt.Sprintf("%dx%d", segments, 10*segments), func(b *testing.B) {
			n := newNode(b)
			n.mustApply(nestedSegmentsBatch(segments, 10*segments, "first"),
				fsm.SetPolicy{Scope: dev, Policy: model.Policy{TeamApproval: new(true)}},
				fsm.OpenChange{Scope: dev, Title: "Refresh", Commands: nestedSegmentsBatch(segments, 0, "second").Commands})
			apply := fsm.TransitionChange{Scope: dev, ID: n.devEnv().Changes()[0].ID, Action: fsm.ChangeActionApply}
			for b.Loop() {
				require.ErrorContains(b, n.apply(apply), "its team must approve")
			}
		})
	}
}

// nestedSegmentsBatch writes segments with one member each, the segment beta that unites them, and flags of ten teams that use it.
func nestedSegmentsBatch(segments, flags int, member string) fsm.Batch {
	batch, keys := fsm.Batch{Scope: dev}, make([]string, segments)
	for i := range keys {
		keys[i] = fmt.Sprintf(`"customer-%d"`, i)
		batch.Commands = append(batch.Commands,
			putSegmentCommand(fmt.Sprintf(`{"key":%s,"owner":"sales","include":["%s-%d"]}`, keys[i], member, i)))
	}
	batch.Commands = append(
		batch.Commands,
		putSegmentCommand(
			`{"key":"beta","owner":"sales","rules":[{"if":[{"operator":"segment","values":[`+strings.Join(keys, ",")+`]}]}]}`),
	)
	for i := range flags {
		batch.Commands = append(batch.Commands,
			putBooleanCommand(fmt.Sprint("f", i), fmt.Sprintf(`"owner":"team-%d",`, i%10)+rulesField(betaSegmentRule)+enabledServingOff))
	}
	return batch
}
