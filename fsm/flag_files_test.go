package fsm_test

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/stateversion"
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
			said += " kept " + o.Controls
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
			p.Controls, p.Target.Variant = rolloutTarget, variant
			n.transitionRollout(n.startRollout(p), model.RolloutActionPromoteFull)
		}
	}
	disable := func(n *node) {
		id := n.createSchedule(model.Schedule{Flag: "f", Action: model.ActionDisable, Start: instantAfterMinutes(10), Permanent: true})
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
	mergedChange := func(said string, meanwhile func(*node)) func(*node) {
		return func(n *node) {
			id := n.openChangeAsUser("ann", dev, fsm.OpenChange{
				Scope: dev, Title: "t", Files: true, Commands: fsm.Diff(dev, n.devEnv(), fileOfFWithDefaultAndRule(t, said), false),
			})
			meanwhile(n)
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
		"and after a change of files was merged with it": {
			[]func(*node){mergedChange("v1 v3", complete("", "v2"))}, "v1 v2", false, "v2 v2", "kept default",
		},
		"and after a change of files was merged with an edit": {
			[]func(*node){mergedChange("v2 v1", edit("v1 v3")), (*node).reloadFromSnapshot, complete("", "v3")},
			"v2 v3", false, "v3 v3", "kept default",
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

// nodeWithFFromFiles returns a node in which files have set the default and the rule of the flag f to v1.
func nodeWithFFromFiles(t *testing.T) (*node, fsm.Content) {
	n, files := newNode(t), fileOfFWithDefaultAndRule(t, "v1 v1")
	n.applyFilesAndReportDrift(files, false)
	return n, files
}

func (n *node) completeRolloutOfF(rolloutTarget, variant string) {
	p := planForFlagF(n.t, `[{"setWeight":50},{"hold":{}}]`)
	p.Controls, p.Target.Variant = rolloutTarget, variant
	n.transitionRollout(n.startRollout(p), model.RolloutActionPromoteFull)
}

func TestMerge_KeepsOnlyWritesThatFilesCanServe(t *testing.T) {
	dropV2 := func(f *evaluator.Flag) { f.Variants = slices.Delete(f.Variants, 1, 2) }
	for name, c := range map[string]struct {
		since  func(*node)
		change func(*evaluator.Flag)
		want   string
	}{
		"variant removed": {func(n *node) { n.completeRolloutOfF("", "v2") }, dropV2, ""},
		"rule removed":    {func(n *node) { n.completeRolloutOfF("rule:beta", "v2") }, func(f *evaluator.Flag) { f.Rules = nil }, ""},
		"rolled out and back": {func(n *node) {
			n.completeRolloutOfF("", "v2")
			n.completeRolloutOfF("", "v1")
		}, dropV2, ""},
		"switch needs no variant": {func(n *node) {
			n.completeRolloutOfF("", "v2")
			id := n.createSchedule(model.Schedule{Flag: "f", Action: model.ActionDisable, Start: instantAfterMinutes(10), Permanent: true})
			n.advanceScheduleAtMinute(10, "f", id)
		}, dropV2, "kept enabled"},
	} {
		t.Run(name, func(t *testing.T) {
			n, files := nodeWithFFromFiles(t)
			c.since(n)
			c.change(files.Flags[0])
			require.Equal(t, c.want, n.applyFilesAndReportDrift(files, false))
		})
	}
}

func TestMerge_ReturnsVersionOfKeptWrite(t *testing.T) {
	n, files := nodeWithFFromFiles(t)
	n.completeRolloutOfF("", "v2")
	merged, kept := n.devEnv().Merge(files, false)
	require.Len(t, kept, 1)
	require.Equal(t, n.devEnv().History(model.ObjectFlag, "f")[0], kept[0].Version)

	marked := []fsm.Command{fsm.PutFlag{Scope: dev, Flag: merged.Flags[0], Kept: "default"}}
	require.Equal(t, marked, n.store.State().MarkKept(marked, merged, nil), "there is nothing to add")
	n.mustApply(fsm.Batch{Scope: dev, Files: true, Commands: marked})
	require.Equal(t, "kept default", n.applyFilesAndReportDrift(files, false), "a kept write does not become the files' content")
}

func TestMerge_ReportsOnlyWritesSinceLastApply(t *testing.T) {
	n := newNode(t)
	n.mustApply(fsm.PutFlag{Scope: dev, Flag: fileOfFWithDefaultAndRule(t, "v2 v2").Flags[0]})
	files := fileOfFWithDefaultAndRule(t, "v1 v1")
	require.Empty(t, n.applyFilesAndReportDrift(files, false), "the first apply of the flag")
	for _, user := range []string{"first", "second"} {
		files.Segments = []*evaluator.Segment{{Key: "s", Include: []string{user}}}
		require.Empty(t, n.applyFilesAndReportDrift(files, false))
	}
	n.mustApply(putSegmentCommand(t, `{"key":"s"}`))
	require.Equal(t, "overwrites segment.put", n.applyFilesAndReportDrift(files, false))
}

func TestApplyOfFiles_RepeatedWriteChangesNothing(t *testing.T) {
	n, files := nodeWithFFromFiles(t)
	require.Empty(t, n.devEnv().Adopt(dev, files))
	for name, commands := range map[string][]fsm.Command{
		"applied flag":        {fsm.PutFlag{Scope: dev, Flag: files.Flags[0]}},
		"created and deleted": {putFlagCommand(t, flagServingOn("g", "")), fsm.DeleteFlag{Scope: dev, Key: "g"}},
	} {
		require.False(t, n.mustApply(fsm.Batch{Scope: dev, Files: true, Commands: commands}).Changed, name)
	}
}

func TestMarkKept_NeedsItsStateVersion(t *testing.T) {
	for version, want := range map[int]string{stateversion.Undo - 1: "", stateversion.Undo: "default"} {
		n := nodeOfVersion(t, version)
		n.applyFilesAndReportDrift(fileOfFWithDefaultAndRule(t, "v1 v1"), false)
		run := model.Schedule{Flag: "f", Action: model.ActionValue, Variant: "v3", Start: instantAfterMinutes(10), Permanent: true}
		n.advanceScheduleAtMinute(10, "f", n.createSchedule(run))
		merged, outOfBand := n.devEnv().Merge(fileOfFWithDefaultAndRule(t, "v1 v2"), false)
		commands := n.store.State().MarkKept(fsm.Diff(dev, n.devEnv(), merged, false), merged, outOfBand)
		require.Len(t, commands, 1)
		require.Equal(t, want, commands[0].(fsm.PutFlag).Kept, "version %d", version)
	}
}

func TestMerge_ReportsEditThatRequestFromFilesWasMergedWith(t *testing.T) {
	for name, edit := range map[string]string{"the request changes the default": "v1 v3", "the request changes nothing": "v2 v3"} {
		t.Run(name, func(t *testing.T) {
			n, _ := nodeWithFFromFiles(t)
			files := fileOfFWithDefaultAndRule(t, "v2 v1")
			open := changeRequestCommand(fsm.Diff(dev, n.devEnv(), files, false)...)
			open.Files = true
			id := n.openChangeAsUser("ann", dev, open)
			edited := n.mustApply(fsm.PutFlag{Scope: dev, Flag: fileOfFWithDefaultAndRule(t, edit).Flags[0]})
			n.mustApply(changeTransition(dev, id, fsm.ChangeActionApply))
			_, overwritten := n.devEnv().Merge(files, false)
			require.Len(t, overwritten, 1)
			require.Equal(t, edited.Revision, overwritten[0].Revision, "the warning names the edit, not the request")
			require.Equal(t, "overwrites flag.put", n.applyFilesAndReportDrift(files, false))
		})
	}
}
