package effect

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/proptest"
)

// putFlags returns a batch that puts a flag for each of the space-separated keys, after the other commands.
func putFlags(keys, fields string, others ...fsm.Command) fsm.Batch {
	b := fsm.Batch{Scope: dev, Commands: others}
	for key := range strings.FieldsSeq(keys) {
		b.Commands = append(b.Commands, putBooleanCommand(key, fields))
	}
	return b
}

func numberKeys(count int) string {
	var keys strings.Builder
	for i := range count {
		fmt.Fprintf(&keys, "a%04d ", i)
	}
	return keys.String()
}

func TestDescribe_SummarizesCreations(t *testing.T) {
	const launch = "Before: `off` for everyone. After: `on` for everyone."
	config := putFlagCommand(`{"key":"a","kind":"config","type":"number","value":30}`)
	withoutOff := func(key string) fsm.Command {
		return putFlagCommand(`{"key":"` + key + `","type":"number","variants":[{"key":"a","value":1}],"default":{"variant":"a"}}`)
	}
	scheduled := putFlags("a b c f", disabledServingOn)
	scheduled.Commands = append(scheduled.Commands, putScheduleCommand(model.Schedule{Action: model.ActionEnable, Start: marchInstant}))
	for name, c := range map[string]struct {
		write fsm.Batch
		want  string
	}{
		"three keep their sentences": {putFlags("a b c", enabledServingOn),
			"Flag `a`: New flag: everyone gets `on`. Flag `b`: New flag: everyone gets `on`. Flag `c`: New flag: everyone gets `on`."},
		"four": {putFlags("a b c d", enabledServingOn), "Creates 4 flags: `a`, `b`, `c` and `d`; all 4 are enabled."},
		"a config is enabled": {putFlags("b c d e f g", disabledServingOn, config),
			"Creates 7 flags: `a`, `b`, `c`, `d` and 3 more; 1 of the 7 is enabled."},
		"flags that change no result": {putFlags("d", enabledServingOn, withoutOff("a"), withoutOff("b"), withoutOff("c")),
			"Creates 4 flags: `a`, `b`, `c` and `d`; 1 of the 4 is enabled."},
		"a schedule": {scheduled,
			"Creates 4 flags: `a`, `b`, `c` and `f`; none of the 4 is enabled, and 1 has a schedule."},
		"an existing flag after more creations than are listed": {putFlags(numberKeys(maxListed+1)+"z", enabledServingOn),
			"Creates 101 flags: `a0000`, `a0001`, `a0002`, `a0003` and 97 more; all 101 are enabled. Flag `z`: " + launch},
		"existing flags are counted apart": {putFlags("a b c d w x y z", enabledServingOn),
			"Creates 4 flags: `a`, `b`, `c` and `d`; all 4 are enabled. " +
				"Flag `w`: " + launch + " Flag `x`: " + launch + " Flag `y`: " + launch + " Results change for 1 more flag."},
		"more than are examined": {putFlags(numberKeys(maxExamined+1), enabledServingOn),
			"Creates at least 1000 flags: `a0000`, `a0001`, `a0002`, `a0003` and 996 more; all 1000 are enabled. " +
				"Further flags may be affected; not all were examined."},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(putFlags("w x y z", enabledServingOff))
			require.Equal(t, c.want, n.applyAndDescribe(c.write).Summary)
		})
	}
}

// Readers of the API rely on the order: the flags that the summary quotes come first.
func TestDescribe_ListsSummarizedCreationsLast(t *testing.T) {
	n := newNode(t)
	n.mustApply(putBooleanCommand("f", enabledServingOff), putBooleanCommand("g", prerequisiteOnF+enabledServingOn))
	e := n.applyAndDescribe(putFlags("a b c d f", enabledServingOn))
	var keys []string
	for _, f := range e.Flags {
		keys = append(keys, f.Key)
	}
	require.Equal(t, []string{"f", "g", "a", "b", "c", "d"}, keys)
	require.Equal(t, "New flag: everyone gets `on`.", e.Flags[2].Sentence)
	require.Equal(t, 6, e.Count)
}

func TestDescribe_CountsOnlyVisibleCreations(t *testing.T) {
	n := newNode(t)
	n.mustApply(putFlags("a b c d e", enabledServingOn))
	e := Describe(n.env().EffectAt(n.store.State().Index()), Options{Visible: func(f fsm.AffectedFlag) bool { return f.Key != "a" }})
	require.Equal(t, "Creates 4 flags: `b`, `c`, `d` and `e`; all 4 are enabled.", e.Summary)
}

// TestDescribe_IsNeverFalseForCreations checks random batches that create flags and replace others against the evaluator.
func TestDescribe_IsNeverFalseForCreations(t *testing.T) {
	contexts, summarized := sampleContexts(), 0
	for _, seed := range proptest.Seeds(t, *seeds) {
		n, g := newNode(t), generator{rand.New(rand.NewPCG(seed, 1))}
		existing, created := g.IntN(3), 1+g.IntN(7)
		batch := fsm.Batch{Scope: dev}
		for i := range existing + created {
			if batch.Commands = append(batch.Commands, fsm.PutFlag{Scope: dev, Flag: g.flag(i)}); i < existing {
				n.mustApply(fsm.PutSegment{Scope: dev, Segment: g.segment(i)}, fsm.PutFlag{Scope: dev, Flag: g.flag(i)})
			} else {
				batch.Commands = append(batch.Commands, fsm.PutSegment{Scope: dev, Segment: g.segment(i)})
			}
		}
		before := n.env()
		e := n.applyAndDescribe(batch)
		write := fsm.EffectBetween(before, n.env())
		require.Equal(t, e.Summary, Describe(write, Options{Now: today}).Summary, "a preview and the history agree")
		c := claimChecker{t, fmt.Sprintf("seed %d: %s", seed, e.Summary), contexts, before.Snapshot(), n.env().Snapshot()}
		enabled := 0
		for i := range existing + created {
			c.checkStatements(flagKey(i), (&describer{write: write}).at(moment{}).compareFlag(flagKey(i), false))
			c.checkSentence(e, flagKey(i))
			if i >= existing && c.after.Evaluate(flagKey(i), contexts[0]).Reason != evaluator.ReasonDisabled {
				enabled++
			}
		}
		for _, f := range e.Flags {
			if f.Key < flagKey(existing) && e.Summary != f.Sentence {
				require.Contains(t, e.Summary, f.Line(), c.name)
			}
		}
		if created <= 3 {
			require.NotContains(t, e.Summary, "Creates", c.name)
			continue
		}
		summarized++
		count := choose(enabled == created, "all", choose(enabled == 0, "none of the", fmt.Sprint(enabled, " of the")))
		require.Regexp(t, fmt.Sprintf("^Creates %d flags: `%s`, [^;]+; %s %[1]d (is|are) enabled[.]", created, flagKey(existing), count),
			e.Summary, c.name)
		require.NotContains(t, e.Summary, "New flag", c.name)
	}
	if proptest.UsesDefaultSeed() {
		require.Positive(t, summarized)
	}
}
