package rollout

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/leader/guardrule"
)

// The command matrix crosses every state machine command with the features that all commands must respect. It lives in this package
// because webhook events are derived from the audit log here. This file holds the rows; command_matrix_checks_test.go runs them.

// commandRow states how one verb behaves. The zero value of a column is: accepted, no effect on a later apply, no event.
type commandRow struct {
	// prepare sets up the fixture and returns the command. The column's condition is established afterwards.
	prepare func(f *matrixFixture) fsm.Command

	policy  policyColumn
	frozen  model.Kind  // error while the environment is frozen
	killed  model.Kind  // error while the flag is killed
	apply   applyColumn // what an apply of the unchanged files does afterwards
	audit   string      // verbs of the audit events
	webhook string      // types of the webhook messages to a receiver that subscribes to everything

	unkills  bool // it ends the effect of a kill
	archived bool // the flag is archived beforehand, so a kill serves no variant
}

type policyColumn int

const (
	alwaysDirect          policyColumn = iota // no policy rejects it, so it must not let an operator increase exposure
	appliesApprovedChange                     // it applies an approved change or a decision of the controller
	isEdit                                    // a protected environment requires a change request
	needsApproval                             // the policy rollouts=approval requires a change request
	neverIfProtected                          // a protected environment rejects it, and it cannot be part of a change request
)

type applyColumn string

const (
	applyChangesNothing applyColumn = ""
	applyKeeps          applyColumn = "keeps the result, with a warning"
	applyReverts        applyColumn = "reverts the result, with a warning"
)

func commandMatrix() map[string]commandRow {
	const frozen, illegal, invalid, conflict = model.KindFrozen, model.KindIllegal, model.KindInvalid, model.KindConflict
	env, tenant := matrixEnv, matrixEnv.Tenant
	// after returns a prepare function that runs all commands but the last, and returns the last.
	after := func(commands ...fsm.Command) func(*matrixFixture) fsm.Command {
		return func(f *matrixFixture) fsm.Command {
			f.mustApply(commands[:len(commands)-1]...)
			return commands[len(commands)-1]
		}
	}
	// rollout starts a rollout with the steps, makes all moves but the last, and returns the last.
	rollout := func(steps string, actions ...model.RolloutAction) func(*matrixFixture) fsm.Command {
		return func(f *matrixFixture) fsm.Command {
			id := f.startRollout(steps)
			var c fsm.TransitionRollout
			for i, transition := range actions {
				if i > 0 {
					f.mustApply(c)
				}
				c = fsm.TransitionRollout{Scope: env, ID: id, Action: transition, Reason: "reason"}
				if transition == model.RolloutActionHold {
					c.Pause = model.ReasonNoData
				}
			}
			return c
		}
	}
	draft := fsm.PutExperiment{Scope: env, Plan: &model.ExperimentPlan{Key: "x", Flag: "f", Metric: "sales",
		Arms: []model.ExperimentArm{{Variant: "old", Weight: 50_000}, {Variant: "new", Weight: 50_000}}}}
	experiment := func(actions ...model.ExperimentAction) func(*matrixFixture) fsm.Command {
		commands := []fsm.Command{draft}
		for _, transition := range actions {
			c := fsm.TransitionExperiment{Scope: env, Key: "x", Action: transition}
			if transition == model.ExperimentShip {
				c.Variant = "new"
			}
			commands = append(commands, c)
		}
		return after(commands...)
	}
	template := fsm.PutTemplate{Scope: env, Template: &model.PlanTemplate{Key: "standard",
		Plan: &model.Plan{Generate: &model.Generator{Fibonacci: true}, Analysis: model.Analysis{None: true}}}}
	serveNew := fsm.PutFlag{Scope: env, Flag: matrixFlag("new")}
	openChange := fsm.OpenChange{Scope: env, Title: "t", Commands: []fsm.Command{serveNew}}
	promotion := fsm.OpenPromotion{Scope: env, Source: matrixSource.Environment, Type: fsm.PromotionSelective, FlagIDs: []string{"f"}}
	// change opens a change request or a promotion, makes all moves but the last, and returns the last.
	change := func(open fsm.Command, actions ...fsm.ChangeAction) func(*matrixFixture) fsm.Command {
		return func(f *matrixFixture) fsm.Command {
			id := f.openChange(open)
			var c fsm.TransitionChange
			for i, transition := range actions {
				if i > 0 {
					f.mustApply(c)
				}
				c = fsm.TransitionChange{Scope: env, ID: id, Action: transition, Comment: "reason", At: f.now + 1000}
			}
			if c.Action == fsm.ChangeActionDue {
				f.now += 1000
			}
			return c
		}
	}
	at := time.UnixMilli(matrixStart + 60_000).UTC().Format(model.InstantLayout)
	putSchedule := fsm.PutSchedule{
		Scope: env, Schedule: &model.Schedule{Flag: "f", Action: model.ActionValue, Variant: "new", Start: at, Permanent: true},
	}
	schedule := func(then func(f *matrixFixture, id string) fsm.Command) func(*matrixFixture) fsm.Command {
		return func(f *matrixFixture) fsm.Command {
			f.mustApply(putSchedule)
			return then(f, model.ScheduleID(f.state().Index(), 1))
		}
	}
	route := fsm.PutRoute{Scope: env, Plan: &model.RoutePlan{Key: "shop", Flag: "f", User: "X-User",
		Targets: []model.RouteTarget{{Variant: "old", Target: "v1"}, {Variant: "new", Target: "v2"}}}}
	segment := fsm.PutSegment{Scope: env, Segment: &evaluator.Segment{Key: "s", Include: []string{"user-2"}}}
	stage := fsm.Stage{Scope: env, Change: "large", Commands: []fsm.Command{serveNew}}
	freeze := func(of model.FreezeOf, flag string) (fsm.Freeze, fsm.Unfreeze) {
		return fsm.Freeze{Scope: env, Of: of, Flag: flag, Reason: "reason"}, fsm.Unfreeze{Scope: env, Of: of, Flag: flag}
	}
	freezeEnv, unfreezeEnv := freeze(model.OfEnvironment, "")
	freezeFlag, unfreezeFlag := freeze(model.OfFlag, "f")
	freezeTenant, unfreezeTenant := freeze(model.OfTenant, "")
	freezeCluster, unfreezeCluster := freeze(model.OfCluster, "")
	budget := fsm.PutBudget{
		Scope: env, Budget: &model.Budget{Objective: 0.999, Address: "http://p:9090", Bad: "bad[{{window}}]", Total: "all[{{window}}]"},
	}
	digest := func(n int) string { return fmt.Sprintf("%064x", n) }
	grant := model.Grant{Tenant: tenant, Kind: model.TokenAdmin, Role: model.RoleEditor, Owner: "ann"}
	token := fsm.CreateToken{ID: "token0000000", Digest: digest(1), Grant: grant}
	target := fsm.PutNotificationTarget{Tenant: tenant, Key: "chat", Create: true, URL: &fsm.Encrypted{KeyID: "k", Data: "ciphertext"},
		Settings: &fsm.NotificationSettings{Format: "slack", Events: []string{"flag.killed"}}}
	bindings := fsm.SetWorkloads{Bindings: []fsm.WorkloadBinding{
		{ID: token.ID, Tenant: tenant, Name: "deploy", Issuer: "https://ci.example.com", Role: model.RoleEditor},
	}}
	session := fsm.OpenSession{Tenant: tenant, Token: token.ID, ID: "session00000", Digest: digest(2), For: 3_600_000}
	withToken := func(commands ...fsm.Command) func(*matrixFixture) fsm.Command {
		return func(f *matrixFixture) fsm.Command {
			f.mustApply(token)
			made, _ := f.state().Token(token.ID)
			f.holder = made.Actor("", "")
			return after(commands...)(f)
		}
	}
	trigger := func(action model.TriggerAction) func(*matrixFixture) fsm.Command {
		return func(f *matrixFixture) fsm.Command {
			f.startRollout(stepsWithManualHold)
			f.mustApply(fsm.CreateToken{
				ID: token.ID, Digest: token.Digest, Grant: model.Grant{Tenant: tenant, Kind: model.TokenTrigger, Owner: "alerts",
					Environments: []string{env.Environment}, Action: action, Flags: []string{"f"}},
			})
			made, _ := f.state().Token(token.ID)
			f.holder = made.Actor("", "")
			return fsm.FireTrigger{Scope: env, Alerts: []model.Alert{{Name: "Errors"}}}
		}
	}
	kill, disable, archive :=
		fsm.Kill{Scope: env, Key: "f"}, fsm.SetEnabled{Scope: env, Key: "f"}, fsm.SetArchived{Scope: env, Key: "f", Archived: true}
	// guard makes a write that the policy guards, lets its metric fail, and returns the end of the guard.
	guard := func(cancel bool) func(*matrixFixture) fsm.Command {
		return func(f *matrixFixture) fsm.Command {
			plan := f.planWithSteps(stepsWithManualHold)
			plan.Name, plan.Flag, plan.Target = "", "", model.PlanTarget{}
			metric := &plan.Analysis.Background.Metrics[0]
			metric.Scope, metric.Prometheus.Query = model.ScopeGlobal, "q"
			f.mustApply(fsm.PutTemplate{Scope: env, Template: &model.PlanTemplate{Key: "t", Default: true, Plan: plan}},
				fsm.SetPolicy{Scope: env, Policy: model.Policy{Guard: new(model.Duration(60_000))}}, serveNew)
			id := model.GuardID(f.state().Index())
			f.mustApply(fsm.Measured{
				Guards: []fsm.RolloutMeasured{
					{Scope: env, ID: id, Metrics: []model.MetricMeasured{{Measurement: model.Measurement{Verdict: model.VerdictFailed}}}},
				},
			})
			end := fsm.EndGuard{Scope: env, ID: id, Cancel: cancel}
			if e, g, ok := f.state().Guard(env.Tenant, id); ok && !cancel {
				end.Verdict = guardrule.Judge(e, g, f.state().Now()).Verdict
			}
			return end
		}
	}
	// resolve cancels such a guard, and returns the command that measures it again or accepts it.
	resolve := func(accept bool) func(*matrixFixture) fsm.Command {
		return func(f *matrixFixture) fsm.Command {
			cancel := guard(true)(f).(fsm.EndGuard)
			f.mustApply(cancel)
			return fsm.ResolveGuard{Scope: env, ID: cancel.ID, Accept: accept}
		}
	}
	const approve, apply, validate = fsm.ChangeActionApprove, fsm.ChangeActionApply, fsm.ChangeActionValidate

	return map[string]commandRow{
		"flag.put": {prepare: after(serveNew), policy: isEdit, apply: applyReverts, audit: "flag.put", webhook: "flag.changed"},
		"environment.revert": {
			prepare: after(fsm.Revert{Scope: env, Base: math.MaxUint32, To: 1}), policy: isEdit,
			audit: "environment.revert", webhook: "environment.reverted",
		},
		"flag.delete": {
			prepare: after(fsm.DeleteFlag{Scope: env, Key: "f"}), policy: isEdit, unkills: true,
			apply: applyReverts, audit: "flag.delete", webhook: "flag.deleted",
		},
		"flag.disable": {
			prepare: after(disable), policy: isEdit, apply: applyReverts, audit: "flag.disable", webhook: "flag.disabled",
		},
		"flag.enable": {
			prepare: after(disable, fsm.SetEnabled{Scope: env, Key: "f", Enabled: true}),
			policy:  isEdit, audit: "flag.enable", webhook: "flag.enabled",
		},
		"flag.archive": {
			prepare: after(archive), policy: isEdit, apply: applyReverts, audit: "flag.archive", webhook: "flag.archived",
		},
		"flag.unarchive": {prepare: after(archive, fsm.SetArchived{Scope: env, Key: "f"}), policy: isEdit, archived: true,
			audit: "flag.unarchive", webhook: "flag.unarchived"},
		"flag.kill": {prepare: after(kill), audit: "flag.kill", webhook: "flag.killed"},
		"flag.unkill": {
			prepare: after(kill, fsm.Unkill{Scope: env, Key: "f"}), policy: isEdit, unkills: true,
			audit: "flag.unkill", webhook: "flag.unkilled",
		},
		"flag.restore": {prepare: func(f *matrixFixture) fsm.Command {
			f.mustApply(serveNew)
			restore := fsm.Restore{Scope: env, Object: model.ObjectFlag, Key: "f", Revision: f.state().Index()}
			f.applyFiles()
			return restore
		}, policy: isEdit, apply: applyReverts, audit: "flag.restore", webhook: "flag.restored"},

		"segment.put": {prepare: after(segment), policy: isEdit, apply: applyReverts, audit: "segment.put", webhook: "segment.changed"},
		"segment.delete": {
			prepare: after(fsm.DeleteSegment{Scope: env, Key: "s"}), policy: isEdit, apply: applyReverts,
			audit: "segment.delete", webhook: "segment.deleted",
		},
		"segment.members": {
			prepare: after(fsm.EditMembers{Scope: env, Key: "s", Add: []string{"user-2"}}), policy: isEdit, apply: applyReverts,
			audit: "segment.members", webhook: "segment.changed",
		},
		"segment.restore": {prepare: func(f *matrixFixture) fsm.Command {
			f.mustApply(segment)
			restore := fsm.Restore{Scope: env, Object: model.ObjectSegment, Key: "s", Revision: f.state().Index()}
			f.applyFiles()
			return restore
		}, policy: isEdit, apply: applyReverts, audit: "segment.restore", webhook: "segment.restored"},

		// apply, import and the operator send a batch, or stages and a commit if it is large.
		"batch.apply": {prepare: after(fsm.Batch{Scope: env, Commands: []fsm.Command{serveNew}}), policy: isEdit, apply: applyReverts,
			audit: "flag.put", webhook: "flag.changed"},
		"change.stage": {prepare: after(stage), policy: neverIfProtected},
		"change.commit": {prepare: func(f *matrixFixture) fsm.Command {
			f.mustApply(stage)
			hash := sha256.Sum256(append(make([]byte, sha256.Size), f.encode(stage)...))
			return fsm.Commit{Scope: env, Change: stage.Change, Parts: 1, Hash: hex.EncodeToString(hash[:])}
		}, policy: neverIfProtected, apply: applyReverts, audit: "flag.put", webhook: "flag.changed"},

		"rollout.start": {prepare: func(f *matrixFixture) fsm.Command {
			return fsm.StartRollout{Scope: env, Plan: f.planWithSteps(stepsWithManualHold)}
		},
			policy: needsApproval, frozen: frozen, killed: invalid, audit: "rollout.start", webhook: "rollout.started"},
		"rollout.pause": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionPause), killed: illegal,
			audit: "rollout.pause", webhook: "rollout.paused",
		},
		"rollout.resume": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionPause, model.RolloutActionResume), policy: needsApproval,
			killed: illegal, audit: "rollout.resume", webhook: "rollout.resumed",
		},
		"rollout.retry": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionAbort, model.RolloutActionRetry),
			policy:  needsApproval, frozen: frozen, killed: invalid,
			audit: "rollout.retry", webhook: "rollout.started",
		},
		"rollout.promote": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionAdvance, model.RolloutActionPromote),
			policy:  needsApproval, frozen: frozen, killed: illegal,
			audit: "rollout.promote", webhook: "rollout.step",
		},
		"rollout.skip": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionSkip), policy: needsApproval, frozen: frozen, killed: illegal,
			audit: "rollout.skip.override", webhook: "rollout.overridden",
		},
		"rollout.promote-full": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionPromoteFull), policy: needsApproval,
			frozen: frozen, killed: invalid, apply: applyKeeps,
			audit: "rollout.promote-full.override rollout.land", webhook: "rollout.overridden rollout.completed flag.changed",
		},
		"rollout.approve": {
			prepare: rollout(`[{"approval":{}},{"setWeight":50},{"hold":"1h"}]`, model.RolloutActionApprove),
			policy:  appliesApprovedChange, frozen: frozen, killed: illegal,
			audit: "rollout.approve", webhook: "rollout.step",
		},
		"rollout.abort": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionAbort), audit: "rollout.abort", webhook: "rollout.aborted",
		},
		"rollout.dismiss": {prepare: func(f *matrixFixture) fsm.Command {
			plan := f.planWithSteps(stepsWithManualHold)
			plan.Steps, plan.Strategy = nil, model.StrategyBlueGreen
			plan.BlueGreen = &model.BlueGreen{Preview: model.Preview{Segments: []string{"s"}}, PreviewOnAbort: model.PreviewKeep}
			f.mustApply(fsm.StartRollout{Scope: env, Plan: plan})
			id := model.RolloutID(plan.Name, f.state().Index())
			return after(fsm.TransitionRollout{Scope: env, ID: id, Action: model.RolloutActionAbort},
				fsm.TransitionRollout{Scope: env, ID: id, Action: model.RolloutActionDismiss})(f)
		}, audit: "rollout.dismiss", webhook: "rollout.dismissed"},
		"rollout.kill-all": {prepare: func(f *matrixFixture) fsm.Command {
			f.startRollout(stepsWithManualHold)
			return fsm.KillRollouts{Scope: env}
		},
			audit: "rollout.abort", webhook: "rollout.aborted"},
		"rollout.advance": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionAdvance),
			policy:  appliesApprovedChange, frozen: frozen, killed: illegal,
			audit: "rollout.advance", webhook: "rollout.paused",
		},
		"rollout.land": {prepare: func(f *matrixFixture) fsm.Command {
			id := f.startRollout(`[{"setWeight":10},{"hold":"1m"}]`)
			f.mustApply(fsm.TransitionRollout{Scope: env, ID: id, Action: model.RolloutActionAdvance})
			f.now += 60_000
			f.mustApply(f.successfulMeasurement(id))
			return fsm.TransitionRollout{Scope: env, ID: id, Action: model.RolloutActionComplete}
		}, policy: appliesApprovedChange, frozen: frozen, killed: illegal,
			apply: applyKeeps, audit: "rollout.land rollout.land", webhook: "rollout.step rollout.completed flag.changed"},
		"rollout.rollback": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionRollback), audit: "rollout.rollback", webhook: "rollout.rolled_back",
		},
		"rollout.wait": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionHold), killed: illegal,
			audit: "rollout.wait", webhook: "rollout.no-data",
		},
		"rollout.continue": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionHold, model.RolloutActionContinue),
			killed:  illegal, audit: "rollout.continue", webhook: "rollout.resumed",
		},
		"rollout.stall": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionStall), killed: illegal,
			audit: "rollout.stall", webhook: "rollout.stalled",
		},
		"rollout.warn": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionWarn), killed: illegal,
			audit: "rollout.warn", webhook: "rollout.warning",
		},
		"rollout.alarm": {
			prepare: rollout(stepsWithManualHold, model.RolloutActionAlarm), killed: illegal,
			audit: "rollout.alarm", webhook: "rollout.alarm",
		},
		"rollout.gates": {prepare: func(f *matrixFixture) fsm.Command {
			id := f.startRollout(`[{"gates":[{"name":"hours","window":{"days":["mon"]}}]},{"setWeight":50},{"hold":"1h"}]`)
			return fsm.EvaluateGates{Scope: env, ID: id, Observed: []model.GateObservation{{Name: "hours", Why: "opens on Monday"}}}
		}, audit: "rollout.gates", webhook: "rollout.paused"},
		"rollout.measured": {prepare: func(f *matrixFixture) fsm.Command {
			return f.successfulMeasurement(f.startRollout(stepsWithManualHold))
		}},

		"guard.end": {
			prepare: guard(false), policy: appliesApprovedChange, audit: "guard.revert-unverified guard.revert guard.revert",
			webhook: "guard.revert-unverified guard.reverted flag.changed",
		},
		"guard.cancel": {prepare: guard(true), apply: applyReverts, audit: "guard.cancel", webhook: "guard.cancelled"},
		"guard.measure": {
			prepare: resolve(false), killed: model.KindState, apply: applyReverts, audit: "guard.measure", webhook: "guard.restarted",
		},
		"guard.accept": {prepare: resolve(true), apply: applyReverts, audit: "guard.accept", webhook: "guard.accepted"},

		"metric.put": {prepare: after(matrixMetric("other")), audit: "metric.put", webhook: "metric.created"},
		"metric.delete": {
			prepare: after(fsm.DeleteMetric{Scope: env, Key: "sales"}), audit: "metric.delete", webhook: "metric.deleted",
		},
		"experiment.put": {prepare: experiment(), audit: "experiment.put", webhook: "experiment.created"},
		"experiment.delete": {
			prepare: after(draft, fsm.DeleteExperiment{Scope: env, Key: "x"}), audit: "experiment.delete", webhook: "experiment.deleted",
		},
		"experiment.start": {prepare: experiment(model.ExperimentStart), policy: needsApproval, frozen: frozen, killed: conflict,
			audit: "experiment.start", webhook: "experiment.started"},
		"experiment.pause": {
			prepare: experiment(model.ExperimentStart, model.ExperimentPause), killed: model.KindState,
			audit: "experiment.pause", webhook: "experiment.paused",
		},
		"experiment.resume": {
			prepare: experiment(model.ExperimentStart, model.ExperimentPause, model.ExperimentResume),
			policy:  needsApproval, frozen: frozen, killed: conflict,
			audit: "experiment.resume", webhook: "experiment.resumed",
		},
		"experiment.ship": {
			prepare: experiment(model.ExperimentStart, model.ExperimentShip), policy: isEdit, frozen: frozen, apply: applyKeeps,
			audit: "experiment.ship experiment.ship", webhook: "changes",
		},
		"experiment.keep": {
			prepare: experiment(model.ExperimentStart, model.ExperimentKeep), policy: isEdit,
			audit: "experiment.keep", webhook: "experiment.kept",
		},
		"experiment.archive": {prepare: experiment(model.ExperimentStart, model.ExperimentShip, model.ExperimentArchive), apply: applyKeeps,
			audit: "experiment.archive", webhook: "experiment.archived"},
		"experiment.outcomes": {prepare: func(f *matrixFixture) fsm.Command {
			f.mustApply(experiment(model.ExperimentStart)(f))
			return fsm.RecordOutcomes{
				Scope: env, Experiment: "x", Round: 1,
				Blocks: []model.OutcomeBlock{{Metric: "sales", Seq: 1, Until: f.now, Arms: make([]model.OutcomeCount, 2)}},
			}
		}},

		"schedule.put": {prepare: after(putSchedule), policy: isEdit, audit: "schedule.put", webhook: "schedule.changed"},
		"schedule.drop": {
			prepare: schedule(func(_ *matrixFixture, id string) fsm.Command { return fsm.DropSchedule{Scope: env, Flag: "f", ID: id} }),
			policy:  isEdit, audit: "schedule.drop", webhook: "schedule.dropped",
		},
		"schedule.pause": {prepare: schedule(func(_ *matrixFixture, id string) fsm.Command {
			return fsm.SwitchSchedule{Scope: env, Flag: "f", ID: id}
		}),
			policy: isEdit, audit: "schedule.pause", webhook: "schedule.paused"},
		"schedule.resume": {prepare: schedule(func(f *matrixFixture, id string) fsm.Command {
			return after(fsm.SwitchSchedule{Scope: env, Flag: "f", ID: id},
				fsm.SwitchSchedule{Scope: env, Flag: "f", ID: id, Running: true})(f)
		}), policy: isEdit, audit: "schedule.resume", webhook: "schedule.resumed"},
		"schedule.move": {prepare: schedule(func(f *matrixFixture, id string) fsm.Command {
			f.now += 60_000
			return fsm.AdvanceSchedule{Scope: env, Flag: "f", ID: id}
		}), policy: appliesApprovedChange, frozen: frozen, apply: applyKeeps, audit: "schedule.move schedule.move", webhook: "changes"},

		"flag.expire": {prepare: func(f *matrixFixture) fsm.Command {
			flag := matrixFlag("old")
			isAcme := evaluator.Clause{
				Attribute: "targetingKey",
				Operator:  evaluator.OpIn,
				Values:    []evaluator.Value{evaluator.String("acme")},
			}
			flag.Rules = append(flag.Rules,
				evaluator.Rule{ID: "targets-new", If: []evaluator.Clause{isAcme}, Then: evaluator.Serve{Variant: "new"}})
			flag.Until = map[string]string{"acme": at}
			f.mustApply(fsm.PutFlag{Scope: env, Flag: flag})
			f.now += 60_000
			return fsm.ExpireKeys{Scope: env, Node: "flag/f"}
		}, policy: appliesApprovedChange, audit: "flag.expire", webhook: "flag.changed"},
		"segment.expire": {prepare: func(f *matrixFixture) fsm.Command {
			f.mustApply(fsm.EditMembers{Scope: env, Key: "s", Add: []string{"acme"}, Until: at})
			f.now += 60_000
			return fsm.ExpireKeys{Scope: env, Node: "segment/s"}
		}, policy: appliesApprovedChange, audit: "segment.expire", webhook: "segment.changed"},

		"template.put": {prepare: after(template), policy: isEdit, audit: "template.put", webhook: "template.created"},
		"template.delete": {
			prepare: after(template, fsm.DeleteTemplate{Scope: env, Key: "standard"}), policy: isEdit,
			audit: "template.delete", webhook: "template.deleted",
		},

		"route.put": {prepare: after(route), policy: isEdit, audit: "route.put", webhook: "route.created"},
		"route.delete": {
			prepare: after(route, fsm.DeleteRoute{Scope: env, Key: "shop"}), policy: isEdit,
			audit: "route.delete", webhook: "route.deleted",
		},
		"route.report": {prepare: after(route, fsm.ReportRoutes{Scope: env, Reports: []fsm.RouteReport{{Route: "shop",
			RouteOutput: model.RouteOutput{
				Name: "web-1", Kind: "haproxy", Revision: 1, Shares: []model.RouteShare{{Target: "v1", Share: model.All}},
			}}}})},

		"change.open": {prepare: after(openChange), audit: "change.open", webhook: "change.opened"},
		"change.edit": {prepare: func(f *matrixFixture) fsm.Command {
			return fsm.EditChange{Scope: env, ID: f.openChange(openChange), Commands: []fsm.Command{disable}}
		}, audit: "change.edit", webhook: "change.edited"},
		"change.resume": {prepare: func(f *matrixFixture) fsm.Command {
			id := f.openChange(openChange)
			f.mustApply(kill, fsm.Unkill{Scope: env, Key: "f"})
			f.mustApply(f.state().EvaluateStops(f.env()))
			return fsm.ResumeChange{Scope: env, ID: id, Stop: f.state().Index()}
		}, policy: isEdit, audit: "change.resume", webhook: "change.resumed"},
		"change.request-review": {prepare: func(f *matrixFixture) fsm.Command {
			return fsm.RequestReview{Scope: env, ID: f.openChange(openChange), Reviewers: []string{"bob"}}
		}, audit: "change.request-review", webhook: "change.review_requested"},
		"change.comment": {prepare: func(f *matrixFixture) fsm.Command {
			return fsm.TransitionChange{Scope: env, ID: f.openChange(openChange), Action: fsm.ChangeActionComment, Comment: "why now?"}
		}, audit: "change.comment", webhook: "change.commented"},
		"change.approve": {prepare: change(openChange, approve), audit: "change.approve", webhook: "change.approved"},
		"change.request-changes": {
			prepare: change(openChange, fsm.ChangeActionReturn), audit: "change.request-changes", webhook: "change.sent_back",
		},
		"change.reject": {prepare: change(openChange, fsm.ChangeActionReject), audit: "change.reject", webhook: "change.rejected"},
		"change.cancel": {
			prepare: change(openChange, fsm.ChangeActionCancel), audit: "change.cancel", webhook: "change.cancelled",
		},
		"change.schedule": {
			prepare: change(openChange, approve, fsm.ChangeActionSchedule), audit: "change.schedule", webhook: "change.scheduled",
		},
		"change.apply": {prepare: change(openChange, approve, apply), policy: appliesApprovedChange, apply: applyReverts,
			audit: "change.apply flag.put", webhook: "change.applied"},
		"change.due": {
			prepare: change(openChange, approve, fsm.ChangeActionSchedule, fsm.ChangeActionDue),
			policy:  appliesApprovedChange, frozen: frozen, apply: applyReverts,
			audit: "change.apply flag.put", webhook: "change.applied",
		},
		"change.recheck": {
			prepare: change(fsm.OpenChange{Scope: env, Title: "title", Shown: new(""), Commands: []fsm.Command{serveNew}},
				approve, fsm.ChangeActionRecheck),
			audit: "change.reset-approvals", webhook: "change.approvals_reset",
		},
		"promotion.open":  {prepare: after(promotion), audit: "promotion.open", webhook: "promotion.opened"},
		"change.validate": {prepare: change(promotion, validate), audit: "promotion.validate", webhook: "promotion.validated"},
		"change.apply (promotion)": {
			prepare: change(promotion, validate, approve, apply), policy: appliesApprovedChange, frozen: frozen, apply: applyReverts,
			audit: "promotion.execute promotion.execute", webhook: "promotion.executed",
		},
		"change.rollback": {prepare: change(promotion, validate, approve, apply, fsm.ChangeActionRollback), policy: appliesApprovedChange,
			audit: "promotion.rollback promotion.rollback", webhook: "promotion.rolled_back"},

		"environment.freeze":   {prepare: after(freezeEnv), audit: "environment.freeze", webhook: "environment.frozen"},
		"environment.unfreeze": {prepare: after(freezeEnv, unfreezeEnv), audit: "environment.unfreeze", webhook: "environment.unfrozen"},
		"flag.freeze":          {prepare: after(freezeFlag), audit: "flag.freeze", webhook: "flag.frozen"},
		"flag.unfreeze":        {prepare: after(freezeFlag, unfreezeFlag), audit: "flag.unfreeze", webhook: "flag.unfrozen"},
		"tenant.freeze": {
			prepare: after(freezeTenant), audit: oncePerEnvironment("tenant.freeze"), webhook: oncePerEnvironment("tenant.frozen"),
		},
		"tenant.unfreeze": {
			prepare: after(freezeTenant, unfreezeTenant), audit: oncePerEnvironment("tenant.unfreeze"),
			webhook: oncePerEnvironment("tenant.unfrozen"),
		},
		"cluster.freeze": {
			prepare: after(freezeCluster), audit: oncePerEnvironment("cluster.freeze"), webhook: oncePerEnvironment("cluster.frozen"),
		},
		"cluster.unfreeze": {
			prepare: after(freezeCluster, unfreezeCluster), audit: oncePerEnvironment("cluster.unfreeze"),
			webhook: oncePerEnvironment("cluster.unfrozen"),
		},
		"environment.budget": {prepare: after(budget), audit: "environment.budget", webhook: "environment.budget_changed"},
		"environment.budget-measured": {prepare: func(f *matrixFixture) fsm.Command {
			f.mustApply(budget)
			return fsm.BudgetMeasured{Scope: env, Of: f.state().Index(), Burn: model.Burn{Tier: model.BurnExhausted, Numbers: "spent"}}
		}, audit: "environment.freeze", webhook: "environment.frozen"},

		"environment.policy": {prepare: after(fsm.SetPolicy{Scope: env, Policy: model.Policy{MaxStep: new(50_000)}}),
			audit: "environment.policy", webhook: "environment.policy_changed"},
		"environment.order": {prepare: after(fsm.OrderEnvironments{Tenant: tenant, Environments: []string{"dev", "production", "staging"}}),
			audit: "environment.order", webhook: "environment.reordered"},
		"environment.create": {
			prepare: after(fsm.CreateEnvironment{Tenant: tenant, Environment: "qa"}),
			audit:   "environment.create", webhook: "environment.created",
		},
		"environment.delete": {prepare: after(
			fsm.SetPolicy{Scope: model.Scope{Tenant: tenant, Environment: "production"}, Policy: model.Policy{AllowFrom: &[]string{}}},
			fsm.DeleteEnvironment{Tenant: tenant, Environment: env.Environment}), policy: neverIfProtected, unkills: true,
			audit: "environment.delete", webhook: "environment.deleted"},
		"environment.use": {prepare: after(fsm.RecordUse{Scope: env, Flags: []string{"f"}})},
		"tenant.create":   {prepare: after(fsm.CreateTenant{Tenant: "acme"}), audit: "tenant.create", webhook: "tenant.created"},
		"tenant.delete": {prepare: after(fsm.CreateTenant{Tenant: "acme"},
			fsm.SetPolicy{Scope: model.Scope{Tenant: "acme", Environment: "production"}, Policy: model.Policy{Protected: new(false)}},
			fsm.DeleteTenant{Tenant: "acme"}),
			audit: "tenant.delete", webhook: "tenant.deleted"},

		"notification.create": {prepare: after(target), audit: "notification.create", webhook: "notification.created"},
		"notification.update": {prepare: after(target, fsm.PutNotificationTarget{Tenant: tenant, Key: target.Key, URL: target.URL}),
			audit: "notification.update", webhook: "notification.changed"},
		"notification.delete": {prepare: after(target, fsm.DeleteNotificationTarget{Tenant: tenant, Key: target.Key}),
			audit: "notification.delete", webhook: "notification.deleted"},
		"notification.test": {
			prepare: after(target, fsm.TestNotificationTarget{Tenant: tenant, Key: target.Key}), audit: "notification.test",
		},
		"notification.reencrypt": {prepare: after(target, fsm.ReencryptNotificationTargets{})},

		"token.bootstrap": {
			prepare: after(fsm.BootstrapToken{ID: token.ID, Digest: token.Digest, Owner: "root"}),
			audit:   "token.bootstrap", webhook: "token.created",
		},
		"token.create": {prepare: after(token), audit: "token.create", webhook: "token.created"},
		"token.recover": {
			prepare: after(fsm.CreateToken{ID: token.ID, Digest: token.Digest, Grant: token.Grant, Recovery: true}),
			audit:   "token.recover", webhook: "token.recovered",
		},
		"member.offboard": {
			prepare: after(fsm.CreateToken{
				ID: token.ID, Digest: token.Digest, Grant: model.Grant{Tenant: tenant, Kind: model.TokenBreakGlass, Owner: "bob"},
			},
				fsm.OffboardMember{Tenant: tenant, User: "bob"}), audit: "token.revoke member.offboard", webhook: "changes",
		},
		"token.revoke": {
			prepare: after(token, fsm.RevokeToken{Tenant: tenant, ID: token.ID}), audit: "token.revoke", webhook: "token.revoked",
		},
		"trigger.fire": {
			prepare: trigger(model.TriggerKill), audit: "rollout.abort trigger.fire flag.kill", webhook: "rollout.aborted flag.killed",
		},
		"trigger.fire pause": {prepare: trigger(model.TriggerPause), audit: "rollout.pause trigger.fire", webhook: "rollout.paused"},
		"trigger.fire abort": {prepare: trigger(model.TriggerAbort), audit: "rollout.abort trigger.fire", webhook: "rollout.aborted"},
		"session.open":       {prepare: withToken(session), audit: "session.open"},
		"session.close": {
			prepare: withToken(session, fsm.CloseSession{Tenant: tenant, Token: token.ID, ID: session.ID}), audit: "session.close",
		},
		"person.sign-in": {
			prepare: after(fsm.SignIn{
				ID: token.ID, Digest: token.Digest, Issuer: "https://login.example.com", Subject: "ann", For: 3_600_000,
				Grant: grant, Session: fsm.Session{ID: session.ID, Digest: session.Digest},
			}), audit: "person.sign-in",
		},
		"workload.configure": {prepare: after(bindings), audit: "workload.configure", webhook: "workload.configured"},
		"workload.sign-in": {
			prepare: after(bindings, fsm.SignInWorkload{
				Tenant: tenant, ID: token.ID, For: 3_600_000, Session: fsm.Session{ID: session.ID, Digest: session.Digest},
			}), audit: "workload.sign-in",
		},

		"leader.establish": {prepare: after(fsm.BootstrapCommands("b", matrixID, matrixID)[0])},
		"version.raise":    {prepare: after(fsm.RaiseVersion{Version: fsm.StateVersion})},
		"state.checksum":   {prepare: after(fsm.Checksum{Index: 4096, Hash: "00"})},
		"plans.check":      {prepare: after(fsm.HoldPlans{Scope: env})},
		"outbox.tell":      {prepare: after(fsm.EnqueueNotifications{Next: 1})},
		"outbox.settle":    {prepare: after(fsm.RecordDeliveries{})},
		"request.refuse":   {prepare: after(fsm.RecordRejection{Tenant: tenant, Kind: model.KindNotFound, Detail: "stored rejection"})},
	}
}

// oncePerEnvironment repeats an event for each environment of the tenant.
func oncePerEnvironment(event string) string { return event + " " + event + " " + event }
