package operations

import (
	"errors"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	"github.com/hoistflags/hoist/internal/format/phrase"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// adviseRolloutForGuard adds a command to the error of a guard without a template, if a rollout can make the same release. Only rollouts
// can check the requests that SDKs count.
func adviseRolloutForGuard(state *fsm.State, cmd fsm.Command, err error) error {
	missing, ok := errors.AsType[*model.Error](err)
	env, found := state.Environment(fsm.TargetOf(cmd).Tenant, fsm.TargetOf(cmd).Environment)
	if !ok || !found || missing.Code != phrase.CodeUnknownTemplate || fsm.Check(cmd) != nil {
		return err
	}
	flag, variant := findFullRelease(state, env, commandsOf(cmd))
	if flag == nil || variant == flag.Off {
		return err
	}
	completed := model.WithServe(flag, model.TargetDefault, evaluator.Serve{Variant: variant})
	completed.Enabled = true
	scope := model.Scope{Tenant: env.Tenant(), Environment: env.Key()}
	if _, same := findFullRelease(state, env, []fsm.Command{fsm.PutFlag{Scope: scope, Flag: completed}}); same != variant {
		return err // the write also changes rules or variants
	}
	missing.Command = "hoist rollout start " + flag.Key + " --steps 100"
	missing.Purpose = "to release it to all users under the built-in request check, which needs no template"
	if only, _ := onlyCandidate(env, flag.Key); only != variant { // without a single candidate, the start needs the variant
		missing.Command += " --variant " + variant
	}
	if !flag.Enabled {
		missing.Command += " --enable"
	}
	if policy, _ := state.Governance(
		env.Tenant(),
		env.Key(),
	); policy.Rollouts != model.RolloutsDirect ||
		policy.Protected && !flag.Enabled {
		missing.Command += warnings.ChangeOption
	}
	return missing
}

// commandsOf returns the commands of a batch or a new change request, or else the command itself.
func commandsOf(cmd fsm.Command) []fsm.Command {
	switch c := cmd.(type) {
	case fsm.Batch:
		return c.Commands
	case fsm.OpenChange:
		return c.Commands
	}
	return []fsm.Command{cmd}
}

// findFullRelease returns the current definition of the only flag that the commands write, and the variant that all users then newly get
// from it. It returns nil if the commands do anything else.
func findFullRelease(state *fsm.State, env *fsm.Environment, commands []fsm.Command) (*evaluator.Flag, string) {
	if fsm.Check(fsm.Batch{Scope: model.Scope{Tenant: env.Tenant(), Environment: env.Key()}, Commands: commands}) != nil {
		return nil, ""
	}
	after, err := state.AfterCommands(env, model.Actor{Kind: model.ActorSystem}, commands)
	if err != nil {
		return nil, "" // the write reports that once it has a template
	}
	written := fsm.EffectBetween(env, after).WrittenNodes()
	if len(written) != 1 {
		return nil, ""
	}
	key, isFlag := strings.CutPrefix(written[0], string(model.ObjectFlag)+"/")
	record, existed := env.Flag(key)
	if _, exists := after.Flag(key); !isFlag || !existed || !exists {
		return nil, ""
	}
	variant := effect.OutlookOf(state, after, key, time.Now()).OnlyVariant
	if variant == "" || variant == effect.OutlookOf(state, env, key, time.Now()).OnlyVariant {
		return nil, ""
	}
	return record.Flag(), variant
}
