package operations_test

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/internal/admission/restore"
	"github.com/hoistflags/hoist/internal/schedules/due"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// editTranscript runs statements such as "window 100 1 5; wait 2; set 50; serves 50" on the flag pay, which starts enabled and off. Numbers
// are percentages, or hours from the start. A statement that ends in "! TEXT" must fail with that text, and any other must succeed.
type editTranscript struct {
	*fixture
	start   time.Time
	request string // ID of the last request
	backup  *fsm.State
}

func runEditTranscripts(t *testing.T, scripts map[string]string) {
	for name, script := range scripts {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tr := &editTranscript{fixture: newFixture(t), start: time.Now()}
				tr.putFlags(dev, tr.payAt(0))
				for statement := range strings.SplitSeq(script, ";") {
					tr.run(statement)
				}
				tr.reloadSnapshot()
			})
		})
	}
}

func (tr *editTranscript) run(statement string) {
	action, failure, mustFail := strings.Cut(statement, " ! ")
	words := strings.Fields(action)
	var n []int
	for _, word := range words[1:] {
		number, err := strconv.Atoi(word)
		require.NoError(tr.t, err)
		n = append(n, number)
	}
	err := tr.perform(words[0], n)
	if known, ok := errors.AsType[*model.Error](err); ok {
		err = fmt.Errorf("%w; %s", err, known.Command)
	}
	if mustFail {
		require.ErrorContains(tr.t, err, failure, statement)
	} else {
		require.NoError(tr.t, err, statement)
	}
	tr.holdPlans()
}

func (tr *editTranscript) perform(verb string, n []int) error {
	ctx, req := tr.t.Context(), tr.fixture.request(tr.admin)
	confirmed := &writeOptions{Confirmed: true} // for the enables, which follow raises of the disabled flag
	if strings.HasPrefix(verb, "enable") {
		req = tr.fixture.request(tr.admin, confirmed)
	}
	switch verb {
	case "set":
		return tr.set(n[0], &writeOptions{})
	case "plan":
		return tr.set(n[0], &writeOptions{StartAt: tr.at(n[1])})
	case "request":
		return tr.set(n[0], &writeOptions{ChangeTitle: "edit"})
	case "apply":
		_, err := tr.Changes.Transition(
			ctx,
			req,
			operations.FindChange,
			fsm.TransitionChange{ID: tr.request, Action: fsm.ChangeActionApply},
		)
		return err
	case "request-stored":
		_, err := tr.tryPut(dev, tr.storedFlag(dev, "pay"), &writeOptions{ChangeTitle: "edit"})
		return err
	case "put-stored", "put-confirmed":
		_, err := tr.tryPut(dev, tr.storedFlag(dev, "pay"), &writeOptions{Confirmed: verb == "put-confirmed"})
		return err
	case "put-disabled":
		flag := tr.storedFlag(dev, "pay")
		flag.Enabled = false
		_, err := tr.tryPut(dev, flag, &writeOptions{NamedPaths: []string{"enabled", "default"}})
		return err
	case "commit":
		return tr.commit(manifestOfFlags(tr.payAt(n[0])))
	case "commit-export":
		files := manifestOfFlags(tr.payAt(n[0]))
		files.ExportMarks = []*hoistv1.ExportMark{{Epoch: tr.state().Epoch(), Tenant: dev.Tenant, Environment: dev.Environment,
			Revision: tr.state().Index(), Items: []string{"flag/pay"}}}
		return tr.commit(files)
	case "commit-staff":
		flag := tr.payAt(n[0])
		staff := evaluator.Clause{Attribute: "plan", Operator: evaluator.OpIn, Values: []evaluator.Value{evaluator.String("staff")}}
		flag.Rules = []evaluator.Rule{{ID: "staff", If: []evaluator.Clause{staff}, Then: evaluator.Serve{Variant: "on"}}}
		return tr.commit(manifestOfFlags(flag))
	case "commit-two":
		return tr.commit(manifestOfFlags(tr.payAt(n[0]), flagServing(tr.t, "other", "on")))
	case "commit-disabled":
		flag := tr.payAt(n[0])
		flag.Enabled = false
		return tr.commit(manifestOfFlags(flag))
	case "experiment":
		tr.putButtonExperiment(dev) // for its metric
		trial := buttonExperiment(dev, "trial")
		trial.Plan.Flag = "pay"
		tr.apply(trial)
		tr.apply(fsm.TransitionExperiment{Scope: dev, Key: "trial", Action: model.ExperimentStart})
	case "unschedule":
		_, err := tr.Schedules.Delete(ctx, req, dev, tr.env(dev).Scheduled()[0].Schedule.ID)
		return err
	case "promote":
		tr.promote(n[0])
	case "backup":
		tr.backup = tr.state()
	case "restore", "restore-without-cuts":
		tr.restore(restore.Options{KeepMitigations: true, DiscardCuts: verb != "restore"})
	case "kill-and-restore": // before the controller has stored the holds
		tr.apply(fsm.Kill{Scope: dev, Key: "pay"})
		tr.restore(restore.Options{KeepMitigations: true})
	case "abort":
		tr.abortPay()
	case "cancel":
		tr.moveChange(tr.admin, tr.request, fsm.ChangeActionCancel)
	case "commit-ramp": // pairs of a percentage and an hour
		ramp := model.Schedule{Flag: "pay", Variant: "on", Base: "off"}
		for i := 0; i < len(n); i += 2 {
			ramp.Levels = append(ramp.Levels, model.Level{Weight: 1000 * n[i], At: model.Instant(tr.hour(n[i+1]).UnixMilli())})
		}
		files := manifestOfFlags(tr.payAt(0))
		files.Schedules = [][]byte{ramp.Record()}
		return tr.commit(files)
	case "once", "window", "postpone":
		in := &operations.ScheduleRequest{Flag: "pay", Action: "SET_PERCENTAGE", Percentage: new(float64(n[0])), Start: tr.at(n[1])}
		var replaced []string
		if verb == "window" {
			in.End = tr.at(n[2])
		} else if verb == "postpone" {
			replaced = []string{tr.env(dev).Scheduled()[0].Schedule.ID}
		}
		_, err := tr.Schedules.Replace(ctx, req, dev, replaced, []*operations.ScheduleRequest{in})
		return err
	case "enable-at":
		_, err := tr.Schedules.Create(ctx, req, dev, &operations.ScheduleRequest{Flag: "pay", Action: "ENABLE", Start: tr.at(n[0])})
		return err
	case "enable-window":
		_, err := tr.Schedules.Create(ctx, req, dev,
			&operations.ScheduleRequest{Flag: "pay", Action: "ENABLE", Start: tr.at(n[0]), End: tr.at(n[1])})
		return err
	case "resume":
		_, err := tr.Schedules.Resume(ctx, req, dev, tr.state().HeldPlans(tr.env(dev))[0].ID)
		return err
	case "rollout":
		tr.apply(payRollout(tr.t, n[0], ""))
	case "approve-launches":
		tr.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{Rollouts: new(model.RolloutsApproval)}})
	case "kill":
		tr.apply(fsm.Kill{Scope: dev, Key: "pay"})
	case "unkill":
		tr.apply(fsm.Unkill{Scope: dev, Key: "pay"})
	case "disable", "enable":
		tr.mustSetEnabled(dev, "pay", verb == "enable", confirmed)
	case "disable-rule", "enable-rule":
		flag := tr.storedFlag(dev, "pay")
		flag.Rules[0].Disabled = verb == "disable-rule"
		tr.apply(fsm.PutFlag{Scope: dev, Flag: flag})
	case "target", "untarget":
		flag := tr.storedFlag(dev, "pay")
		flag.Rules = nil
		if verb == "target" {
			listed := evaluator.Clause{
				Attribute: "targetingKey",
				Operator:  evaluator.OpIn,
				Values:    []evaluator.Value{evaluator.String("tester")},
			}
			flag.Rules = []evaluator.Rule{{ID: "targets-on", If: []evaluator.Clause{listed}, Then: evaluator.Serve{Variant: "on"}}}
		}
		tr.apply(fsm.PutFlag{Scope: dev, Flag: flag})
	case "revert": // to the backup
		tr.apply(fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: "pay", Revision: tr.backup.Index()})
	case "wait":
		tr.waitUntil(n[0])
	case "serves":
		require.InDelta(tr.t, n[0], len(tr.payUsers())/4, float64(min(6, n[0], 100-n[0])))
	case "held":
		require.Len(tr.t, tr.state().HeldPlans(tr.env(dev)), n[0])
	case "other-is-served":
		require.True(tr.t, tr.servesOn(dev, "other", "user"))
	default:
		tr.t.Fatalf("unknown statement %q", verb)
	}
	return nil
}

func (tr *editTranscript) hour(n int) time.Time { return tr.start.Add(time.Duration(n) * time.Hour) }
func (tr *editTranscript) at(hour int) string   { return tr.hour(hour).Format(time.RFC3339) }

func (tr *editTranscript) payAt(percent int) *evaluator.Flag {
	flag := flagServing(tr.t, "pay", "off")
	if percent == 100 {
		flag.Default.Variant = "on"
	} else if percent > 0 {
		flag.Default = &evaluator.Serve{Split: &evaluator.Split{
			Weights: []evaluator.Weight{{Variant: "on", Weight: 1000 * percent}, {Variant: "off", Weight: 1000 * (100 - percent)}}}}
	}
	return flag
}

// set writes the default as hoist flag set does.
func (tr *editTranscript) set(percent int, options *writeOptions) error {
	flag := tr.storedFlag(dev, "pay")
	flag.Default, options.NamedPaths = tr.payAt(percent).Default, []string{"default"}
	receipt, err := tr.tryPut(dev, flag, options)
	tr.request = receipt.GetChangeId()
	return err
}

// commit applies flag files, and returns the reason why an item is left out as an error.
func (tr *editTranscript) commit(files *hoistv1.Manifest) error {
	out, err := tr.tryKeepingDrift(files)
	for _, w := range out.GetWarnings() {
		if drift.IsWithheld(w.GetKind()) {
			return errors.New(w.GetMessage())
		}
	}
	return err
}

// promote promotes a percentage from staging, together with another flag that is enabled unless the percentage is 0.
func (tr *editTranscript) promote(percent int) {
	tr.apply(fsm.SetPolicy{Scope: dev, Policy: model.Policy{AllowFrom: &[]string{staging.Environment}, RequiredApprovals: new(0)}})
	other := flagServing(tr.t, "other", "on")
	other.Enabled = percent > 0
	tr.putFlags(staging, tr.payAt(percent), other)
	_, view, err := tr.Changes.OpenPromotion(tr.t.Context(), tr.fixture.request(tr.admin), &hoistv1.CreatePromotionRequest{
		SourceEnvironment: staging.Environment, TargetEnvironment: dev.Environment, PromotionType: "full", Validate: true})
	require.NoError(tr.t, err)
	tr.moveChange(tr.admin, view.Change.ID, fsm.ChangeActionApply)
}

func (tr *editTranscript) restore(options restore.Options) {
	restored, err := restore.Amend(tr.backup, tr.state(), restore.FromBackup(tr.start, 0), options, time.Now().UnixMilli())
	require.NoError(tr.t, err)
	var snapshot bytes.Buffer
	require.NoError(tr.t, restored.Save(&snapshot))
	require.NoError(tr.t, tr.cfg.Store.Load(&snapshot))
	tr.node.index = restored.Index()
}

// waitUntil runs the due steps of each hour, as the controller does.
func (tr *editTranscript) waitUntil(hour int) {
	for time.Now().Before(tr.hour(hour)) {
		time.Sleep(time.Hour)
		steps, _ := due.List(tr.env(dev), time.Now().UnixMilli())
		for _, step := range steps {
			if x := step.Schedule; x != nil {
				tr.applyAsController(fsm.AdvanceSchedule{Scope: dev, Flag: x.Flag, ID: x.Schedule.ID})
			} else {
				tr.applyAsController(fsm.TransitionChange{Scope: dev, ID: step.Change.ID, Action: fsm.ChangeActionDue})
			}
			tr.holdPlans()
		}
	}
}

func TestEditUnderOverride_ACutTakesEffectAndRaisesNothing(t *testing.T) {
	t.Parallel()
	runEditTranscripts(t, map[string]string{
		"under a window":             "window 100 1 5; wait 2; set 50; serves 50; wait 6; serves 0",
		"repeated":                   "window 100 1 5; wait 2; set 50; set 50; serves 50; wait 6; serves 0",
		"below the definition":       "set 40; window 100 1 5; wait 2; set 20; serves 20; wait 6; serves 20",
		"by a request":               "window 100 1 5; wait 2; request 50; apply; serves 50; wait 6; serves 0",
		"by a request that is late":  "window 100 1 5; wait 2; request 50; wait 6; apply; serves 0",
		"by a request that is early": "once 60 1; request 0; wait 2; serves 60; apply; serves 0",
		"planned":                    "once 60 1; wait 2; plan 20 4; serves 60; wait 5; serves 20; held 1",
		"planned before the raise":   "once 60 1; plan 20 4; wait 2; serves 60; wait 5; serves 20",
		"planned under a ramp":       "commit-ramp 50 -1 100 9; plan 0 4; wait 10; serves 0; held 1",
		"by a commit":                "commit 40; window 100 1 5; wait 2; commit 20; serves 20; held 1; wait 6; serves 20",
		"by a commit of the drift":   "commit 50; set 20; once 80 1; wait 2; commit 20; serves 20; held 1; resume; commit 20; serves 80",
		"by a disable of the drift":  "commit 50; disable; enable-window 1 5; wait 2; serves 50; commit-disabled 50; serves 0",
		"by a disabled definition":   "disable; set 100; enable-at 1; wait 2; serves 100; put-disabled; serves 0",
		"under a rollout":            "rollout 50; set 0; serves 0",
		"requested under a rollout":  "rollout 50; request 10; serves 50; apply; serves 10",
		"with a disable":             "rollout 50; approve-launches; put-disabled; serves 0",
		"of a disabled rollout":      "rollout 50; disable; set 0; enable; serves 0",
		"under an experiment":        "experiment; set 0; serves 0; set 0",
		"of a killed flag":           "once 60 1; wait 2; kill; set 20; unkill; serves 20",
	})
}

func TestEditUnderOverride_ARaiseReachesItsUsers(t *testing.T) {
	t.Parallel()
	runEditTranscripts(t, map[string]string{
		"above an endless schedule": "once 60 1; wait 2; set 100; serves 100",
		"planned":                   "once 60 1; plan 80 4; wait 5; serves 80",
		"by an early request":       "once 60 1; request 80; wait 2; apply; serves 80",
		"by a commit":               "commit 0; once 60 1; wait 2; commit 80; serves 80",
		"after a cut":               "once 60 1; wait 2; set 10; set 30; serves 30; held 0",
		"against a scheduled end":   "set 100; once 0 1; wait 2; serves 0; set 100; serves 100",
		"when a window ends":        "window 20 1 5; wait 2; set 60; serves 20; wait 6; serves 60",
		"by a commit in a window":   "commit 10; window 100 1 5; wait 2; commit 20; serves 100; wait 6; serves 20",
		"an export of the drift":    "commit 50; set 20; once 80 1; wait 2; commit-export 20; serves 80",
		"an unchanged commit":       "commit 0; once 60 1; wait 2; commit 0; serves 60",
	})
}

func TestEditUnderOverride_AHiddenEditFails(t *testing.T) {
	t.Parallel()
	runEditTranscripts(t, map[string]string{
		"planned under a rollout":    "rollout 50; plan 0 4 ! hoist rollout abort",
		"requested before a rollout": "request 0; rollout 50; apply ! hoist rollout abort",
		"a raise under a rollout":    "set 30; rollout 50; set 60 ! hoist rollout status; serves 50",
		"under an experiment":        "experiment; set 60 ! experiment; serves 50",
		"an overtaken request":       "once 60 1; request 20; wait 2; apply ! hoist flag schedule delete; serves 60",
		"the stored definition":      "once 60 1; request-stored; wait 2; request-stored ! hoist flag schedule delete; request 0; apply; serves 0",
		"above a killed flag's cut":  "commit 0; once 60 1; wait 2; set 0; kill; commit 100 ! undo the cut; unkill; serves 0",
		"the remedy for a raise":     "commit 0; once 60 1; wait 2; set 0; commit 30 ! delete; unschedule; commit 30; serves 30",
		"above the cut of a ramp":    "commit-ramp 50 -1 100 9; set 10; commit 30 ! by the 10%; commit 10; commit 30; serves 30",
		"the same, written directly": "once 60 1; put-stored; wait 2; put-stored ! hoist flag schedule delete; put-confirmed; serves 60",
		"an ambiguous plan":          "window 100 1 5; plan 20 3 ! a cut or a raise; plan 20 6; wait 7; serves 20",
	})
}

func TestEditUnderOverride_ADisabledDefinitionReleasesNothing(t *testing.T) {
	t.Parallel()
	const enabled = "commit-disabled 20; enable-window 1 5; wait 2; "
	runEditTranscripts(t, map[string]string{
		"a raise":          enabled + "commit-disabled 60 ! enable it in the same edit; serves 20",
		"that enables it":  enabled + "commit 60; serves 60; wait 6; serves 60",
		"after the window": enabled + "wait 6; commit-disabled 60; serves 0; enable; serves 60",
		"a reduction":      enabled + "commit-disabled 10; serves 10",
		"unchanged":        enabled + "commit-disabled 20; serves 20",
		"by a command":     enabled + "set 60; serves 60",
	})
}

func TestEditUnderOverride_AnEnableForFewUsersReleasesNoSchedule(t *testing.T) {
	t.Parallel()
	const disabled = "commit 0; once 60 1; wait 2; commit-disabled 0; "
	runEditTranscripts(t, map[string]string{
		"for fewer users":     disabled + "commit-staff 0 ! enable the flag without other edits; serves 0",
		"without other edits": disabled + "commit 0; serves 60",
		"for as many users":   disabled + "commit-staff 60; serves 60",
		"for more users":      disabled + "commit-staff 80; serves 80",
		"after its deletion":  disabled + "unschedule; commit-staff 0; serves 0",
	})
}

func TestStop_CountsIndividualTargetsInARevertOrIfTheyAreTheLastUsers(t *testing.T) {
	t.Parallel()
	runEditTranscripts(t, map[string]string{
		"a revert":      "set 10; backup; target; plan 60 4; revert; wait 5; serves 10; held 1",
		"an edit":       "set 10; target; plan 60 4; untarget; wait 5; serves 60",
		"the last user": "target; plan 60 4; untarget; wait 5; serves 0; held 1",
	})
}

func TestStop_CountsTheCutOfADisabledFlag(t *testing.T) {
	t.Parallel()
	runEditTranscripts(t, map[string]string{
		"a cut":   "disable; once 60 1; once 100 3; wait 2; set 0; wait 4; enable; serves 0; held 2; resume; resume; wait 5; serves 100",
		"an edit": "disable; set 60; once 100 3; set 0; wait 4; enable; serves 100",
	})
}

func TestEditOfHeldSchedule_KeepsTheHold(t *testing.T) {
	t.Parallel()
	runEditTranscripts(t, map[string]string{
		"a postponed ramp":            "commit-ramp 50 -1 100 4; set 10; commit-ramp 50 -1 100 6; serves 10; wait 7; serves 10; resume; serves 100",
		"its later reductions":        "commit-ramp 50 -1 100 4; set 10; commit-ramp 50 -1 100 6 0 8; wait 7; serves 10; wait 9; serves 0",
		"a lower present level":       "commit-ramp 50 -1 100 4; set 30; commit-ramp 10 -1 100 6; serves 10; wait 7; serves 10; held 1",
		"a ramp that runs":            "commit-ramp 50 -1 100 4; commit-ramp 50 -1 100 6; held 0; wait 7; serves 100",
		"a postponed schedule":        "set 20; once 60 2; set 10; postpone 60 4; held 1; wait 5; serves 10; resume; wait 6; serves 60",
		"changed into a reduction":    "set 50; once 80 2; set 30; postpone 10 4; held 0; wait 5; serves 10",
		"a schedule that is not held": "set 20; once 60 2; postpone 60 4; wait 5; serves 60",
	})
}
