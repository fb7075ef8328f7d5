//go:build !race

package operations_test

import (
	"runtime"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// flagWithFiveRules returns a flag whose first rule selects a value.
func flagWithFiveRules(t *testing.T, value string) *evaluator.Flag {
	flag := booleanFlag(t, "pay")
	flag.Default = &evaluator.Serve{Variant: "off"}
	for i, selected := range []string{value, "pro", "ios", "acme", "staff"} {
		name := "a" + strconv.Itoa(i)
		clause := evaluator.Clause{Attribute: name, Operator: evaluator.OpIn, Values: []evaluator.Value{evaluator.String(selected)}}
		flag.Rules = append(flag.Rules, evaluator.Rule{ID: name, If: []evaluator.Clause{clause}, Then: evaluator.Serve{Variant: "on"}})
	}
	return flag
}

// The count covers a whole write: its command, the state machine, the effect, the warnings and the flag in the response. Other flags are
// written while it is in flight, as on a busy leader, and must add nothing to it. The test is not parallel, because the count is global.
// The limits are a tenth above the measured counts. The race detector allocates too, so it skips this file.
func TestWrite_BoundsAllocations(t *testing.T) {
	item := operations.ItemRef{Scope: dev, Object: model.ObjectFlag, Key: "pay"}
	versions := []*evaluator.Flag{flagWithFiveRules(t, "DE"), flagWithFiveRules(t, "FR")}
	for name, c := range map[string]struct {
		limit uint64
		write func(f *fixture, turn int) (*hoistv1.Receipt, error)
	}{
		"enable and disable": {410, func(f *fixture, turn int) (*hoistv1.Receipt, error) {
			return f.Items.SetEnabled(t.Context(), f.request(f.admin), item, new(turn%2 == 1))
		}},
		"put of five rules": {1100, func(f *fixture, turn int) (*hoistv1.Receipt, error) {
			req := f.request(f.admin)
			req.KnowsDisabledRules = true
			return f.Items.PutFlag(t.Context(), req, dev, versions[turn%2])
		}},
	} {
		t.Run(name, func(t *testing.T) {
			const writes, otherFlags = 24, 64
			f := newFixture(t)
			f.putFlags(dev, booleanFlag(t, "pay"))
			var total, concurrent uint64
			for turn := range writes {
				f.node.beforePropose = func(*fsm.Proposal) error {
					concurrent += countAllocations(func() {
						for i := range otherFlags {
							f.putFlags(dev, booleanFlag(t, "other-"+strconv.Itoa(i), "turn-"+strconv.Itoa(turn)))
						}
					})
					return nil
				}
				total += countAllocations(func() {
					receipt, err := c.write(f, turn)
					require.NoError(t, err)
					require.NotNil(t, receipt.GetEffect())
					require.NotNil(t, f.Items.After(item, receipt).FlagState())
				})
			}
			perWrite := (total - concurrent) / writes
			t.Log(perWrite, "allocations per write")
			require.LessOrEqual(t, perWrite, c.limit)
		})
	}
}

func countAllocations(run func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	run()
	runtime.ReadMemStats(&after)
	return after.Mallocs - before.Mallocs
}
