package operations

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/rollout/provider/access"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/internal/problem"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

// guardNotes is what prepareGuard passes on to the receipt.
type guardNotes struct {
	expected  bool // a guard was requested for this entry, and not for the later one that applies a change request
	warnings  problem.List
	requested *model.Guard // a prototype of the requested guard, or nil

	environment string       // of a write that accepts a guard, or ""
	objects     namedObjects // what that write asks for
}

// prepareGuard sets the guard options of a proposal, and tests the metrics of a requested guard. The policy's default is not tested, so a
// provider outage does not block writes. Errors are not stored under the request ID, because a retry may succeed.
func (wr *writer) prepareGuard(ctx context.Context, w *checkedWrite, p *fsm.Proposal, cmd fsm.Command) error {
	text, template := w.request.Options.GetGuard(), w.request.Options.GetGuardTemplate()
	if _, mayStoreGuard := cmd.(fsm.TransitionChange); text == "" && template == "" && !mayStoreGuard {
		return nil
	}
	if onlyKillsFlagsOrRollouts(cmd) {
		if text != model.GuardOff {
			w.guard.warnings = warnings.OfGuard("", "the guard is ignored: a kill is never reverted automatically")
		}
		return nil
	}
	options, err := parseGuardOptions(text, template)
	if err != nil {
		return err
	}
	switch {
	case options == nil:
	case options.For == 0 && !fsm.Guardable(cmd):
		return nil // there is no default to override
	case options.For > 0:
		if err := wr.awaitAcknowledged(ctx); err != nil { // the template may be new
			return err
		}
	}
	p.Guard = options
	if !fsm.Guardable(cmd) {
		return nil // the state machine rejects the options
	}
	state, target := wr.store.State(), fsm.TargetOf(cmd)
	if fsm.Can(state, p.Actor, cmd.Verb(), target) != nil {
		return nil // it also rejects the caller, who must not learn about templates or cause queries
	}
	g, err := state.RequestedGuard(cmd, options)
	if g == nil && template == "" {
		return adviseRolloutForGuard(state, cmd, err)
	}
	if g == nil {
		return err
	}
	prober, ok := wr.plans.(guardProber)
	if !ok {
		return &model.Error{Kind: apierror.KindUnimplemented, Op: cmd.Verb(), Detail: "this server cannot guard writes"}
	}
	w.guard.requested = g
	ctx = access.ForTenant(ctx, target.Tenant)
	var probed []string
	if sampler, ok := prober.(baselineProber); ok && fsm.StartsGuard(cmd) {
		env, _ := state.Environment(target.Tenant, target.Environment) // it has the guard's template
		p.Baselines, probed, err = sampler.ProbeBaselines(ctx, state, env, g)
	} else {
		probed, err = prober.ProbeGuard(ctx, target.Environment, g)
	}
	w.guard.expected, w.guard.warnings = fsm.StartsGuard(cmd), warnings.OfGuard("", probed...)
	if problems, ok := errors.AsType[model.Problems](err); ok {
		return target.Annotate(&model.Error{
			Kind:     model.KindInvalid,
			Op:       cmd.Verb(),
			Problems: problems,
			Detail:   "the guard cannot run, so nothing was written",
		})
	}
	return err
}

// onlyKillsFlagsOrRollouts reports whether the command kills flags or rollouts and does nothing else.
func onlyKillsFlagsOrRollouts(cmd fsm.Command) bool {
	switch c := cmd.(type) {
	case fsm.Kill, fsm.KillRollouts:
		return true
	case fsm.Batch:
		return len(c.Commands) > 0 && !slices.ContainsFunc(c.Commands, func(inner fsm.Command) bool {
			return !onlyKillsFlagsOrRollouts(inner)
		})
	}
	return false
}

// parseGuardOptions returns nil if the caller specified no guard.
func parseGuardOptions(text, template string) (*model.GuardOptions, error) {
	if text == "" && template == "" {
		return nil, nil
	}
	length, err := ParseGuardDuration("/guard", text)
	if err != nil {
		return nil, err
	}
	if length == 0 && template != "" {
		return nil, FieldProblem("/guard", "guard.duration", "a guard template needs a guard duration, such as 15m")
	}
	o := &model.GuardOptions{For: length, Template: template}
	if problems := o.Check("/guard"); len(problems) > 0 {
		return nil, problems
	}
	return o, nil
}

// ParseGuardDuration returns 0 for "off" and for the empty string.
func ParseGuardDuration(field, text string) (model.Duration, error) {
	if text == "" || text == model.GuardOff {
		return 0, nil
	}
	d, err := duration.Parse(text)
	if err != nil || d.Milliseconds() == 0 {
		return 0, FieldProblem(field, "guard.duration",
			"invalid guard "+strconv.Quote(text[:min(len(text), 64)])+": expected a duration such as 15m, or off")
	}
	return model.Duration(d.Milliseconds()), nil
}

// reportGuard adds the guard that a write started to its receipt, and completes the warnings about guards. So far those hold the results
// of testing the metrics, which matter only if a guard can revert the write.
func (wr *writer) reportGuard(ctx context.Context, w *checkedWrite) {
	m, notes := w.Receipt, &w.guard
	if m.GetDryRun() {
		if _, g, ok := w.After.Guard(w.request.Caller.Tenant, model.GuardID(w.After.Index())); ok && m.GetChanged() {
			notes.warnings = append(notes.warnings, warnings.OfSimulatedGuard(g)...)
			if g.Status == model.GuardRunning {
				m.GuardDuration = model.Duration(g.Until - g.Started).String()
			}
		}
		return
	}
	if env, g, ok := w.After.Guard(w.request.Caller.Tenant, model.GuardID(m.GetRevision())); ok {
		if g.EndRevision == g.Revision {
			notes.warnings = nil
		}
		m.GuardId, notes.warnings = g.ID, append(notes.warnings, warnings.Unmeasured(g)...)
		if g.Suspect != "" && g.EndRevision != g.Revision && !notes.expected && !m.GetReplayed() { // a requested guard was tested already
			notes.warnings = append(notes.warnings, wr.suspectWarnings(access.ForTenant(ctx, env.Tenant()), env.Key(), g)...)
		}
		return
	}
	if !m.GetChanged() && m.GetChangeId() == "" {
		notes.warnings = nil
	}
	if m.GetChangeId() == "" {
		reportEarlierGuards(w)
	}
	if notes.expected && m.GetChanged() && len(m.GetEarlierGuardIds()) == 0 {
		notes.warnings = append(
			notes.warnings,
			warnings.OfGuard("", "no guard was started: the write changed no flag, config or segment")...)
	}
}

// suspectProbeTimeout limits how long suspectWarnings delays the response to a write that is already applied.
const suspectProbeTimeout = 2 * time.Second

// suspectWarnings warns of the metrics that are about to revert a write which no baseline excuses.
func (wr *writer) suspectWarnings(ctx context.Context, environment string, g *model.Guard) problem.List {
	prober, ok := wr.plans.(guardProber)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, suspectProbeTimeout)
	defer cancel()
	found, err := prober.ProbeGuard(ctx, environment, g)
	if err != nil {
		return warnings.OfGuard(g.ID, "the metrics of guard "+g.ID+" could not be tested: "+err.Error())
	}
	return warnings.OfGuard(g.ID, found...)
}
