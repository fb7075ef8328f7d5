package fsm_test

import (
	"fmt"

	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// generateCommand generates a command over a few keys, so that commands interact: some fail, and some are no-ops.
func generateCommand(t *rapid.T, depth int) fsm.Command {
	key := rapid.SampledFrom([]string{"a", "b", "c", "A", "deep.d"}).Draw(t, "key")
	switch kind := rapid.IntRange(0, 13).Draw(t, "kind"); {
	case kind < 5:
		return fsm.PutFlag{Scope: dev, Flag: generateFlag(t, key)}
	case kind == 5:
		return fsm.DeleteFlag{Scope: dev, Key: key}
	case kind == 6:
		return fsm.SetEnabled{Scope: dev, Key: key, Enabled: rapid.Bool().Draw(t, "enabled")}
	case kind == 7:
		return fsm.SetArchived{Scope: dev, Key: key, Archived: rapid.Bool().Draw(t, "archived")}
	case kind == 8:
		return fsm.Kill{Scope: dev, Key: key, Reason: rapid.SampledFrom([]string{"", "errors"}).Draw(t, "reason")}
	case kind == 9:
		return fsm.Unkill{Scope: dev, Key: key}
	case kind == 10:
		return fsm.PutSegment{Scope: dev, Segment: generateSegment(t, rapid.SampledFrom([]string{"s", "t"}).Draw(t, "segment"))}
	case kind == 11:
		return fsm.DeleteSegment{Scope: dev, Key: rapid.SampledFrom([]string{"s", "t"}).Draw(t, "segment")}
	case kind == 12:
		return fsm.Restore{Scope: dev, Object: model.ObjectFlag, Key: key, Revision: rapid.Uint64Range(1, 30).Draw(t, "revision")}
	case depth == 0:
		return fsm.Unkill{Scope: dev, Key: key}
	}
	var commands []fsm.Command
	for range rapid.IntRange(1, 4).Draw(t, "size") {
		commands = append(commands, generateCommand(t, 0))
	}
	return fsm.Batch{Scope: dev, Commands: commands}
}

// generateRolloutCommand generates a valid or invalid rollout command.
func generateRolloutCommand(t *rapid.T, n *node) fsm.Command {
	switch rapid.IntRange(0, 5).Draw(t, "rollout") {
	case 0:
		of := rapid.SampledFrom([]model.FreezeOf{"", model.OfTenant, model.OfCluster}).Draw(t, "of")
		return fsm.Freeze{Scope: dev, Of: of, Reason: "r", For: model.Duration(rapid.SampledFrom([]int64{0, 50_000}).Draw(t, "for"))}
	case 1:
		return fsm.Unfreeze{Scope: dev, Of: rapid.SampledFrom([]model.FreezeOf{"", model.OfTenant, model.OfCluster}).Draw(t, "of")}
	case 2:
		return fsm.KillRollouts{Scope: dev}
	case 3:
		if all := n.devEnv().Rollouts(); len(all) > 0 {
			if rapid.IntRange(0, 7).Draw(t, "partial") == 0 {
				return fsm.TransitionRollout{Scope: dev, ID: rapid.SampledFrom(all).Draw(t, "which").ID, Action: model.RolloutActionAbort,
					To: new(model.Percent(rapid.IntRange(0, 100_000).Draw(t, "to")))}
			}
			return fsm.TransitionRollout{
				Scope: dev, ID: rapid.SampledFrom(all).Draw(t, "which").ID, Reason: "r", Action: rapid.SampledFrom([]model.RolloutAction{
					model.RolloutActionPause, model.RolloutActionResume, model.RolloutActionPromote, model.RolloutActionPromoteFull,
					model.RolloutActionSkip, model.RolloutActionAbort, model.RolloutActionRetry}).Draw(t, "move"),
			}
		}
	}
	weight, key := model.Percent(rapid.IntRange(1, 100_000).Draw(t, "weight")), rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "key")
	return fsm.StartRollout{Scope: dev, Supersede: rapid.Bool().Draw(t, "supersede"), Plan: &model.Plan{Name: "p", Flag: key,
		Notify: rapid.SampledFrom([][]string{nil, {"webhook:releases"}}).Draw(t, "notify"),
		Target: model.PlanTarget{Variant: rapid.SampledFrom([]string{"on", "off"}).Draw(t, "target")}, Analysis: model.Analysis{None: true},
		Steps: []model.Step{{SetWeight: &weight}, {Hold: &model.Hold{For: 1000}}}}}
}

// generateExperimentCommand generates an experiment command.
func generateExperimentCommand(t *rapid.T) fsm.Command {
	key := rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "experiment")
	switch rapid.IntRange(0, 4).Draw(t, "kind") {
	case 0:
		return putRateMetricCommand(key)
	case 1:
		return fsm.PutExperiment{
			Scope: dev, Plan: &model.ExperimentPlan{Key: key, Flag: rapid.SampledFrom([]string{"a", "b", "c"}).Draw(t, "flag"), Metric: "a",
				Arms: []model.ExperimentArm{{Variant: "on", Weight: 50_000}, {Variant: "off", Weight: 50_000}}},
		}
	}
	c := fsm.TransitionExperiment{
		Scope: dev, Key: key,
		Action: rapid.SampledFrom([]model.ExperimentAction{model.ExperimentStart, model.ExperimentStart, model.ExperimentPause,
			model.ExperimentResume, model.ExperimentShip, model.ExperimentKeep, model.ExperimentArchive}).Draw(t, "move"),
	}
	if c.Action == model.ExperimentShip {
		c.Variant = "off"
	}
	return c
}

func generateFlag(t *rapid.T, key string) *evaluator.Flag {
	yes, no := evaluator.Bool(true), evaluator.Bool(false)
	f := &evaluator.Flag{Key: key, Type: evaluator.TypeBoolean, Enabled: rapid.Bool().Draw(t, "on"), Off: "off",
		Name:     rapid.SampledFrom([]string{"", "one", "two"}).Draw(t, "name"),
		Variants: []evaluator.Variant{{Key: "on", Value: &yes}, {Key: "off", Value: &no}},
		Default:  &evaluator.Serve{Variant: "on"}}
	if rapid.Bool().Draw(t, "third") {
		f.Variants = append(f.Variants, evaluator.Variant{Key: "in-code"})
	}
	if rapid.Bool().Draw(t, "split") {
		weight := rapid.IntRange(0, 100_000).Draw(t, "weight")
		f.Default = &evaluator.Serve{Split: &evaluator.Split{Weights: []evaluator.Weight{
			{Variant: "on", Weight: weight}, {Variant: "off", Weight: 100_000 - weight}}}}
	}
	if needs := rapid.SampledFrom([]string{"", "", "a", "b", "c"}).Draw(t, "needs"); needs != "" {
		variant := rapid.SampledFrom([]string{"on", "in-code"}).Draw(t, "asks")
		f.Prerequisites = []evaluator.Prerequisite{{Flag: needs, Variants: []string{variant}}}
	}
	if segment := rapid.SampledFrom([]string{"", "s", "t"}).Draw(t, "in"); segment != "" {
		f.Rules = []evaluator.Rule{{ID: "r", Then: evaluator.Serve{Variant: "off"},
			If: []evaluator.Clause{{Operator: "segment", Values: []evaluator.Value{evaluator.String(segment)}}}}}
	}
	return f
}

func generateSegment(t *rapid.T, key string) *evaluator.Segment {
	s := &evaluator.Segment{Key: key, Include: []string{fmt.Sprint("user-", rapid.IntRange(0, 3).Draw(t, "user"))}}
	if inner := rapid.SampledFrom([]string{"", "s", "t"}).Draw(t, "inner"); inner != "" {
		s.Rules = []evaluator.SegmentRule{
			{If: []evaluator.Clause{{Operator: "segment", Values: []evaluator.Value{evaluator.String(inner)}}}},
		}
	}
	return s
}

// applyRandomLog applies random commands, retries and system commands to n.
func applyRandomLog(t *rapid.T, n *node, length int) {
	var sent []*fsm.Proposal
	for range length {
		switch rapid.IntRange(0, 9).Draw(t, "entry") {
		case 0:
			n.store.Apply([]fsm.Entry{{Index: n.store.State().Index() + 1, Term: n.term}})
			n.log = append(n.log, fsm.Entry{Index: n.store.State().Index(), Term: n.term})
		case 1:
			if len(sent) > 0 {
				n.apply(rapid.SampledFrom(sent).Draw(t, "retry"))
			}
		case 3:
			n.apply(n.proposalFromAnn(generateRolloutCommand(t, n)))
		case 4:
			n.apply(n.proposalFromAnn(generateExperimentCommand(t)))
		case 2:
			n.now += rapid.SampledFrom([]int64{-500, 60_000, 13 * 3600_000}).Draw(t, "time")
		default:
			p := n.proposalFromAnn(generateCommand(t, 1))
			if rapid.Bool().Draw(t, "v7") {
				p.RequestID = uuid7WithMillisAndSeq(n.now, n.requestCount)
			}
			sent = append(sent, p)
			n.apply(p)
		}
	}
}
