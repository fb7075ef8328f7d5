package operations

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/internal/explain/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// This file lets the reductions in an apply of a reviewed binding take effect while the rest of the files waits for an approval.

// runStops are the edits of an apply that only move users to the off variant.
type runStops struct {
	immediate []fsm.Command // they are new since the pipeline's previous run, and can be written alone
	partial   []string      // the nodes of the immediate stops whose flags have other edits too
	waiting   []string      // the keys of the flags whose stops cannot be written alone
}

// writeStopsFirst writes the stops of an apply that would otherwise wait for an approval, and returns a warning for each of its stops. It
// returns the plan too if that is still valid.
func (m Manifests) writeStopsFirst(
	ctx context.Context, req Request, files fsm.Content, r *hoistv1.ApplyRequest,
) (valid *filesPlan, found []*hoistv1.ManifestWarning, err error) {
	o := req.Options
	if !m.store.State().IsReviewed(req.Caller.Actor) || r.GetDirectEdit() || o.GetStartAt() != "" || opensRequest(o) && !o.GetAutoApply() {
		return nil, nil, nil // a request without auto_apply is meant to wait
	}
	if err := m.awaitAcknowledged(ctx); err != nil {
		return nil, nil, err
	}
	p, err := m.planFiles(ctx, m.store.State(), req.Caller, files, r, o.GetConfirmed())
	if err != nil {
		return nil, nil, nil //nolint:nilerr // the write plans again, and reports the error unless it is a retry
	}
	stops := p.findStops(o != nil && o.ExpectedRevision != nil)
	if len(stops.immediate)+len(stops.waiting) == 0 || o.GetChangeId() == "" && !m.needsApproval(ctx, &p) {
		return &p, nil, nil
	}
	for _, key := range stops.waiting {
		found = append(found, &hoistv1.ManifestWarning{Kind: drift.WarningWaitingStop, Flag: key, Message: fmt.Sprintf(
			"the reduction of flag %s cannot be separated from the edits that need an approval; to turn the flag off now: "+
				"hoist flag kill %s -e %s", key, key, p.env.Key())})
	}
	if len(stops.immediate) == 0 {
		return &p, found, nil
	}
	req.Options = &hoistv1.WriteOptions{Comment: o.GetComment(), DryRun: o.GetDryRun(), KeepPlans: new(o.GetKeepPlans()), OmitEffect: true}
	receipt, err := m.writeStops(ctx, req, &p, stops)
	if err != nil {
		return nil, nil, err
	}
	for _, c := range stops.immediate {
		key, outcome := fsm.TargetOf(c).Key, "is in effect already"
		if o.GetDryRun() {
			outcome = "would take effect at once"
		}
		found = append(found, &hoistv1.ManifestWarning{Kind: drift.WarningWrittenStop, Flag: key,
			Message: fmt.Sprintf("the reduction of flag %s needs no approval, and %s", key, outcome)})
	}
	for _, text := range receipt.GetWarnings() { // such as the plans that the stops hold
		found = append(found, &hoistv1.ManifestWarning{Kind: drift.WarningWrittenStop, Message: text})
	}
	return nil, found, nil
}

// writeStops writes the immediate stops of a plan. The state machine lets only reductions of definitions pass as a reviewed apply, so the
// aborts that they need are a write of their own.
func (m Manifests) writeStops(ctx context.Context, req Request, p *filesPlan, stops runStops) (*hoistv1.Receipt, error) {
	batch := p.batchOf(stops)
	aborts := slices.DeleteFunc(slices.Clone(p.commands), func(c fsm.Command) bool {
		abort, isAbort := c.(fsm.TransitionRollout)
		r, exists := p.env.Rollout(abort.ID)
		writesItsFlag := func(stop fsm.Command) bool { return fsm.TargetOf(stop).Key == r.Flag }
		return !isAbort || !exists || !slices.ContainsFunc(stops.immediate, writesItsFlag)
	})
	if len(aborts) > 0 {
		receipt, err := m.write(ctx, req, fixedCommand(fsm.Batch{Scope: p.scope, Since: batch.Since, Commands: aborts}))
		if err != nil || receipt.GetDryRun() { // the reductions cannot be tried without the aborts
			return receipt, err
		}
		batch.Since = receipt.GetRevision()
	}
	return m.write(ctx, req, fixedCommand(batch))
}

// needsApproval reports whether a reviewed binding may not write a plan directly.
func (m Manifests) needsApproval(ctx context.Context, p *filesPlan) bool {
	id, err := requestID(nil)
	if err == nil {
		err = m.tryReviewedApply(ctx, p.state, p.env, fsm.Proposal{RequestID: id, Actor: p.options.Actor}, p.batch(false))
	}
	rejection, ok := errors.AsType[*model.Error](err)
	return ok && rejection.Kind == model.KindProtected
}

// findStops separates the stops of a plan from its other commands. A conditional apply stays whole, because its condition covers all of it.
func (p *filesPlan) findStops(isConditional bool) (stops runStops) {
	previous := p.previousRun()
	var edits []fsm.Command // since that run
	for _, c := range p.commands {
		edit, isWhole := p.editSince(previous[recordNode(c)], c)
		if edit == nil {
			if p.stopIn(c) != nil {
				stops.waiting = append(stops.waiting, fsm.TargetOf(c).Key)
			}
			continue
		}
		edits = append(edits, edit)
		if stop := p.stopIn(edit); stop != nil {
			stops.immediate = append(stops.immediate, stop)
			if !isWhole || stop.Verb() != c.Verb() {
				stops.partial = append(stops.partial, recordNode(c))
			}
		}
	}
	// A run that also gives a feature may swap two features, and half of a swap is harmful.
	if len(stops.immediate) > 0 && (isConditional || !p.env.OnlyReducesExposure(stops.immediate) || p.givesFeature(edits)) {
		for _, c := range stops.immediate {
			stops.waiting = append(stops.waiting, fsm.TargetOf(c).Key)
		}
		stops.immediate = nil
	}
	stops.waiting = slices.DeleteFunc(stops.waiting, func(key string) bool { return model.Killed(p.env.Overrides(key)) })
	return stops
}

// previousRun returns by node what the pipeline's last request would write, unless that has been applied.
func (p *filesPlan) previousRun() map[string]fsm.Command {
	commands, requests := map[string]fsm.Command{}, p.env.Changes()
	at := slices.IndexFunc(requests, func(c *fsm.Change) bool { return c.Files && model.SameApprover(c.Author, p.options.Actor) })
	if at >= 0 && (requests[at].Open() || requests[at].Status == fsm.ChangeRejected) {
		for _, c := range requests[at].Commands() {
			commands[recordNode(c)] = c
		}
	}
	return commands
}

// editSince returns what a command adds to an earlier one for the same item, as a command on the stored item, or nil if it adds nothing.
// earlier may be nil. isWhole reports that the result writes all that the command does.
func (p *filesPlan) editSince(earlier, c fsm.Command) (edit fsm.Command, isWhole bool) {
	if earlier == nil {
		return c, true
	}
	stored, exists := p.env.Flag(fsm.TargetOf(c).Key)
	var was, is *evaluator.Flag
	if exists {
		was, is = writtenFlag(stored.Flag(), earlier), writtenFlag(stored.Flag(), c)
	}
	switch {
	case was == nil || is == nil:
		if isSameCommand(earlier, c) {
			return nil, false
		}
		return c, true
	case len(merge.FlagDifferences(was, is)) == 0:
		return nil, false
	}
	merged, _ := merge.Flag(merge.Edit[evaluator.Flag]{Base: was, Edited: is, HasStableRuleIDs: true},
		[]merge.Write[evaluator.Flag]{{Definition: stored.Flag()}}) // the edit wins each conflict
	if len(merge.FlagDifferences(merged, is)) == 0 || len(merged.Check()) > 0 {
		return c, true
	}
	if len(merge.FlagDifferences(stored.Flag(), merged)) == 0 { // it only withdraws a part of the earlier command
		return nil, false
	}
	return fsm.PutFlag{Scope: p.scope, Flag: merged}, false
}

// writtenFlag returns a stored flag after a command, or nil if the command does not edit its definition.
func writtenFlag(stored *evaluator.Flag, c fsm.Command) *evaluator.Flag {
	switch c := c.(type) {
	case fsm.PutFlag:
		return c.Flag.WithRanges(stored)
	case fsm.SetEnabled:
		stored.Enabled = c.Enabled
		return stored
	}
	return nil
}

func isSameCommand(a, b fsm.Command) bool {
	first, errA := fsm.EncodeCommand(a)
	second, errB := fsm.EncodeCommand(b)
	return errA == nil && errB == nil && bytes.Equal(first, second)
}

// stopIn returns a command if it only moves users to the off variant, or else the disable that it contains, or else nil.
func (p *filesPlan) stopIn(c fsm.Command) fsm.Command {
	if p.env.OnlyReducesExposure([]fsm.Command{c}) {
		return c
	}
	if put, isPut := c.(fsm.PutFlag); isPut && !put.Flag.Enabled {
		if stored, exists := p.env.Flag(put.Flag.Key); exists && stored.Flag().Enabled {
			return fsm.SetEnabled{Scope: p.scope, Key: put.Flag.Key}
		}
	}
	return nil
}

// givesFeature reports whether some commands give a feature to a user. It reports true if that is unknown.
func (p *filesPlan) givesFeature(commands []fsm.Command) bool {
	const maxExaminedFlags = 1000
	if fsm.Check(fsm.Batch{Scope: p.scope, Commands: commands}) != nil {
		return true
	}
	after, err := p.state.AfterCommands(p.env, p.options.Actor, commands)
	if err != nil {
		return true
	}
	if p.env.OnlyReducesExposure(commands) {
		return false
	}
	write := fsm.EffectBetween(p.env, after)
	affected, isComplete := write.Affected(maxExaminedFlags)
	return !isComplete || slices.ContainsFunc(affected, func(f fsm.AffectedFlag) bool { return effect.GivesFeature(write, f.Key) })
}

// batchOf returns the write of the immediate stops. A flag whose other edits still wait keeps its record.
func (p *filesPlan) batchOf(stops runStops) fsm.Batch {
	record := &drift.Record{Applier: p.options.Applier}
	isWritten := map[string]bool{}
	for _, c := range stops.immediate {
		isWritten[recordNode(c)] = true
	}
	for _, it := range p.items {
		if slices.Contains(stops.partial, it.Node) {
			record.Entries = append(record.Entries, drift.Entry{Node: it.Node, IsStart: true})
		} else if it.Entry != nil && isWritten[it.Node] {
			record.Entries = append(record.Entries, *it.Entry)
		}
	}
	return fsm.Batch{Scope: p.scope, Since: p.env.Revision(), Commands: stops.immediate, Files: true, Record: record}
}
