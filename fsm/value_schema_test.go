package fsm_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/valueschema"
)

// putConfigCWithValueAndMax returns a write of the config c with a value and a maximum.
func putConfigCWithValueAndMax(t testing.TB, value, maximum int) fsm.Command {
	return putFlagCommand(t, configCWithTypeAndValue("number", fmt.Sprint(value), fmt.Sprintf(`,"schema":{"maximum":%d}`, maximum)))
}

func scheduleConfigCValueCommand(t testing.TB, value string) fsm.PutSchedule {
	return fsm.PutSchedule{
		Scope: dev, Schedule: &model.Schedule{
			Flag: "c", Action: model.ActionValue, Value: valueTarget(t, value).Value, Start: instantAfterMinutes(600), Permanent: true,
		},
	}
}

// validateAndApply proposes as the leader does.
func (n *node) validateAndApply(p *fsm.Proposal) error {
	p.At = n.now
	return n.store.State().SubmitValidated(p, valueschema.Compiler(n.t.Context()), func(p *fsm.Proposal) error { return n.apply(p).Err })
}

// mustValidateAndApply submits commands that must succeed, and returns the revision of the last.
func (n *node) mustValidateAndApply(commands ...fsm.Command) uint64 {
	n.t.Helper()
	for _, c := range commands {
		require.NoError(n.t, n.validateAndApply(n.proposalFromAnn(c)))
	}
	return n.index()
}

// requireSchemaViolation asserts that the command is rejected with the text before it reaches the log, and that Apply rejects it without
// validation too.
func (n *node) requireSchemaViolation(c fsm.Command, text string) {
	n.t.Helper()
	before := n.index()
	var e *model.Error
	require.ErrorAs(n.t, n.validateAndApply(n.proposalFromAnn(c)), &e)
	require.Equal(n.t, model.KindInvalid, e.Kind)
	require.ErrorContains(n.t, e, text)
	require.Equal(n.t, before, n.index())
	n.requireRejected(model.KindConflict, c)
}

// submitApprovedChange opens a change request in dev and approves it.
func (n *node) submitApprovedChange(commands ...fsm.Command) string {
	n.t.Helper()
	revision := n.mustValidateAndApply(fsm.OpenChange{Scope: dev, Title: "t", Commands: commands})
	change, ok := n.devEnv().Opened(revision)
	require.True(n.t, ok)
	if change.Status != fsm.ChangeApproved {
		n.mustApplyAsUser("bob", changeTransition(dev, change.ID, fsm.ChangeActionApprove))
	}
	return change.ID
}

func addSampleValueSchemas(n *node) {
	n.mustValidateAndApply(putFlagCommand(n.t, `{"key":"retries","kind":"config","type":"number","value":3,"schema":{"maximum":5}}`))
	n.requireRejected(model.KindConflict,
		putFlagCommand(n.t, `{"key":"retries","kind":"config","type":"number","value":4,"schema":{"maximum":5}}`))
}

func TestValueSchema_CoversEveryWrite(t *testing.T) {
	tooLarge := "must be at most 50, got 60"
	for name, run := range map[string]func(t *testing.T, n *node){
		"edit": func(t *testing.T, n *node) {
			n.requireSchemaViolation(putConfigCWithValueAndMax(t, 60, 50), "/value: "+tooLarge)
		},
		"batch": func(t *testing.T, n *node) {
			n.requireSchemaViolation(devBatch(putFlagCommand(t, flagServingOn("a", "")), putConfigCWithValueAndMax(t, 60, 50)), tooLarge)
		},
		"rollout": func(t *testing.T, n *node) {
			n.requireSchemaViolation(fsm.StartRollout{Scope: dev, Plan: planForConfigCWithValue(t, "60")}, "/value: requested rollout: "+tooLarge)
		},
		"schedule": func(t *testing.T, n *node) {
			n.requireSchemaViolation(scheduleConfigCValueCommand(t, "60"), "/value: requested schedule: "+tooLarge)
		},
		"variant": func(t *testing.T, n *node) {
			n.requireSchemaViolation(putFlagCommand(t,
				`{"key":"f","type":"object","schema":{"properties":{"a/b":{"items":{"type":"string"}}}},"default":{"variant":"ok"},
				"variants":[{"key":"ok","value":{}},{"key":"none"},{"key":"bad","value":{"a/b":["x",1]}}]}`),
				`/variants/2/value/a~1b/1: variant "bad" at /a~1b/1: got number, want string`)
		},
		"invalid schema without values": func(t *testing.T, n *node) {
			n.requireSchemaViolation(putFlagCommand(t,
				`{"key":"f","type":"string","schema":{"type":"text"},"default":{"variant":"none"},"variants":[{"key":"none"}]}`),
				"/schema/type")
		},
		"staged write": func(t *testing.T, n *node) {
			batch := devBatch(putConfigCWithValueAndMax(t, 60, 50))
			for i := range 200 {
				batch.Commands = append(batch.Commands, editDescriptionCommand(t, fmt.Sprint("f", i), strings.Repeat("x", 1000)))
			}
			parts, err := fsm.Split(batch, "large")
			require.NoError(t, err)
			require.Greater(t, len(parts), 1)
			n.mustValidateAndApply(parts[:len(parts)-1]...)
			n.requireSchemaViolation(parts[len(parts)-1], tooLarge)
		},
		"tightening over the value": func(t *testing.T, n *node) {
			n.requireSchemaViolation(putConfigCWithValueAndMax(t, 30, 20), "at most 20, got 30")
		},
		"tightening over a rollout": func(t *testing.T, n *node) {
			id := model.RolloutID(planForConfigCWithValue(t, "45").Name, n.mustValidateAndApply(fsm.StartRollout{Scope: dev, Plan: planForConfigCWithValue(t, "45")}))
			n.requireSchemaViolation(putConfigCWithValueAndMax(t, 30, 40), "/schema: rollout "+id+": must be at most 40, got 45")
			n.transitionRollout(id, model.RolloutActionAbort)
			n.mustValidateAndApply(putConfigCWithValueAndMax(t, 30, 40))
			n.requireSchemaViolation(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionRetry, Reason: "again"}, "got 45")
		},
		"tightening over a schedule": func(t *testing.T, n *node) {
			id := model.ScheduleID(n.mustValidateAndApply(scheduleConfigCValueCommand(t, "45")), 1)
			n.requireSchemaViolation(putConfigCWithValueAndMax(t, 30, 40), "/schema: schedule "+id+": must be at most 40, got 45")
			n.advanceScheduleAtMinute(600, "c", id)
			requireConfigValue(t, n.devEnv().Snapshot(), "45")
			n.mustValidateAndApply(putConfigCWithValueAndMax(t, 30, 40))
		},
		"restore of a tighter schema": func(t *testing.T, n *node) {
			old := n.index()
			n.mustValidateAndApply(putConfigCWithValueAndMax(t, 30, 100), scheduleConfigCValueCommand(t, "60"))
			n.requireSchemaViolation(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "c", Revision: old}, tooLarge)
		},
		"opening a change request": func(t *testing.T, n *node) {
			n.requireSchemaViolation(fsm.OpenChange{
				Scope: dev, Title: "t", Commands: []fsm.Command{putConfigCWithValueAndMax(t, 60, 50)},
			}, tooLarge)
			n.requireSchemaViolation(fsm.EditChange{
				Scope: dev, ID: n.submitApprovedChange(putConfigCWithValueAndMax(t, 31, 50)),
				Commands: []fsm.Command{scheduleConfigCValueCommand(t, "60")},
			}, tooLarge)
		},
		"applying a change request": func(t *testing.T, n *node) {
			id := n.submitApprovedChange(putConfigCWithValueAndMax(t, 30, 40))
			n.mustValidateAndApply(scheduleConfigCValueCommand(t, "45"))
			n.requireSchemaViolation(changeTransition(dev, id, fsm.ChangeActionApply), "got 45")
			n.requireSchemaViolation(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: n.now + 1000}, "got 45")
			after, err := n.store.State().AfterChange(n.devEnv(), id)
			require.NoError(t, err)
			require.ErrorContains(t, fsm.InvalidValues(n.devEnv(), after, valueschema.Compiler(t.Context())), "got 45")
		},
		"promotion": func(t *testing.T, n *node) {
			there := scheduleConfigCValueCommand(t, "60")
			there.Scope = staging
			n.mustValidateAndApply(fsm.PutFlag{Scope: staging, Flag: decodeFlag(t, configCWithTypeAndValue("number", "1", ""))})
			id := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
			n.mustValidateAndApply(changeTransition(staging, id, fsm.ChangeActionValidate))
			n.mustApplyAsUser("bob", changeTransition(staging, id, fsm.ChangeActionApprove))
			schedule := model.ScheduleID(n.mustValidateAndApply(there), 1)
			n.requireSchemaViolation(changeTransition(staging, id, fsm.ChangeActionApply), tooLarge)

			second := n.openChangeAsUser("ann", staging, promotionCommand(dev, staging, fsm.PromotionFull))
			n.mustValidateAndApply(changeTransition(staging, second, fsm.ChangeActionValidate))
			require.Equal(t, fsm.ChangeInvalid, n.changeRequest(staging, second).Status)
			require.Contains(t, fmt.Sprint(n.changeRequest(staging, second).Promotion.Validation.Findings), tooLarge)

			n.mustValidateAndApply(fsm.DropSchedule{Scope: staging, Flag: "c", ID: schedule}, changeTransition(staging, id, fsm.ChangeActionApply))
			n.requireSchemaViolation(there, tooLarge)
		},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustValidateAndApply(putConfigCWithValueAndMax(t, 30, 50))
			run(t, n)
			replayed := fsm.NewStore()
			replayed.Apply(n.log)
			require.Equal(t, n.store.State().FullHash(), replayed.State().FullHash(), "a replay needs no validator")
		})
	}
}

func TestValueSchema_DueChangeAppliesOrFailsWithCause(t *testing.T) {
	for value, status := range map[string]fsm.ChangeStatus{"35": fsm.ChangeApplied, "45": fsm.ChangeFailed} {
		n := newNode(t)
		n.mustValidateAndApply(putConfigCWithValueAndMax(t, 30, 50))
		id := n.submitApprovedChange(putConfigCWithValueAndMax(t, 30, 40))
		n.mustValidateAndApply(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionSchedule, At: n.now + 1000},
			scheduleConfigCValueCommand(t, value))
		n.now += 2000
		require.Error(t, n.runDueChange(dev, id).Err, "without a verdict")
		require.Equal(t, fsm.ChangeScheduled, n.changeRequest(dev, id).Status)
		require.NoError(t, n.validateAndApply(&fsm.Proposal{
			RequestID: "promotion/" + id + "/execute", Actor: model.Actor{Kind: model.ActorSystem, ID: "pilot"},
			ControllerTerm: n.term, Command: n.encode(fsm.TransitionChange{Scope: dev, ID: id, Action: fsm.ChangeActionDue}),
		}))
		require.Equal(t, status, n.changeRequest(dev, id).Status)
		require.Equal(t, status == fsm.ChangeFailed, strings.Contains(n.changeRequest(dev, id).Cause, "at most 40, got 45"))
	}
}

func TestSubmitValidated_ValidatesAgainAfterConcurrentWrite(t *testing.T) {
	for name, c := range map[string]struct {
		before, concurrent, write fsm.Command
		invalid                   bool
	}{
		"schema tightened": {putConfigCWithValueAndMax(t, 30, 50), putConfigCWithValueAndMax(t, 30, 40), scheduleConfigCValueCommand(t, "45"), true},
		"schema added": {putFlagCommand(t, configCWithTypeAndValue("number", "30", "")),
			putConfigCWithValueAndMax(t, 30, 40), scheduleConfigCValueCommand(t, "45"), true},
		"schedule added":         {putConfigCWithValueAndMax(t, 30, 50), scheduleConfigCValueCommand(t, "45"), putConfigCWithValueAndMax(t, 30, 40), true},
		"schema changed, passes": {putConfigCWithValueAndMax(t, 30, 50), putConfigCWithValueAndMax(t, 30, 46), scheduleConfigCValueCommand(t, "45"), false},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t)
			n.mustValidateAndApply(c.before)
			outdated, p := n.store.State(), n.proposalFromAnn(c.write)
			n.mustValidateAndApply(c.concurrent)
			hash := n.store.State().DomainHash()
			err := outdated.SubmitValidated(p, valueschema.Compiler(t.Context()), func(p *fsm.Proposal) error { return n.apply(p).Err })
			require.Equal(t, c.invalid, hash == n.store.State().DomainHash())
			if c.invalid {
				require.ErrorContains(t, err, "at most 40, got 45")
			} else {
				require.NoError(t, err)
			}
		})
	}
}

// A later release of the library may reject what was stored. That must not block a retry or any action that reduces exposure.
func TestValueSchema_NeverBlocksSafetyActions(t *testing.T) {
	n := nodeWithGuardTemplateAndFlagsAB(t)
	unblocked := func(p *fsm.Proposal) {
		t.Helper()
		require.NoError(t,
			n.store.State().SubmitValidated(p, func(evaluator.Value) (func(evaluator.Value) evaluator.Problems, evaluator.Problems) {
				return nil, evaluator.Problems{{Message: "unsupported"}}
			}, func(p *fsm.Proposal) error { return n.apply(p).Err }))
	}
	flag := flagServingOn("f", `,"schema":{"type":"boolean"}`)
	first := n.proposalFromAnn(putConfigCWithValueAndMax(t, 20, 50))
	require.NoError(t, n.validateAndApply(first))
	n.mustValidateAndApply(putConfigCWithValueAndMax(t, 30, 50), putFlagCommand(t, flag))
	unblocked(first)
	unblocked(n.proposalFromAnn(fsm.Kill{Scope: dev, Key: "f"}))
	unblocked(n.proposalFromAnn(putFlagCommand(t, strings.Replace(flag, `"enabled":true,`, "", 1))))
	unblocked(n.proposalFromAnn(fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true}))
	unblocked(n.proposalFromAnn(fsm.SetEnabled{Scope: dev, Key: "f"}))
	for _, end := range []func(id string) *fsm.Proposal{
		func(id string) *fsm.Proposal { return n.controllerProposal(id, model.RolloutActionRollback, "") },
		func(id string) *fsm.Proposal {
			return n.proposalFromAnn(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionAbort})
		},
		func(string) *fsm.Proposal { return n.proposalFromAnn(fsm.Kill{Scope: dev, Key: "c"}) },
	} {
		id := model.RolloutID(planForConfigCWithValue(t, "45").Name,
			n.mustValidateAndApply(fsm.StartRollout{Scope: dev, Plan: planForConfigCWithValue(t, "45")}))
		unblocked(n.controllerProposal(id, model.RolloutActionAdvance, ""))
		unblocked(n.proposalFromAnn(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionPause}))
		unblocked(n.proposalFromAnn(fsm.TransitionRollout{Scope: dev, ID: id, Action: model.RolloutActionResume}))
		unblocked(end(id))
		requireConfigValue(t, n.devEnv().Snapshot(), "30")
	}
	require.NoError(t, n.validateAndApply(n.guardedProposal(putConfigCWithValueAndMax(t, 60, 100), model.GuardOptions{For: guardMinute})))
	require.Equal(t, model.GuardReverted, n.failGuard(model.GuardID(n.index())).Status)
	requireConfigValue(t, n.devEnv().Snapshot(), "30")
}

func TestValueSchema_IsStoredButNotServed(t *testing.T) {
	n := newNode(t)
	n.mustValidateAndApply(putConfigCWithValueAndMax(t, 30, 50))
	require.NoError(t, n.store.Load(bytes.NewReader(n.saveSnapshot())))
	stored, _ := n.devEnv().Flag("c")
	require.Contains(t, string(stored.Record), `"schema":{"maximum":50}`)
	served, _, _ := n.devEnv().Snapshot().Flag("c")
	require.JSONEq(t, configCWithTypeAndValue("number", "30", ""), string(served.Record()))
	require.Equal(t, evaluator.FirstSchemaVersion, served.SchemaVersion())
}

func TestSubmitValidated_GivesUpIfSchemaKeepsChanging(t *testing.T) {
	n := newNode(t)
	n.mustValidateAndApply(putConfigCWithValueAndMax(t, 30, 50))
	attempts := 0
	err := n.store.State().SubmitValidated(n.proposalFromAnn(scheduleConfigCValueCommand(t, "45")),
		valueschema.Compiler(t.Context()), func(p *fsm.Proposal) error {
			attempts++
			require.Less(t, attempts, 20)
			n.mustValidateAndApply(putConfigCWithValueAndMax(t, 30, 50+attempts))
			return n.apply(p).Err
		})
	require.Error(t, err)
	require.Equal(t, 5, attempts)
}

func TestValueSchema_FieldNamedSchemaInAValueIsNoSchema(t *testing.T) {
	n := newNode(t)
	require.True(t, n.mustApply(putFlagCommand(t, configCWithTypeAndValue("object", `{"schema":{"type":"string"}}`, ""))).Changed)
}

func TestSubmitValidated_LeavesMalformedCommandsToSubmit(t *testing.T) {
	n := newNode(t)
	submitted := errors.New("submitted")
	for name, command := range map[string][]byte{
		"empty":               nil,
		"truncated":           n.encode(fsm.Kill{Scope: dev, Key: "a"})[:5],
		"unknown environment": n.encode(changeTransition(branchEnv, "unknown", fsm.ChangeActionApply)),
		"unknown request":     n.encode(changeTransition(dev, "unknown", fsm.ChangeActionApply)),
	} {
		err := n.store.State().SubmitValidated(&fsm.Proposal{Command: command}, nil, func(*fsm.Proposal) error { return submitted })
		require.ErrorIs(t, err, submitted, name)
	}
}

func TestSubmitValidated_TimeoutDoesNotInvalidateAPromotion(t *testing.T) {
	n := newNode(t)
	n.mustValidateAndApply(putConfigCWithValueAndMax(t, 30, 50))
	id := n.openFullPromotionIntoStaging()
	slow := func(evaluator.Value) (func(evaluator.Value) evaluator.Problems, evaluator.Problems) {
		return nil, evaluator.Problems{{Code: "schema.timeout", Message: "it took too long"}}
	}
	p := n.proposalFromAnn(changeTransition(staging, id, fsm.ChangeActionValidate))
	require.ErrorContains(t, n.store.State().SubmitValidated(p, slow, func(p *fsm.Proposal) error { return n.apply(p).Err }),
		"took too long")
	require.Equal(t, fsm.ChangeDraft, n.changeRequest(staging, id).Status)
}

func TestSubmitValidated_DescribesAtMost20Flags(t *testing.T) {
	n, batch := newNode(t), devBatch()
	for i := range 21 {
		batch.Commands = append(batch.Commands,
			putFlagCommand(t, flagServingOn(fmt.Sprintf("f%02d-invalid", i), `,"schema":{"const":true}`)),
			putFlagCommand(t, flagServingOn(fmt.Sprintf("f%02d-valid", i), `,"schema":{"type":"boolean"}`)))
	}
	var e *model.Error
	require.ErrorAs(t, n.validateAndApply(n.proposalFromAnn(batch)), &e)
	var further interface{ Unwrap() []error }
	require.ErrorAs(t, e.Err, &further)
	require.Len(t, further.Unwrap(), 19)
	for i, err := range further.Unwrap() {
		require.ErrorContains(t, err, fmt.Sprintf("f%02d-invalid", i+1))
	}
}
