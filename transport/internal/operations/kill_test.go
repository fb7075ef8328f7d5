package operations_test

import (
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// newKillFixture stores the flags "cart" and "pay" with the tag shop, the untagged flag "search", and two items that no bulk kill selects.
func newKillFixture(t *testing.T) *fixture {
	f := newFixture(t)
	archived, config := booleanFlag(t, "old", "shop"), stringConfig(t, "timeout", "5s")
	archived.Archived, config.Tags = true, []string{"shop"}
	f.putFlags(dev, booleanFlag(t, "cart", "shop"), booleanFlag(t, "pay", "shop"), booleanFlag(t, "search"), archived, config)
	return f
}

func (f *fixture) killedKeys(scope model.Scope) (keys []string) {
	for _, record := range f.env(scope).Flags() {
		if model.Killed(f.env(scope).Overrides(record.Key)) {
			keys = append(keys, record.Key)
		}
	}
	return keys
}

func TestKill_SelectsFlags(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		flags operations.Selection
		want  []string
	}{
		"one key":       {operations.Selection{Key: "pay"}, []string{"pay"}},
		"repeated keys": {operations.Selection{Keys: []string{"search", "pay", "search"}}, []string{"pay", "search"}},
		"tag":           {operations.Selection{Tag: "shop"}, []string{"cart", "pay"}},
		"all":           {operations.Selection{All: true}, []string{"cart", "pay", "search"}},
	} {
		t.Run(name, func(t *testing.T) {
			f := newKillFixture(t)
			listed := tc.want
			if !tc.flags.IsBulk() {
				listed = nil
			}
			out, err := f.Items.Kill(t.Context(), f.request(f.admin, &writeOptions{RequestId: "kill"}), dev, tc.flags, "incident")
			require.NoError(t, err)
			require.Equal(t, listed, out.GetKeys())
			require.Equal(t, tc.want, f.killedKeys(dev))
			require.Empty(t, out.GetReceipt().GetWarnings())

			out, err = f.Items.Kill(t.Context(), f.request(f.admin, &writeOptions{RequestId: "kill"}), dev, tc.flags, "incident")
			require.NoError(t, err)
			require.Equal(t, listed, out.GetKeys(), "a retry lists the same keys")

			out, err = f.Items.Unkill(t.Context(), f.request(f.admin), dev, tc.flags)
			require.NoError(t, err)
			require.Equal(t, listed, out.GetKeys())
			require.Empty(t, f.killedKeys(dev))
		})
	}
}

func TestKill_RejectsInvalidSelection(t *testing.T) {
	t.Parallel()
	f := newKillFixture(t)
	keys := []string{"pay"}
	for _, flags := range []operations.Selection{
		{Key: "pay", Keys: keys}, {Key: "pay", All: true}, {Keys: keys, Tag: "shop"}, {Keys: keys, All: true}, {Tag: "shop", All: true},
	} {
		_, err := f.Items.Kill(t.Context(), f.request(f.admin), dev, flags, "incident")
		requireRejected(t, err, model.KindMalformed, "exactly one of")
	}
	for _, flags := range []operations.Selection{{Tag: "shop"}, {All: true}} {
		_, err := f.Items.UpdateKill(t.Context(), f.request(f.admin), dev, flags, "incident")
		requireProblemAt(t, err, "/update", "name them by key")
	}
	_, err := f.Items.Kill(t.Context(), f.request(f.admin), dev, operations.Selection{Tag: "shopp"}, "incident")
	requireRejected(t, err, model.KindNotFound, "no flag of dev has the tag shopp")
	_, err = f.Items.Kill(t.Context(), f.request(f.admin), missingScope, operations.Selection{All: true}, "incident")
	requireRejected(t, err, model.KindNotFound, "missing")
	require.Empty(t, f.killedKeys(dev))
}

func TestKill_BreakGlassTokenCanRepeatBulkKill(t *testing.T) {
	t.Parallel()
	f := newKillFixture(t)
	caller := f.callerWithGrant(model.Grant{Kind: model.TokenBreakGlass, Owner: "on-call"})
	for _, want := range [][]string{{"cart", "pay"}, nil} {
		out, err := f.Items.Kill(t.Context(), f.request(caller, &writeOptions{Comment: "incident"}), dev,
			operations.Selection{Tag: "shop"}, "x")
		require.NoError(t, err)
		require.Equal(t, want, out.GetKeys())
		require.Equal(t, []string{"cart", "pay"}, f.killedKeys(dev))
	}
}

func TestKill_OfNamedFlagsNeedsNoCurrentState(t *testing.T) {
	t.Parallel()
	f := newKillFixture(t)
	f.node.readIndex = func() error { return &model.Error{Kind: model.KindBehind} }
	out, err := f.Items.Kill(t.Context(), f.request(f.admin), dev, operations.Selection{Keys: []string{"cart", "pay"}}, "two\nlines")
	require.NoError(t, err)
	require.Equal(t, []string{"cart", "pay"}, f.killedKeys(dev))
	requireLines(t, 1, out.GetReceipt().GetWarnings(), "text changed")
	require.True(t, f.mustSetEnabled(dev, "search", false).GetChanged(), "neither does a disable")
}

func TestKill_EffectCoversEveryKilledFlag(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { // the effect has a deadline
		f := newFixture(t)
		for i := range 21 {
			f.putFlags(dev, booleanFlag(t, fmt.Sprint("flag", i)))
		}
		out, err := f.Items.Kill(t.Context(), f.request(f.admin), dev, operations.Selection{All: true}, "incident")
		require.NoError(t, err)
		require.EqualValues(t, 21, out.GetReceipt().GetEffect().GetFlagCount())
		require.False(t, out.GetReceipt().GetEffect().GetPartial())
	})
}

func TestKillWarnings_DescribeWritesToKilledFlag(t *testing.T) {
	t.Parallel()
	f := newKillFixture(t)
	f.apply(fsm.Kill{Scope: dev, Key: "pay", Reason: "incident"})
	requireLines(t, 0, f.mustPut(dev, flagServing(t, "search", "off")).GetWarnings(), "killed:")
	requireLines(t, 0, f.mustPut(dev, flagServing(t, "pay", "off")).GetWarnings(), "killed:")

	edited := booleanFlag(t, "pay")
	edited.Off = "on"
	requireLines(t, 1, f.mustPut(dev, edited).GetWarnings(),
		"killed: flag pay still serves off (false). The edit to on (true) takes effect")
	out, err := f.Items.UpdateKill(t.Context(), f.request(f.admin), dev, operations.Selection{Key: "pay"}, "incident")
	require.NoError(t, err)
	requireLines(t, 1, out.GetReceipt().GetWarnings(), "killed: the kill of flag pay changes from off (false) to on (true)")

	editor := f.request(f.caller("editor", model.RoleEditor))
	requireLines(t, 1, f.accepted(f.Items.Delete(t.Context(), editor, flagRef(dev, "pay"))).GetWarnings(), "killed: flag pay is killed")
	requireLines(t, 1, f.accepted(f.Items.PutFlag(t.Context(), editor, dev, edited)).GetWarnings(), "it is re-created killed")
}

func TestKillWarnings_AreLimited(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	var edited []*evaluator.Flag
	for i := range 11 {
		flag := booleanFlag(t, fmt.Sprint("flag", i))
		f.putFlags(dev, flag)
		f.apply(fsm.Kill{Scope: dev, Key: flag.Key, Reason: "incident"})
		flag.Off = "on"
		edited = append(edited, flag)
	}
	for count, summaries := range map[int]int{10: 0, 11: 1} {
		warnings := f.mustApplyFiles(dev, manifestOfFlags(edited[:count]...), &writeOptions{DryRun: true}).GetReceipt().GetWarnings()
		requireLines(t, 10, warnings, "still serves")
		requireLines(t, summaries, warnings, "killed: 1 more warnings")
	}
}

func TestKill_RepeatedBulkKillSkipsKilledFlagsOutsideScope(t *testing.T) {
	t.Parallel()
	f := newKillFixture(t)
	f.apply(fsm.Kill{Scope: dev, Key: "cart", Reason: "incident"})
	operator := f.caller("on-call", model.RoleOperator, "key:pay")
	for _, want := range [][]string{{"pay"}, nil} {
		out, err := f.Items.Kill(t.Context(), f.request(operator), dev, operations.Selection{Tag: "shop"}, "incident")
		require.NoError(t, err)
		require.Equal(t, want, out.GetKeys())
	}
}
