package operations

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/duration"
	"github.com/hoistflags/hoist/internal/phrase"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
)

// guardNotes is what prepareGuard passes on to the receipt.
type guardNotes struct {
	expected bool // a guard was requested for this entry, and not for the later one that applies a change request
	warnings []string

	environment string       // of a write that accepts a guard, or ""
	objects     namedObjects // what that write asks for
}

// prepareGuard sets the guard options of a proposal, and tests the metrics of a requested guard. The policy's default is not tested, so a
// provider outage does not block writes. Errors are not stored under the request ID, because a retry may succeed.
func (wr *writer) prepareGuard(ctx context.Context, req Request, p *fsm.Proposal, cmd fsm.Command) error {
	text, template := req.Options.GetGuard(), req.Options.GetGuardTemplate()
	if _, mayStoreGuard := cmd.(fsm.TransitionChange); text == "" && template == "" && !mayStoreGuard {
		return nil
	}
	if onlyKillsFlagsOrRollouts(cmd) {
		if text != model.GuardOff {
			req.guard.warnings = []string{"the guard is ignored: a kill is never reverted automatically"}
		}
		return nil
	}
	options, err := parseGuardOptions(text, template)
	if err != nil {
		return err
	}
	unsupported := wr.store.State().CheckGuardsSupported()
	switch {
	case options == nil:
	case options.For == 0 && (unsupported != nil || !fsm.Guardable(cmd)):
		return nil // there is no default to override
	case options.For > 0:
		if err := wr.awaitAcknowledged(ctx); err != nil { // the template may be new
			return err
		}
		if err := wr.store.State().CheckGuardsSupported(); err != nil {
			return err
		}
	}
	if p.Guard = options; !fsm.Guardable(cmd) {
		return nil // the state machine rejects the options
	}
	state, target := wr.store.State(), fsm.TargetOf(cmd)
	if fsm.Can(state, p.Actor, cmd.Verb(), target) != nil {
		return nil // it also rejects the caller, who must not learn about templates or cause queries
	}
	g, err := state.RequestedGuard(cmd, options)
	if g == nil {
		return err
	}
	prober, ok := wr.plans.(guardProber)
	if !ok {
		return &model.Error{Kind: apierror.KindUnimplemented, Op: cmd.Verb(), Detail: "this server cannot guard writes"}
	}
	req.guard.expected = fsm.StartsGuard(cmd)
	req.guard.warnings, err = prober.ProbeGuard(ctx, target.Environment, g)
	if problems, ok := errors.AsType[model.Problems](err); ok {
		return &model.Error{
			Kind:     model.KindInvalid,
			Op:       cmd.Verb(),
			Target:   target.String(),
			Problems: problems,
			Detail:   "the guard cannot run, so nothing was written",
		}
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

// reportGuard adds the guard that a write started to its receipt, or else what became of the requested guard.
func (wr *writer) reportGuard(ctx context.Context, req Request, builder commandBuilder, m *hoistv1.Receipt) {
	m.Warnings = append(m.Warnings, req.guard.warnings...)
	if m.GetDryRun() {
		m.Warnings = append(m.Warnings, simulatedGuardWarnings(req)...)
		return
	}
	if env, g, ok := wr.store.State().Guard(req.Caller.Tenant, model.GuardID(m.GetRevision())); ok {
		if g.EndRevision == g.Revision { // the tested metrics cannot revert the write
			m.Warnings = m.Warnings[:len(m.Warnings)-len(req.guard.warnings)]
		}
		m.GuardId, m.Warnings = g.ID, append(m.Warnings, unmeasuredWarnings(g)...)
		if g.Suspect != "" && g.EndRevision != g.Revision && !req.guard.expected &&
			!m.GetReplayed() { // a requested guard was tested before the write
			m.Warnings = append(m.Warnings, wr.suspectWarnings(ctx, env.Key(), g)...)
		}
		return
	}
	if !m.GetChanged() && m.GetChangeId() == "" { // no guard starts, so the tested metrics revert nothing
		m.Warnings = m.Warnings[:len(m.Warnings)-len(req.guard.warnings)]
	}
	if m.GetItems() == 0 && m.GetChangeId() == "" {
		wr.reportEarlierGuards(req, builder, m)
	}
	if req.guard.expected && m.GetChanged() && len(m.GetEarlierGuardIds()) == 0 {
		m.Warnings = append(m.Warnings, "no guard was started: the write changed no flag, config or segment")
	}
}

// unmeasuredWarnings reports the parts of a write that its guard cannot measure.
func unmeasuredWarnings(g *model.Guard) []string {
	switch {
	case len(g.Unmeasured) == 0:
		return nil
	case g.EndRevision == g.Revision:
		return []string{phrase.NotMeasured + fsm.Reword(g.Reason)}
	}
	first := slices.Min(slices.Collect(maps.Keys(g.Unmeasured)))
	return []string{"a part of the write is not measured, because users cannot get it yet: " + fsm.Reword(g.Unmeasured[first])}
}

// simulatedGuardWarnings returns the warnings about the guard that a dry run has started.
func simulatedGuardWarnings(req Request) []string {
	state := req.checked.simulated
	if state == nil {
		return nil
	}
	_, g, ok := state.Guard(req.Caller.Tenant, model.GuardID(state.Index()))
	if !ok {
		return nil
	}
	warnings := unmeasuredWarnings(g)
	if g.Suspect != "" && g.Status == model.GuardRunning {
		warnings = append(warnings, fsm.Reword(g.Suspect)+
			", so its guard would revert it even for a metric that is already failing; to keep it, write with --guard off")
	}
	return warnings
}

// suspectProbeTimeout limits how long suspectWarnings delays the response to a write that is already applied.
const suspectProbeTimeout = 2 * time.Second

// suspectWarnings warns of the metrics that are about to revert a write which no baseline excuses.
func (wr *writer) suspectWarnings(ctx context.Context, environment string, g *model.Guard) []string {
	prober, ok := wr.plans.(guardProber)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, suspectProbeTimeout)
	defer cancel()
	warnings, err := prober.ProbeGuard(ctx, environment, g)
	if err != nil {
		return []string{"the metrics of guard " + g.ID + " could not be tested: " + err.Error()}
	}
	return warnings
}
