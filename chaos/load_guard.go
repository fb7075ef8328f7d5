package chaos

import (
	"context"
	"fmt"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// Guarded is the environment of guarded writes. GuardSetup creates it.
const Guarded = "guarded"

// The templates of Guarded. GuardWatching fails only when a nemesis raises the metric. GuardFailing fails whenever the provider has data.
const (
	GuardWatching = "watching"
	GuardFailing  = "failing"
)

// guardLength is the duration of every guard.
const guardLength = 6 * time.Second

var guardedKeys = []string{"g", "h", "i"}

// GuardSetup returns the operations that create Guarded with its templates.
func GuardSetup() []Input {
	return []Input{
		{Kind: Create, Environment: Guarded},
		{Kind: Template, Environment: Guarded, Key: GuardWatching},
		{Kind: Template, Environment: Guarded, Key: GuardFailing},
	}
}

func guardTemplate(key string) *model.PlanTemplate {
	m := model.Metric{Name: "errors", Scope: model.ScopeGlobal, Interval: 2000, FailureCondition: "result[0] > 0.05",
		Prometheus: &model.Prometheus{Address: "http://p", Query: "errors", Timeout: 2000}}
	if key == GuardFailing {
		m.InitialDelay, m.FailureCondition = 2000, "result[0] >= 0"
	}
	return &model.PlanTemplate{
		Key: key,
		Plan: &model.Plan{Steps: []model.Step{{SetWeight: new(model.All)}, {Hold: &model.Hold{For: 60_000}}},
			Analysis: model.Analysis{Background: &model.Background{Metrics: []model.Metric{m}}}},
	}
}

// guardOptions returns the guard that an input requests, or nil.
func (in Input) guardOptions() *model.GuardOptions {
	if in.Guard == "" {
		return nil
	}
	return &model.GuardOptions{For: model.Duration(guardLength.Milliseconds()), Template: in.Guard}
}

func guardCommand(in Input, scope model.Scope) fsm.Command {
	switch in.Kind {
	case Create:
		return fsm.CreateEnvironment{Tenant: scope.Tenant, Environment: scope.Environment}
	case Template:
		return fsm.PutTemplate{Scope: scope, Template: guardTemplate(in.Key)}
	}
	return fsm.EndGuard{Scope: scope, ID: in.Key, Cancel: true}
}

// runGuards makes guarded writes to a few flags, so that guards overlap. It also edits, kills and cancels while they run.
func (c *caller) runGuards(ctx context.Context) {
	for _, in := range GuardSetup() {
		for ctx.Err() == nil {
			if op := c.perform(ctx, in, c.randomNode()); op.Outcome == OK || op.Result.Code == string(model.KindExists) {
				break
			}
			pause(ctx, 200*time.Millisecond)
		}
	}
	for ctx.Err() == nil {
		c.sequence++
		in := Input{Kind: Put, Environment: Guarded, Key: pick(c.rng, guardedKeys), Value: fmt.Sprint("g", c.sequence),
			Guard: pick(c.rng, []string{GuardWatching, GuardFailing, GuardFailing})}
		switch n := c.rng.IntN(20); {
		case n < 3:
			in.Guard = ""
		case n < 5:
			in.Kind, in.Guard = Kill, ""
		case n < 8:
			in.Kind = Unkill
		case n < 10:
			in.Kind = Delete
		case n < 13:
			for _, key := range guardedKeys {
				in.Parts = append(in.Parts, Input{Kind: Put, Environment: Guarded, Key: key, Value: in.Value + key})
			}
			in.Kind, in.Key = Batch, ""
		}
		op := c.perform(ctx, in, c.randomNode())
		pause(ctx, time.Duration(c.rng.IntN(4000))*time.Millisecond)
		if op.Outcome == OK && c.rng.IntN(10) == 0 {
			c.perform(ctx, Input{Kind: Cancel, Environment: Guarded, Key: model.GuardID(op.Revision)}, c.randomNode())
		}
	}
}
