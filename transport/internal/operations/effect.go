package operations

import (
	"cmp"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/explain/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/changereview"
	"github.com/hoistflags/hoist/transport/internal/warnings"
)

const (
	// maxQuickFlags limits the flags that an effect examines where it must be quick: for each version of a history, and for a kill, unless
	// it kills more flags than that.
	maxQuickFlags = 20
)

func encodeEffect(e *effect.Effect) *hoistv1.Effect {
	m := &hoistv1.Effect{Summary: e.Summary, FlagCount: uint32(e.Count), Partial: !e.Complete, Notes: e.Notes, Title: e.Title(),
		StoppedRequests: e.StoppedRequests}
	for _, r := range e.Rows() {
		m.Rows = append(m.Rows, &hoistv1.EffectRow{Flag: r.Flag, Start: optionalTimestamp(r.Start), End: optionalTimestamp(r.End),
			Event: r.Event, Who: r.Who, Before: r.Before, After: r.After, Sentence: r.Sentence, Details: r.Details, Folded: r.Folded})
	}
	for _, f := range e.Flags {
		m.Flags = append(m.Flags, &hoistv1.FlagEffect{Key: f.Key, Sentence: f.Sentence, Owners: f.Owners, Events: f.Events,
			Through: f.Through, Routes: f.Routes})
	}
	return m
}

func optionalTimestamp(t time.Time) *timestamppb.Timestamp {
	if t.IsZero() {
		return nil
	}
	return timestamppb.New(t)
}

func describeEffect(state *fsm.State, write *fsm.WriteEffect) *hoistv1.Effect {
	return encodeEffect(effect.Describe(state, write, effect.Options{}))
}

// receiptOptions limits the effect in the response to a committed write.
func receiptOptions(w *checkedWrite, receipt *hoistv1.Receipt) effect.Options {
	switch {
	case receipt.GetDryRun():
		return effect.Options{}
	case w.LacksHolds: // a timeline would begin with the same verdicts that have just taken too long, and cannot be interrupted there
		return effect.Options{Deadline: time.Now()}
	case w.IsUrgent:
		return effect.Options{Limit: max(maxQuickFlags, int(receipt.GetItems())), Deadline: time.Now().Add(warnings.UrgentEffectWait)}
	}
	return effect.Options{Deadline: time.Now().Add(warnings.EffectWait)}
}

// receiptEffect returns the effect of a write that changed flags, segments or routes, or of the change request that it leaves pending.
func receiptEffect(caller auth.Caller, w *checkedWrite, receipt *hoistv1.Receipt) *hoistv1.Effect {
	if receipt.GetReplayed() && !w.IsUrgent {
		return nil // it is not stored, and only the effect of a stop is worth reading from the histories
	}
	t, state := w.Target, w.After
	env, ok := state.Environment(t.Tenant, t.Environment)
	if !receipt.GetChanged() || caller.May(auth.Permission{Verb: fsm.VerbReadConfig}, t.Environment) != nil {
		return nil
	}
	if !ok {
		return deletedEnvironmentEffect(w)
	}
	options := receiptOptions(w, receipt)
	if receipt.GetItems() == 0 {
		if c, ok := w.ChangeRequest(env, receipt); ok && changereview.HasPreview(c) && (w.ChecksClients || c.Kind == fsm.ChangeEdit) {
			return previewEffect(w.Preview.Of(state, env, c), options)
		}
		if before, ok := w.EnvironmentBefore(); ok && t.Object == model.ObjectChange && isCancelledWhileScheduled(before, env, t.Key) {
			options.Cancelled = t.Key
			return encodeEffect(effect.Describe(w.Before, fsm.EffectBetween(before, before), options))
		}
		if t.Object != model.ObjectRoute {
			return nil
		}
	}
	write := env.EffectAt(receipt.GetRevision())
	if before, ok := w.EnvironmentBefore(); ok && (t.Object == model.ObjectRoute || w.prunedFlagsAlone(before, env)) {
		// No history has a deleted route, or the overrides of a deleted flag.
		write = fsm.EffectBetween(before, env)
	} else if item := w.ItemEffect(); item != nil {
		write = item
	} else if c, ok := env.Change(t.Key); ok && t.Object == model.ObjectChange {
		options.Promoted = c.Kind == fsm.ChangePromotion
	}
	return encodeEffect(effect.Describe(state, write, options))
}

// isCancelledWhileScheduled reports whether a change request or promotion is scheduled before a write, and cancelled or rejected after it.
func isCancelledWhileScheduled(before, after *fsm.Environment, id string) bool {
	was, existed := before.Change(id)
	is, exists := after.Change(id)
	return existed && exists && was.Status == fsm.ChangeScheduled && (is.Status == fsm.ChangeCancelled || is.Status == fsm.ChangeRejected)
}

// deletedEnvironmentEffect returns the effect of a write that deleted its environment, or nil for any other write.
func deletedEnvironmentEffect(w *checkedWrite) *hoistv1.Effect {
	before, existed := w.EnvironmentBefore()
	if !existed || w.Target.Object != model.ObjectEnvironment {
		return nil
	}
	var keys []string
	for _, f := range before.Flags() {
		keys = append(keys, f.Key)
	}
	return encodeEffect(effect.OfDeletedEnvironment(keys))
}

// previewEffect returns what the request would do now, or what it did, or nil if that is not known.
func previewEffect(p *changereview.Preview, options effect.Options) *hoistv1.Effect {
	c := p.Change
	revision := c.Executed
	switch {
	case p.After != nil:
		options.Request = c
		return encodeEffect(effect.Describe(p.State, fsm.EffectBetween(p.Before, p.After), options))
	case changereview.IsPending(c) && c.Oversized():
		return encodeEffect(effect.Unexamined())
	case c.AwaitsRollback():
		return nil // the effect of the promotion would be the opposite
	case c.Kind == fsm.ChangeReview:
		revision = c.Base
	}
	if write := p.Before.EffectAt(revision); revision > 0 && write.WroteItems() {
		options.WrittenAt, options.Promoted = cmp.Or(c.ExecutedAt, c.CreatedAt), c.Kind == fsm.ChangePromotion
		return encodeEffect(effect.Describe(p.State, write, options))
	}
	return nil
}

// VersionEffects returns the effect of each version of a flag or segment, or nil for a version that is too old.
func VersionEffects(state *fsm.State, env *fsm.Environment, object model.ObjectKind, key string, versions []fsm.Version) []*hoistv1.Effect {
	effects := make([]*hoistv1.Effect, len(versions))
	for i, v := range versions {
		if _, kept := env.AuthorAt(object, key, v.Revision); !kept {
			continue
		}
		e := effect.Describe(state, env.EffectAt(v.Revision).Of(object, key), effect.Options{Limit: maxQuickFlags, WrittenAt: v.At})
		if !slices.ContainsFunc(e.Flags, func(f effect.Flag) bool {
			return f.Key == key && (f.Sentence == effect.Unknown || f.Sentence == effect.UnknownCreation)
		}) {
			effects[i] = encodeEffect(e)
		}
	}
	return effects
}
