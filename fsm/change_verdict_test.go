package fsm_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/verdict"
)

// mergeVerdictOn returns the leader's verdict on an action on a request in dev.
func (n *node) mergeVerdictOn(id string, action fsm.ChangeAction) *verdict.Change {
	return n.store.State().MergeVerdict(n.devEnv(), n.changeRequest(dev, id), changeTransition(dev, id, action))
}

// applyProposalWithVerdict returns the proposal that applies a request in dev.
func (n *node) applyProposalWithVerdict(id string, v *verdict.Change) *fsm.Proposal {
	p := n.proposalFromAnn(changeTransition(dev, id, fsm.ChangeActionApply))
	p.Verdict = v
	return p
}

func TestDecodeChangeAction_RejectsTruncatedCommand(t *testing.T) {
	action := changeTransition(dev, "c", fsm.ChangeActionApply)
	encoded := newNode(t).encode(action)
	decoded, ok := fsm.DecodeChangeAction(encoded)
	require.True(t, ok)
	require.Equal(t, action, decoded)
	for size := range encoded {
		_, ok := fsm.DecodeChangeAction(encoded[:size])
		require.False(t, ok, "%d bytes", size)
	}
}

func TestMergeVerdict_IsNilIfTheActionNeedsNone(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.openEdit(0, fsm.SetEnabled{Key: "a"})
	require.NotNil(t, n.mergeVerdictOn(id, fsm.ChangeActionApply))
	require.Nil(t, n.mergeVerdictOn(id, fsm.ChangeActionCancel), "an action that does not lead to a write")
	require.Nil(t, n.mergeVerdictOn(n.openEdit(0, fsm.Kill{Key: "a"}), fsm.ChangeActionApply), "a request that only kills")
	n.mustApply(changeTransition(dev, id, fsm.ChangeActionCancel))
	require.Nil(t, n.mergeVerdictOn(id, fsm.ChangeActionApply), "an ended request")
}

func TestMergeVerdict_CarriesOnlyTheDefinitionsThatTheMergeChanges(t *testing.T) {
	type commands = []fsm.Command
	const germany, france = "a country DE on", "b country FR on"
	sale := func(rules ...string) fsm.Command { return putSaleWithRules(t, rules...) }
	beta := func(keys ...string) fsm.Command { return segmentBetaWithKeys("", 1, keys...) }
	for name, c := range map[string]struct {
		request   commands
		meanwhile fsm.Command
		want      map[int]string // the verbs of the merged commands, by index
	}{
		"one of two items": {commands{beta("ann"), sale(germany)}, sale(france), map[int]string{1: "flag.put"}},
		"definition and switch": {
			commands{sale(germany), fsm.SetEnabled{Key: "sale", Enabled: true}}, sale(france), map[int]string{0: "flag.put"},
		},
		"short segment":                   {commands{beta("ann")}, beta("bob"), map[int]string{0: "segment.put"}},
		"flag that contains the write":    {commands{sale(germany, france)}, sale(germany), map[int]string{}},
		"segment that contains the write": {commands{segmentBetaWithKeys("new", 1, "ann")}, beta("ann"), map[int]string{}},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustApply(devBatch(sale(), beta()))
			id := n.openEdit(0, c.request...)
			n.mustApply(c.meanwhile)
			v, verbs := n.mergeVerdictOn(id, fsm.ChangeActionApply), map[int]string{}
			require.Empty(t, v.Conflicts)
			for _, merged := range v.Merged {
				command, err := fsm.DecodeCommand(merged.Command)
				require.NoError(t, err)
				verbs[merged.Index] = command.Verb()
			}
			require.Equal(t, c.want, verbs)
		})
	}
}

func TestVerdict_IsIgnoredBeforeStateVersion7(t *testing.T) {
	n := nodeOfVersion(t, 6)
	id := n.openEdit(0, fsm.SetEnabled{Key: "a"})
	require.NoError(t, n.apply(n.applyProposalWithVerdict(id, &verdict.Change{Hash: "of another diff"})).Err)
	require.Equal(t, "off", n.evaluateForUser1("a").Variant)
}

func TestVerdict_WithInvalidMergedCommandIsRejected(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.openEdit(0, editDescriptionCommand(t, "a", "new"))
	valid, invalid := n.encode(editDescriptionCommand(t, "a", "merged")), decodeFlag(t, flagServingOn("a", ""))
	invalid.Off = "missing"
	for name, merged := range map[string]verdict.Merged{
		"truncated":            {Command: valid[:1]},
		"negative index":       {Index: -1, Command: valid},
		"index after the last": {Index: 1, Command: valid},
		"another flag":         {Command: n.encode(editDescriptionCommand(t, "b", "merged"))},
		"invalid definition":   {Command: n.encode(fsm.PutFlag{Scope: dev, Flag: invalid})},
	} {
		v := n.mergeVerdictOn(id, fsm.ChangeActionApply)
		v.Merged = []verdict.Merged{merged}
		e := n.requireProposalRejected(model.KindInvalid, n.applyProposalWithVerdict(id, v))
		require.Contains(t, e.Detail, "is invalid; replace the content of the request", name)
	}
}

func TestVerdict_ConflictNamesItsCommand(t *testing.T) {
	n := nodeOfVersion(t, fsm.StateVersion)
	id := n.openEdit(0, editDescriptionCommand(t, "a", "requested"), editDescriptionCommand(t, "b", "requested"))
	n.mustApply(editDescriptionCommand(t, "b", "direct"))
	problems := n.requireRejected(model.KindConflict, changeTransition(dev, id, fsm.ChangeActionApply)).Problems
	require.Len(t, problems, 1)
	require.Equal(t, "/commands/1", problems[0].Field)
}

// The verdict has no inputs, because the leader has compared no effect.
func TestVerdict_IsOutdatedByAChangeOfTheRequestOrItsItems(t *testing.T) {
	for name, c := range map[string]struct {
		write      func(n *node, id string) fsm.Command
		isOutdated bool
	}{
		"new content": {func(_ *node, id string) fsm.Command {
			return fsm.EditChange{Scope: dev, ID: id, Commands: []fsm.Command{fsm.SetEnabled{Key: "b"}}}
		}, true},
		"later start time": {func(n *node, id string) fsm.Command {
			return scheduleChangeInMillisCommand(n, dev, id, monday-n.now)
		}, true},
		"edit of its flag":                  {func(*node, string) fsm.Command { return editDescriptionCommand(t, "a", "direct") }, true},
		"flag with the key of its template": {func(*node, string) fsm.Command { return fsm.SetEnabled{Scope: dev, Key: "b"} }, false},
	} {
		t.Run(name, func(t *testing.T) {
			n := nodeOfVersion(t, fsm.StateVersion)
			id := n.openEdit(friday, editDescriptionCommand(t, "a", "requested"), putTemplateCommand(t, "b", false))
			p := n.proposalFrom(userActor("bob"), changeTransition(dev, id, fsm.ChangeActionApprove))
			p.Verdict = n.mergeVerdictOn(id, fsm.ChangeActionApprove)
			n.mustApply(c.write(n, id))
			if err := n.apply(p).Err; c.isOutdated {
				require.ErrorIs(t, err, verdict.ErrOutdated)
			} else {
				require.NoError(t, err)
			}
		})
	}
}
