package operations

import (
	"context"
	"errors"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/patternlimit"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/impact"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/source"
)

// Manifests holds the operations on manifests.
type Manifests struct{ *writer }

// Apply reconciles an environment with a manifest. A value that a rollout, experiment or schedule wrote is kept if the manifest has not
// changed that value since it was last applied. Everything else is overwritten, and with force nothing is kept. The response warns about
// both cases.
//
// The diff is computed from the current state while the command is built. Since makes fsm reject the batch if the same objects change
// before it is applied.
func (m Manifests) Apply(ctx context.Context, req Request, r *hoistv1.ApplyRequest) (*hoistv1.ApplyResponse, error) {
	content, err := decodeManifest(ctx, r.GetManifest())
	if err != nil {
		return nil, err
	}
	req.replaceChangeContent()
	req.objects = objectsOfContent(content)
	if r.GetPrune() {
		req.objects = withPruned(req.objects)
	}
	out := &hoistv1.ApplyResponse{}
	out.Receipt, err = m.write(ctx, req, computedCommand(func(state *fsm.State) (fsm.Command, error) {
		scope := req.Caller.Scope(r.GetEnvironment())
		env, err := source.FindEnvironment(state, scope)
		if err != nil {
			return nil, err
		}
		merged, overtaken := env.Merge(content, r.GetForce())
		commands, err := m.manifestCommands(scope, env, merged, r.GetPrune())
		if err != nil {
			return nil, err
		}
		commands, unpruned := limitPruning(state, env, req.Caller.Actor, commands)
		out.Changes, out.Warnings = describeCommands(env, commands), append(manifestWarnings(env, merged, overtaken), unpruned...)
		out.Warnings = append(out.Warnings, manifestScheduleWarnings(env, merged)...)
		comparison := filesComparison{state: state, env: env, actor: req.Caller.Actor, files: merged, prune: r.GetPrune()}
		out.Warnings = append(out.Warnings, comparison.divergingRequestWarnings(req.Options.GetChangeId())...)
		commands = state.MarkKept(commands, merged, overtaken)
		batch := fsm.Batch{Scope: scope, Since: env.Revision(), Commands: commands}
		// Older state versions do not support Files. A change request adopts nothing, because it is not applied yet.
		if waits := req.Options.GetChangeTitle()+req.Options.GetChangeId() != ""; waits {
			batch.Files = state.CheckSupported(fsm.OpenChange{Files: true}) == nil
		} else if state.CheckSupported(fsm.Batch{Files: true}) == nil {
			batch.Files, batch.Commands = true, append(commands, adoptInScope(state, env, req.Caller.Actor, scope, content)...)
		}
		content = fsm.Content{} // release the memory before the write completes
		// Propose even an empty batch. Otherwise a retry would not be recognized and could overwrite later edits.
		return batch, nil
	}))
	if err != nil {
		return nil, err
	}
	if out.GetReceipt().GetReplayed() {
		out.Changes, out.Warnings = nil, nil // they would describe the current state, not that of the first attempt
	}
	return out, nil
}

// Diff returns the changes that Apply would make now.
func (m Manifests) Diff(ctx context.Context, state *fsm.State, caller auth.Caller, r *hoistv1.DiffRequest) (*hoistv1.DiffResponse, error) {
	scope := caller.Scope(r.GetEnvironment())
	env, err := source.FindEnvironment(state, scope)
	if err != nil {
		return nil, err
	}
	content, err := decodeManifest(ctx, r.GetManifest())
	if err != nil {
		return nil, err
	}
	merged, overtaken := env.Merge(content, r.GetForce())
	commands, err := m.manifestCommands(scope, env, merged, r.GetPrune())
	if err != nil {
		return nil, err
	}
	commands, unpruned := limitPruning(state, env, caller.Actor, commands)
	out := &hoistv1.DiffResponse{
		Changes: describeCommands(env, commands), Warnings: append(manifestWarnings(env, merged, overtaken), unpruned...),
		EnvironmentRevision: env.Revision(), Position: m.Position(state),
	}
	comparison := filesComparison{state: state, env: env, actor: caller.Actor, files: merged, prune: r.GetPrune()}
	out.Warnings = slices.Concat(out.Warnings, manifestScheduleWarnings(env, merged), diffResumeWarnings(env, commands),
		comparison.divergingRequestWarnings(""))
	return out, m.reviewDiff(ctx, caller, state, env, fsm.Batch{Scope: scope, Commands: commands}, r.GetImpact(), out)
}

// reviewDiff adds the effect and the warnings that applying a diff would cause, and its impact if the caller asked for it.
func (m Manifests) reviewDiff(
	ctx context.Context, caller auth.Caller, state *fsm.State, env *fsm.Environment,
	batch fsm.Batch, withImpact bool, out *hoistv1.DiffResponse,
) error {
	var err error
	claim := m.memory.Claim()
	defer claim.Release()
	after := env
	var warnings problem.List
	if len(batch.Commands) > 0 {
		if err = fsm.Check(batch); err == nil {
			if denied := state.CheckScope(env, caller.Actor, batch); denied != nil {
				out.Warnings = append(out.Warnings, &hoistv1.ManifestWarning{
					Kind:    "scope",
					Message: "you could not apply these changes: " + errorText(denied),
				})
			}
			err = m.reserve(ctx, claim, batch)
		}
		if err == nil {
			after, err = state.AfterCommands(env, caller.Actor, batch.Commands)
		}
		if err == nil {
			if invalid := invalidValues(ctx, env, after); invalid != nil {
				err = invalid
			}
		}
		if err == nil {
			out.Effect = describeEffect(state, fsm.EffectBetween(env, after))
			warnings = withFlagWarnings(m.checker.Review)(ctx, state, impact.Write{
				Before:   env,
				After:    after,
				Revision: state.Index() + 1,
				Authors:  []model.Actor{caller.Actor},
			})
		} else {
			warnings = problem.List{problem.New(problem.PartialData,
				"the changes were not checked against clients, because applying them would fail: %s", errorText(err))}
		}
	}
	for _, message := range warnings.Strings() {
		out.Warnings = append(out.Warnings, &hoistv1.ManifestWarning{Kind: "clients", Message: message})
	}
	switch {
	case !withImpact:
		return nil
	case err != nil:
		out.Impact = &hoistv1.PreviewResponse{Gaps: []string{"nothing was compared, because applying the changes would fail"}}
		return nil
	}
	out.Impact, err = m.previews.run(ctx, caller, batch.Scope, func() (impact.Comparison, error) {
		return impact.NewComparison(state, env, after, nil), nil
	})
	return err
}

// manifestCommands returns the commands that make env match the content, after the checks that its templates need.
func (m Manifests) manifestCommands(scope model.Scope, env *fsm.Environment, content fsm.Content, prune bool) ([]fsm.Command, error) {
	if flags, segments := env.Len(); prune && content.StatesTemplates &&
		len(content.Flags)+len(content.Segments) == 0 && flags+segments > 0 {
		return nil, FieldProblem("/prune", "manifest.prune",
			"the files declare only templates, so pruning would delete every flag and segment; "+
				"apply them together with the flag files, or delete a template with `hoist template delete`")
	}
	commands := fsm.Diff(scope, env, content, prune)
	if err := patternlimit.Check(m.store.State(), commands...); err != nil { // a diff compiles them too
		return nil, err
	}
	for _, c := range commands {
		put, ok := c.(fsm.PutTemplate)
		if !ok {
			continue
		}
		_, err := m.checkTemplate(scope.Tenant, put.Template)
		if problems, ok := errors.AsType[evaluator.Problems](err); ok {
			return nil, PrefixProblems("/templates/"+put.Template.Key, problems)
		} else if err != nil {
			return nil, err
		}
	}
	return commands, nil
}
