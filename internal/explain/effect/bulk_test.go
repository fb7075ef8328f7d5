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
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// putBooleanFlagsBatch returns a batch that puts a flag for each of the space-separated keys, after the other commands.
func putBooleanFlagsBatch(keys, fields string, others ...fsm.Command) fsm.Batch {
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
	config := putFlagCommand(`{"key":"a","kind":"config","type":"number","value":30}`)
	withoutOff := func(key string) fsm.Command {
		return putFlagCommand(`{"key":"` + key + `","type":"number","variants":[{"key":"a","value":1}],"default":{"variant":"a"}}`)
	}
	scheduled := putBooleanFlagsBatch("a b c f", disabledServingOn)
	scheduled.Commands = append(scheduled.Commands, putScheduleOfFCommand(model.Schedule{Action: model.ActionEnable, Start: marchInstant}))
	for name, c := range map[string]struct {
		write fsm.Batch
		want  string
	}{
		"three keep their sentences": {putBooleanFlagsBatch("a b c", enabledServingOn),
			"Flag `a`: New flag: everyone gets `on`.\nFlag `b`: New flag: everyone gets `on`.\nFlag `c`: New flag: everyone gets `on`."},
		"four": {putBooleanFlagsBatch("a b c d", enabledServingOn), "Creates 4 flags: `a`, `b`, `c` and `d`; all 4 are enabled."},
		"a config is enabled": {putBooleanFlagsBatch("b c d e f g", disabledServingOn, config),
			"Creates 7 flags: `a`, `b`, `c`, `d` and 3 more; 1 of the 7 is enabled (`a`)."},
		"flags that change no result": {putBooleanFlagsBatch("d", enabledServingOn, withoutOff("a"), withoutOff("b"), withoutOff("c")),
			"Creates 4 flags: `a`, `b`, `c` and `d`; 1 of the 4 is enabled (`d`)."},
		"a schedule": {scheduled,
			"Creates 4 flags: `a`, `b`, `c` and `f`; none of the 4 is enabled, and 1 has a schedule."},
		"an existing flag after more creations than are listed": {putBooleanFlagsBatch(numberKeys(maxListed+1)+"z", enabledServingOn),
			"Flag `z`: Everyone gets `on` instead of `off`.\n" +
				"Creates 101 flags: `a0000`, `a0001`, `a0002`, `a0003` and 97 more; all 101 are enabled.\n" +
				"The effect is partial: only 100 flags have rows."},
		"existing flags are counted apart": {putBooleanFlagsBatch("a b c d w x y z", enabledServingOn),
			"Flag `w`: Everyone gets `on` instead of `off`.\nFlag `x`: Everyone gets `on` instead of `off`.\n" +
				"Flag `y`: Everyone gets `on` instead of `off`.\nResults change for 1 more flag.\n" +
				"Creates 4 flags: `a`, `b`, `c` and `d`; all 4 are enabled."},
		"an existing flag after three creations": {putBooleanFlagsBatch("a b c z", enabledServingOn),
			"Flag `z`: Everyone gets `on` instead of `off`.\nFlag `a`: New flag: everyone gets `on`.\n" +
				"Flag `b`: New flag: everyone gets `on`.\nResults change for 1 more flag."},
		"an existing flag after more creations than are examined": {putBooleanFlagsBatch(numberKeys(maxExamined+1)+"z", enabledServingOn),
			"Flag `z`: Everyone gets `on` instead of `off`.\n" +
				"Creates 1001 flags: `a0000`, `a0001`, `a0002`, `a0003` and 997 more; all 1001 are enabled.\n" +
				"The effect is partial: further flags may be affected."},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(putBooleanFlagsBatch("w x y z", enabledServingOff))
			require.Equal(t, c.want, n.applyAndDescribe(c.write).Summary)
		})
	}
}

// Readers of the API rely on the order: the flags that the summary quotes come first.
func TestDescribe_ListsSummarizedCreationsLast(t *testing.T) {
	n := newNode(t)
	n.mustApply(putBooleanCommand("f", enabledServingOff), putBooleanCommand("g", prerequisiteOnF+enabledServingOn))
	e := n.applyAndDescribe(putBooleanFlagsBatch("a b c d f", enabledServingOn))
	var keys []string
	for _, f := range e.Flags {
		keys = append(keys, f.Key)
	}
	require.Equal(t, []string{"f", "g", "a", "b", "c", "d"}, keys)
	require.Equal(t, "New flag: everyone gets `on`.", e.Flags[2].Sentence)
	require.Equal(t, 6, e.Count)
}

func deleteFlags(keys string, others ...fsm.Command) fsm.Batch {
	b := fsm.Batch{Scope: dev, Commands: others}
	for key := range strings.FieldsSeq(keys) {
		b.Commands = append(b.Commands, fsm.DeleteFlag{Scope: dev, Key: key})
	}
	return b
}

func TestDescribe_LimitIgnoresCreationsAndDeletions(t *testing.T) {
	n := newNode(t)
	n.mustApply(putBooleanFlagsBatch("f k l m n", enabledServingOff), putBooleanCommand("g", prerequisiteOnF+enabledServingOn))
	before := n.devEnv()
	// The created flags depend on f, like g, and precede g.
	n.mustApply(putBooleanFlagsBatch("a b c d", prerequisiteOnF+enabledServingOn,
		deleteFlags("k l m n", putBooleanCommand("f", enabledServingOn)).Commands...))
	for _, write := range []*fsm.WriteEffect{fsm.EffectBetween(before, n.devEnv()), n.devEnv().EffectAt(n.store.State().Index())} {
		e := Describe(n.store.State(), write, Options{Limit: 2})
		require.Equal(t, "Flag `f`: Everyone gets `on` instead of `off`.\nAlso affects `g`, which requires `f`.\n"+
			"Deletes 4 flags: `k`, `l`, `m` and `n`; their users get the caller's default.\n"+
			"Creates 4 flags: `a`, `b`, `c` and `d`; all 4 are enabled.\nThe effect is partial: further flags may be affected.", e.Summary)
		require.False(t, e.Complete, "Count lacks the summarized flags")
		require.Equal(t, "Flag `f`: Everyone gets `on` instead of `off`.\n"+
			"Deletes 4 flags: `k`, `l`, `m` and `n`; their users get the caller's default.\n"+
			"Creates 4 flags: `a`, `b`, `c` and `d`; all 4 are enabled.\nThe effect is partial: further flags may be affected.",
			Describe(n.store.State(), write, Options{Limit: 1}).Summary)
	}
}

// The history has lost what a deleted flag served. An empty cell would mean that it differed between users.
func TestDescribe_ResultBeforeDeletionIsUnknown(t *testing.T) {
	n := newNode(t)
	n.mustApply(putBooleanCommand("a", enabledServingOn))
	e := n.applyAndDescribe(deleteFlags("a"))
	require.Equal(t, "unknown", e.Flags[0].Rows[0].Before)
	require.Equal(t, "Everyone gets the caller's default.", e.Flags[0].Rows[0].Sentence)
}

func TestDescribe_SummarizesDeletions(t *testing.T) {
	n := newNode(t)
	n.mustApply(putBooleanFlagsBatch("a b c d", enabledServingOn), putBooleanFlagsBatch("k l m n", `"archived":true,`+enabledServingOn),
		putBooleanCommand("z", enabledServingOff))
	before := n.devEnv()
	require.Equal(t, "Flag `z`: Everyone gets `on` instead of `off`.\n"+
		"Deletes 4 flags: `a`, `b`, `c` and `d`; their users get the caller's default.", n.applyAndDescribe(deleteFlags("a b c d", putBooleanCommand("z", enabledServingOn))).Summary)
	preview := Describe(n.store.State(), fsm.EffectBetween(before, n.devEnv()), Options{})
	require.Equal(t, "Flag `z`: Everyone gets `on` instead of `off`.\n"+
		"Deletes 4 flags: `a`, `b`, `c` and `d`; their users get the caller's default.", preview.Summary)
	require.Equal(t, "Flag `a`: Everyone gets the caller's default instead of `on`.", preview.Flags[1].Line())
	require.Equal(t, 5, preview.Count)

	require.Equal(t, "Deletes 4 archived flags: `k`, `l`, `m` and `n`; their users already get the caller's default.",
		n.applyAndDescribe(deleteFlags("k l m n")).Summary)
}

// A deletion erases the flag's overrides, so the history no longer has what the new flag served.
func TestDescribe_CreationsThatWereDeletedSince(t *testing.T) {
	for keys, want := range map[string]string{"a b c d": "Creates 4 flags: `a`, `b`, `c` and `d`.", "a": UnknownCreation} {
		n := newNode(t)
		n.mustApply(putBooleanFlagsBatch(keys, enabledServingOn))
		revision := n.store.State().Index()
		n.mustApply(deleteFlags(keys))
		require.Equal(t, want, Describe(n.store.State(), n.devEnv().EffectAt(revision), Options{}).Summary)
	}
}

func TestDescribe_CountsOnlyVisibleCreations(t *testing.T) {
	n := newNode(t)
	n.mustApply(putBooleanFlagsBatch("a b c d e", enabledServingOn))
	e := Describe(n.store.State(), n.devEnv().EffectAt(n.store.State().Index()),
		Options{Visible: func(f fsm.AffectedFlag) bool { return f.Key != "a" }})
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
		before := n.devEnv()
		e := n.applyAndDescribe(batch)
		write := fsm.EffectBetween(before, n.devEnv())
		require.Equal(t, e.Summary, Describe(n.store.State(), write, Options{Now: today}).Summary, "a preview and the history agree")
		c := claimChecker{t, fmt.Sprintf("seed %d: %s", seed, e.Summary), contexts, before.Snapshot(), n.devEnv().Snapshot()}
		enabled := 0
		for i := range existing + created {
			c.checkPresent(e, write, flagKey(i))
			if i >= existing && c.after.Evaluate(flagKey(i), contexts[0]).Reason != evaluator.ReasonDisabled {
				enabled++
			}
		}
		for _, f := range e.Flags {
			if f.Key < flagKey(existing) && e.Summary != f.Sentence && !f.Rows[0].Folded {
				require.Contains(t, e.Summary, f.Line(), c.name)
			}
		}
		if created <= 3 {
			require.NotContains(t, e.Summary, "Creates", c.name)
			continue
		}
		summarized++
		count := choose(enabled == created, "all", choose(enabled == 0, "none of the", fmt.Sprint(enabled, " of the")))
		require.Regexp(t,
			fmt.Sprintf("(?m)^Creates %d flags: `%s`, [^;]+; %s %[1]d (is|are) enabled[. ]", created, flagKey(existing), count),
			e.Summary, c.name)
		require.NotContains(t, e.Summary, "New flag", c.name)
	}
	if proptest.UsesDefaultSeed() {
		require.Positive(t, summarized)
	}
}
