package fsm_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// fileOfFWithDefaultAndRule returns the file content of a flag with the given default, rule and enabled state.
func fileOfFWithDefaultAndRule(t testing.TB, said string) fsm.Content {
	part := strings.Fields(said)
	return fsm.Content{Flags: []*evaluator.Flag{decodeFlag(t, fmt.Sprintf(`{"key":"f","type":"string","enabled":%t,"off":"v1",
		"variants":[{"key":"v1","value":"1"},{"key":"v2","value":"2"},{"key":"v3","value":"3"}],
		"rules":[{"id":"beta","if":[{"attribute":"a","operator":"in","values":["b"]}],"then":{"variant":%q}}],"default":{"variant":%q}}`,
		len(part) == 2, part[1], part[0]))}}
}

// applyFilesAndReportDrift simulates `hoist apply` and returns what it reported about the flag.
func (n *node) applyFilesAndReportDrift(files fsm.Content, force bool) (said string) {
	merged, outOfBand := n.devEnv().Merge(files, force)
	commands := append(
		n.store.State().MarkKept(fsm.Diff(dev, n.devEnv(), merged, false), merged, outOfBand),
		n.devEnv().Adopt(dev, files)...)
	n.mustApply(fsm.Batch{Scope: dev, Since: n.devEnv().Revision(), Files: true, Commands: commands})
	for _, o := range outOfBand {
		if o.Kept {
			said += " kept " + o.Seat
		} else {
			said += " overwrites " + o.Verb
		}
	}
	return strings.TrimSpace(said)
}

func TestMerge_KeepsAutomaticWrites(t *testing.T) {
	complete := func(rolloutTarget, variant string) func(*node) {
		return func(n *node) {
			p := planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)
			p.Seat, p.Target.Variant = rolloutTarget, variant
			n.transitionRollout(n.startRollout(p), model.RolloutActionPromoteFull)
		}
	}
	disable := func(n *node) {
		id := n.createSchedule(model.Schedule{Flag: "f", Action: model.ActionDisable, Start: instantAfterMinutes(10), Land: true})
		n.advanceScheduleAtMinute(10, "f", id)
	}
	edit := func(said string) func(*node) {
		return func(n *node) { n.mustApply(fsm.PutFlag{Scope: dev, Flag: fileOfFWithDefaultAndRule(t, said).Flags[0]}) }
	}
	files := func(said string) func(*node) {
		return func(n *node) { n.applyFilesAndReportDrift(fileOfFWithDefaultAndRule(t, said), false) }
	}
	change := func(said string) func(*node) {
		return func(n *node) {
			id := n.openChangeAsUser("ann", dev, fsm.OpenChange{
				Scope: dev, Title: "t", Files: true, Commands: fsm.Diff(dev, n.devEnv(), fileOfFWithDefaultAndRule(t, said), false),
			})
			n.mustApplyAsUser("ann", changeTransition(dev, id, fsm.ChangeActionApply))
		}
	}
	for name, c := range map[string]struct {
		since []func(*node) // writes after the files set both the default and the rule to v1
		files string
		force bool
		want  string // the resulting definition
		said  string
	}{
		"a completion stays": {[]func(*node){complete("", "v2")}, "v1 v1", false, "v2 v1", "kept default"},
		"at a rule":          {[]func(*node){complete("rule:beta", "v3")}, "v1 v1", false, "v1 v3", "kept rule:beta"},
		"after another": {
			[]func(*node){complete("", "v2"), complete("", "v3")},
			"v1 v1",
			false,
			"v3 v1",
			"kept default",
		},
		"as do a schedule's and a rollout's": {
			[]func(*node){complete("", "v2"), disable},
			"v1 v1",
			false,
			"v2 v1 disabled",
			"kept enabled kept default",
		},
		"beside a change of the file": {[]func(*node){complete("", "v2")}, "v1 v3", false, "v2 v3", "kept default"},
		"also at the apply after that": {
			[]func(*node){complete("", "v2"), files("v1 v3"), (*node).reloadFromSnapshot},
			"v1 v3",
			false,
			"v2 v3",
			"kept default",
		},
		"and after the files disabled the flag": {
			[]func(*node){complete("", "v2"), files("v1 v1 disabled"), files("v1 v1")},
			"v1 v1",
			false,
			"v2 v1",
			"kept default",
		},
		"and beside a later rollout": {
			[]func(*node){complete("", "v2"), files("v1 v3"), complete("rule:beta", "v2")},
			"v1 v3",
			false,
			"v2 v2",
			"kept default kept rule:beta",
		},
		"until the files have it": {
			[]func(*node){complete("", "v2"), files("v1 v3"), files("v2 v3")},
			"v1 v3",
			false,
			"v1 v3",
			"",
		},
		"not where the file changed too": {[]func(*node){complete("", "v2")}, "v3 v1", false, "v3 v1", ""},
		"nor with force":                 {[]func(*node){complete("", "v2")}, "v1 v1", true, "v1 v1", ""},
		"nor once the files had it":      {[]func(*node){complete("", "v2"), files("v2 v1")}, "v1 v1", false, "v1 v1", ""},
		"nor a later edit": {
			[]func(*node){complete("", "v2"), edit("v3 v1")},
			"v1 v1",
			false,
			"v1 v1",
			"overwrites flag.put",
		},
		"also after a change of files": {
			[]func(*node){change("v2 v1"), complete("", "v3")},
			"v2 v1",
			false,
			"v3 v1",
			"kept default",
		},
		"an edit is overwritten": {[]func(*node){edit("v1 v3")}, "v1 v1", false, "v1 v1", "overwrites flag.put"},
		"also on an edited flag": {
			[]func(*node){edit("v1 v3"), complete("", "v2")},
			"v1 v1",
			false,
			"v2 v1",
			"kept default overwrites flag.put",
		},
		"an edit that the files have is no news": {[]func(*node){edit("v1 v3"), files("v1 v3")}, "v1 v2", false, "v1 v2", ""},
		"nothing happened":                       {nil, "v2 v2", false, "v2 v2", ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			require.Empty(t, n.applyFilesAndReportDrift(fileOfFWithDefaultAndRule(t, "v1 v1"), false))
			for _, happened := range c.since {
				happened(n)
			}
			require.Equal(t, c.said, n.applyFilesAndReportDrift(fileOfFWithDefaultAndRule(t, c.files), c.force))
			record, _ := n.devEnv().Flag("f")
			f := record.Flag()
			got := f.Default.Variant + " " + f.Rules[0].Then.Variant
			if !f.Enabled {
				got += " disabled"
			}
			require.Equal(t, c.want, got)

			restored := fsm.NewStore()
			require.NoError(t, restored.Load(bytes.NewReader(n.saveSnapshot())))
			requireSameState(t, n.store.State(), restored.State())
		})
	}
}

// An older release did not mark applied versions. The version before the first completion is then taken as the files' content.
func TestMerge_InfersBaseWithoutFileMarks(t *testing.T) {
	n := newNode(t)
	n.putFlags(flagServingOff("f"), flagServingOff("g"))
	n.transitionRollout(n.startRollout(planForFlagF(t, `[{"setWeight":50},{"hold":{}}]`)), model.RolloutActionPromoteFull)
	files := fsm.Content{Flags: []*evaluator.Flag{decodeFlag(t, flagServingOff("f")), decodeFlag(t, flagServingOff("g"))}}
	require.Equal(t, "kept default", n.applyFilesAndReportDrift(files, false))
	require.Equal(t, "on", n.evaluateForUser1("f").Variant)
}

func TestAdopt_SkipsFlagThatFilesNeverApplied(t *testing.T) {
	n := newNode(t)
	files := fileOfFWithDefaultAndRule(t, "v1 v1")
	n.mustApply(fsm.PutFlag{Scope: dev, Flag: files.Flags[0]})
	require.Empty(t, n.devEnv().Adopt(dev, files), "applying identical files writes nothing")
}
