package fsm_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

func TestCheck_ChangeRequestCommands(t *testing.T) {
	commands := []fsm.Command{fsm.SetEnabled{Key: "a"}}
	const endOfYear9999 = 253_402_300_799_999
	open := func(startAt int64) fsm.Command {
		return fsm.OpenChange{Scope: dev, Title: "t", StartAt: startAt, Commands: commands}
	}
	naming := func(bytes int) fsm.Command {
		return fsm.OpenChange{Scope: dev, Title: "t", Named: []string{strings.Repeat("a", bytes)}, Commands: commands}
	}
	showing := func(bytes int) fsm.Command {
		return fsm.OpenChange{Scope: dev, Title: "t", Shown: new(strings.Repeat("a", bytes)), Commands: commands}
	}
	for name, c := range map[string]struct {
		command fsm.Command
		field   string // of the only problem; empty for a valid command
	}{
		"valid request":               {open(0), ""},
		"no title":                    {fsm.OpenChange{Scope: dev, Commands: commands}, "/title"},
		"no commands":                 {fsm.OpenChange{Scope: dev, Title: "t"}, "/commands"},
		"negative start time":         {open(-1), "/startAt"},
		"latest start time":           {open(endOfYear9999), ""},
		"start time after 9999":       {open(endOfYear9999 + 1), "/startAt"},
		"edit without a title":        {fsm.EditChange{Scope: dev, ID: "c", Commands: commands}, ""},
		"edit without commands":       {fsm.EditChange{Scope: dev, ID: "c"}, "/commands"},
		"edit with a negative time":   {fsm.EditChange{Scope: dev, ID: "c", StartAt: new(int64(-1)), Commands: commands}, "/startAt"},
		"rejection without a comment": {fsm.TransitionChange{Scope: dev, ID: "c", Action: fsm.ChangeActionReject}, "/comment"},
		"return without a comment":    {fsm.TransitionChange{Scope: dev, ID: "c", Action: fsm.ChangeActionReturn}, "/comment"},
		"64 KiB of named values":      {naming(64<<10 - len(`""`)), ""},
		"more named values":           {naming(64 << 10), "/named"},
		"24 KiB of rows":              {showing(24 << 10), ""},
		"more rows":                   {showing(24<<10 + 1), "/shown"},
		"unknown action":              {changeTransition(dev, "c", "merge"), "/move"},
		"action of another command":   {changeTransition(dev, "c", fsm.ChangeActionEdit), "/move"},
		"schedule without a time":     {changeTransition(dev, "c", fsm.ChangeActionSchedule), "/scheduledAt"},
		"schedule with a time":        {fsm.TransitionChange{Scope: dev, ID: "c", Action: fsm.ChangeActionSchedule, At: 1}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			err := fsm.Check(c.command)
			if c.field == "" {
				require.NoError(t, err)
				return
			}
			var e *model.Error
			require.ErrorAs(t, err, &e)
			require.Len(t, e.Problems, 1)
			require.Equal(t, c.field, e.Problems[0].Field)
		})
	}
}

func TestAsChangeRequest_WrapsAWrite(t *testing.T) {
	disable := fsm.SetEnabled{Scope: dev, Key: "a"}
	commands := []fsm.Command{disable}
	batch := fsm.Batch{Scope: dev, Since: 7, Files: true, Commands: commands}
	for name, c := range map[string]struct {
		write fsm.Command
		id    string
		want  fsm.Command
	}{
		"one command":      {disable, "", fsm.OpenChange{Scope: dev, Title: "t", Commands: commands}},
		"batch":            {batch, "", fsm.OpenChange{Scope: dev, Title: "t", Since: 7, Files: true, Commands: commands}},
		"existing request": {batch, "c", fsm.EditChange{Scope: dev, ID: "c", Title: "t", Since: 7, Files: true, Commands: commands}},
	} {
		got, err := fsm.AsChangeRequest(c.write, "t", c.id)
		require.NoError(t, err, name)
		require.Equal(t, c.want, got, name)
	}
	_, err := fsm.AsChangeRequest(fsm.Freeze{Scope: dev}, "t", "")
	require.ErrorContains(t, err, "cannot be part of a change request")
}

func TestChangeWith_AddsTheCommandsOfABatch(t *testing.T) {
	for version, conflicting := range map[int]fsm.Command{
		6: editDescriptionCommand(t, "a", "later"), fsm.StateVersion: fsm.DeleteFlag{Scope: dev, Key: "a"},
	} {
		n := nodeOfVersion(t, version)
		disable, described := fsm.SetEnabled{Scope: dev, Key: "a"}, editDescriptionCommand(t, "b", "new")
		id := n.openChangeAsUser("ann", dev, changeRequestCommand(editDescriptionCommand(t, "b", "old"), disable))
		kill := fsm.Kill{Scope: dev, Key: "b"}
		got, err := n.changeRequest(dev, id).With(n.devEnv(), devBatch(described, kill))
		require.NoError(t, err)
		require.Equal(t, []fsm.Command{disable, described, kill}, got.Commands)

		n.mustApply(conflicting)
		_, err = n.changeRequest(dev, id).With(n.devEnv(), kill)
		require.ErrorContains(t, err, "conflict with a later write")
	}
}

func TestEditChange_RejectsInvalidContent(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	commands := []fsm.Command{fsm.SetEnabled{Key: "a"}}
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(commands...))
	n.requireRejected(model.KindNotFound, fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{fsm.SetEnabled{Key: "missing"}}})
	e := n.requireRejected(model.KindInvalid, fsm.EditChange{Scope: dev, ID: id, StartAt: new(n.now), Commands: commands})
	require.Contains(t, e.Detail, "the time has passed")
}

func TestTransitionChange_ExpectsTheRevisionOfTheRequest(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(fsm.SetEnabled{Key: "a"}))
	opened := n.index()
	n.mustApply(fsm.SetEnabled{Scope: dev, Key: "b"})
	cancel := func(expected uint64) *fsm.Proposal {
		p := n.proposalFromAnn(changeTransition(dev, id, fsm.ChangeActionCancel))
		p.ExpectedRevision = &expected
		return p
	}
	require.Equal(t, opened, n.requireProposalRejected(model.KindConflict, cancel(n.index())).Revision)
	require.NoError(t, n.apply(cancel(opened)).Err)
}

func TestChangeWith_EditKeepsTheWinnerThatItsRequestShips(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	id := n.openChangeAsUser("ann", dev, changeRequestCommand(colorExperimentTransition(model.ExperimentShip)))
	edit := putFlagCommand(t, flagServingRed("button")).(fsm.PutFlag)
	edit.Flag.Description = "new"
	merged, err := n.changeRequest(dev, id).With(n.devEnv(), edit)
	require.NoError(t, err)
	n.mustApply(merged)
	record, _ := n.devEnv().Flag("button")
	require.Equal(t, "new", record.Flag().Description)
	require.Equal(t, "blue", n.evaluateForUser1("button").Variant)
}

func TestChangeWith_OtherWriteFollowsTheEndOfAnExperiment(t *testing.T) {
	n := nodeWithDraftColorExperiment(t)
	n.mustApply(colorExperimentTransition(model.ExperimentStart))
	ship, disable := colorExperimentTransition(model.ExperimentShip), fsm.SetEnabled{Scope: dev, Key: "button"}
	merged, err := n.changeRequest(dev, n.openEdit(0, ship)).With(n.devEnv(), disable)
	require.NoError(t, err)
	require.Equal(t, []fsm.Command{ship, disable}, merged.Commands)
}

func TestChangeWith_NewFlagIsCreatedBeforeItsOtherCommands(t *testing.T) {
	n := newNode(t)
	enable, described := fsm.SetEnabled{Scope: dev, Key: "new", Enabled: true}, editDescriptionCommand(t, "new", "second")
	id := n.openEdit(0, editDescriptionCommand(t, "new", "first"), enable)
	merged, err := n.changeRequest(dev, id).With(n.devEnv(), described)
	require.NoError(t, err)
	require.Equal(t, []fsm.Command{described, enable}, merged.Commands)
}

func TestChangeWith_NamedValueResolvesItsConflict(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	requested := editDescriptionCommand(t, "a", "requested")
	id := n.openEdit(0, requested)
	n.mustApply(editDescriptionCommand(t, "a", "direct"))
	edit := fsm.EditChange{Scope: dev, Commands: []fsm.Command{requested}}
	_, err := n.changeRequest(dev, id).With(n.devEnv(), edit)
	require.Equal(t, model.KindConflict, errorKind(err))

	edit.Named = []string{"flag/a/description"}
	merged, err := n.changeRequest(dev, id).With(n.devEnv(), edit)
	require.NoError(t, err)
	n.mustApply(merged)
	record, _ := n.devEnv().Flag("a")
	require.Equal(t, "requested", record.Flag().Description)
}

func TestChangeWith_NewDefinitionKeepsTheUnarchiveOfItsRequest(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.openEdit(0, fsm.SetArchived{Key: "a"})
	n.mustApply(fsm.SetArchived{Scope: dev, Key: "a", Archived: true})
	merged, err := n.changeRequest(dev, id).With(n.devEnv(),
		fsm.EditChange{Scope: dev, Named: []string{"flag/a/archived"}, Commands: []fsm.Command{editDescriptionCommand(t, "a", "new")}})
	require.NoError(t, err)
	n.mustApply(merged)
	record, _ := n.devEnv().Flag("a")
	require.False(t, record.Flag().Archived)
}
