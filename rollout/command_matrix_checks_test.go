package rollout

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/notify"
)

func TestCommandMatrix_HasRowForEveryVerb(t *testing.T) {
	permissionsOnly := []string{"change.override", "environment.break-glass", "flag.update-kill", fsm.VerbManageCluster, fsm.VerbReportUse}
	rows := commandMatrix()
	for _, verb := range fsm.Verbs() {
		if !fsm.Reads(verb) && !slices.Contains(permissionsOnly, verb) {
			assert.Contains(t, slices.Sorted(maps.Keys(rows)), verb, "add a row to commandMatrix")
		}
	}
}

func TestCommandMatrix(t *testing.T) {
	for name, row := range commandMatrix() {
		column := func(column string, check func(*testing.T, *matrixFixture, fsm.Command)) {
			t.Run(name+"/"+column, func(t *testing.T) {
				f := newMatrixFixtureWithFlagF(t)
				c := row.prepare(f)
				require.Equal(t, strings.Fields(name)[0], c.Verb())
				check(t, f, c)
			})
		}
		column("events and apply", row.checkEventsAndApply)
		column("protected", func(t *testing.T, f *matrixFixture, c fsm.Command) { row.checkPolicy(t, f, c, model.RolloutsDirect) })
		column("rollouts need approval", func(t *testing.T, f *matrixFixture, c fsm.Command) {
			row.checkPolicy(t, f, c, model.RolloutsApproval)
		})
		column("emergency", row.checkEmergency)
		column("frozen", func(t *testing.T, f *matrixFixture, c fsm.Command) {
			f.mustApply(fsm.Freeze{Scope: matrixEnv, Reason: "column"})
			assert.Equal(t, row.frozen, f.send(c, ""))
		})
		column("killed", func(t *testing.T, f *matrixFixture, c fsm.Command) {
			f.mustApply(fsm.Kill{Scope: matrixEnv, Key: "f"})
			assert.Equal(t, row.killed, f.send(c, ""))
			if row.archived {
				assert.Empty(t, f.usersServed("dark"), "the kill defers the edit")
			} else if !row.unkills {
				assert.Len(t, f.usersServed("dark"), matrixUsers, "the kill holds")
			}
		})
	}
}

func (row commandRow) checkEventsAndApply(t *testing.T, f *matrixFixture, c fsm.Command) {
	seq, _ := f.state().AuditHead()
	hash := f.state().DomainHash()
	f.mustApply(c)
	var verbs, types []string
	for _, event := range f.state().Audit(seq, 100) {
		verbs = append(verbs, event.Verb)
	}
	assert.Equal(t, row.audit, strings.Join(verbs, " "), "audit events")
	if len(verbs) == 0 {
		assert.Equal(t, hash, f.state().DomainHash(), "every change of the configuration has an audit event")
	} else {
		types = f.webhooksAfter(seq, "*")
	}
	for _, name := range types {
		assert.True(t, name == "changes" || notify.KnownEvent(name), "a receiver can subscribe to %s", name)
	}
	assert.Equal(t, row.webhook, strings.Join(types, " "), "webhook messages")

	if f.env() == nil {
		return
	}
	served, declared := f.usersServed("new"), f.env().DeclaredHash()
	items := f.applyFiles()
	switch row.apply {
	case applyChangesNothing, applyKeeps:
		assert.Equal(t, declared, f.env().DeclaredHash())
		assert.Equal(t, served, f.usersServed("new"))
	case applyReverts:
		assert.NotEqual(t, declared, f.env().DeclaredHash())
	}
	var warned applyColumn
	for _, it := range items {
		if len(it.Overwritten) > 0 {
			warned = applyReverts
		} else if len(it.Kept) > 0 {
			warned = applyKeeps
		}
	}
	assert.Equal(t, row.apply, warned)
}

// checkPolicy sends the command to a protected environment. A rejected command must succeed through an approved change request.
func (row commandRow) checkPolicy(t *testing.T, f *matrixFixture, c fsm.Command, rollouts string) {
	f.mustApply(fsm.SetPolicy{Scope: matrixEnv, Policy: model.Policy{Protected: new(true), Rollouts: &rollouts}})
	before, kind := f.usersServed("new"), f.send(c, "")
	switch {
	case row.policy == neverIfProtected:
		assert.NotEmpty(t, kind)
	case row.policy == isEdit, row.policy == needsApproval && rollouts == model.RolloutsApproval:
		require.Equal(t, model.KindProtected, kind)
		request, err := fsm.AsChangeRequest(c, "title", "")
		require.NoError(t, err)
		id := f.openChange(request)
		assert.Equal(t, before, f.usersServed("new"), "opening the request serves nothing")
		apply := fsm.TransitionChange{Scope: matrixEnv, ID: id, Action: fsm.ChangeActionApply}
		require.Equal(t, model.KindState, f.send(apply, ""), "it has no approval yet")
		f.mustApply(fsm.TransitionChange{Scope: matrixEnv, ID: id, Action: fsm.ChangeActionApprove})
		seq, _ := f.state().AuditHead()
		f.mustApply(apply)
		events := f.state().Audit(seq, 100)
		assert.Len(t, events, len(strings.Fields(row.audit))+1, "those of the direct write, and change.apply")
		for _, event := range events {
			assert.Equal(t, "bob", event.Approvals, "%s names the approver", event.Verb)
		}
	default:
		assert.Empty(t, kind)
		if row.policy == alwaysDirect {
			assert.Subset(t, before, f.usersServed("new"), "a command that needs no approval exposes no further user")
		}
	}
}

// checkEmergency sends the command as an operator with a reason, which may only reduce exposure: at once, and later by a schedule. It
// does so with and without a kill, which hides the immediate effect.
func (row commandRow) checkEmergency(t *testing.T, f *matrixFixture, c fsm.Command) {
	if row.policy == appliesApprovedChange || c.Verb() == (fsm.DeleteEnvironment{}).Verb() {
		return
	}
	f.mustApply(fsm.SetPolicy{Scope: matrixEnv, Policy: model.Policy{Protected: new(true), Rollouts: new(model.RolloutsApproval)}})
	for range 2 {
		before := f.usersServed("new")
		kind := f.send(c, "emergency")
		assert.Subset(t, before, f.usersServed("new"))
		if row.policy == needsApproval || c.Verb() == "schedule.put" || c.Verb() == "schedule.resume" {
			assert.Equal(t, model.KindProtected, kind)
		}
		f.mustApply(fsm.Kill{Scope: matrixEnv, Key: "f"})
	}
}

func TestNotifier_ScheduleEventFallsBackToFlagChanged(t *testing.T) {
	f := newMatrixFixtureWithFlagF(t)
	pause := commandMatrix()["schedule.pause"].prepare(f)
	seq, _ := f.state().AuditHead()
	f.mustApply(pause)
	require.Equal(t, []string{"flag.changed"}, f.webhooksAfter(seq, "flag.*"))
	require.Equal(t, []string{"schedule.paused"}, f.webhooksAfter(seq, "schedule.*"))
}
