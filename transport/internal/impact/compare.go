package impact

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/explain/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/source"
	"github.com/hoistflags/hoist/transport/wire"
)

const (
	// maxListed limits each list of a report.
	maxListed = 200
	// A report on many flags or expensive rules covers fewer users, and says so.
	maxComparisons = 1_000_000 // of one flag for one user
	compareTime    = 2 * time.Second
)

// Comparison selects the results to compare.
type Comparison struct {
	Before, After *evaluator.Snapshot
	Flags         []string       // sorted
	Examples      bool           // list affected users with their targeting keys
	Effect        *effect.Effect // nil if it is not known

	later []laterComparison
}

// laterComparison has the snapshots in which one flag differs after a schedule, a rollout or the end of a kill.
type laterComparison struct {
	flag          string
	before, after *evaluator.Snapshot
}

// NewComparison compares all flags that a previewed write affects. request is nil unless the write is a change request.
func NewComparison(state *fsm.State, before, after *fsm.Environment, request *fsm.Change) Comparison {
	write := fsm.EffectBetween(before, after)
	c := ComparisonOf(before, after, write, effect.Describe(state, write, effect.Options{Request: request}))
	if c.Effect.IsDeferred {
		c.moveToStart(state, before, request)
	}
	return c
}

// ComparisonOf is NewComparison for an immediate write whose effect is described already.
func ComparisonOf(before, after *fsm.Environment, write *fsm.WriteEffect, described *effect.Effect) Comparison {
	c := Comparison{Before: before.Snapshot(), After: after.Snapshot(), Flags: affectedKeys(write)}
	c.AddEffect(described)
	return c
}

// moveToStart makes c the comparison at the start time of a request. It keeps c as it is if that moment cannot be computed.
func (c *Comparison) moveToStart(state *fsm.State, env *fsm.Environment, request *fsm.Change) {
	flags := slices.Clone(c.Flags)
	for _, f := range c.Effect.Flags { // a request that reverses an earlier one differs in nothing from today
		flags = append(flags, f.Key)
	}
	before, after, ok := effect.AtStart(state, env, request, flags...)
	if !ok {
		return
	}
	c.Before, c.After, c.Flags, c.later = before.Snapshot(), after.Snapshot(), slices.Compact(slices.Sorted(slices.Values(flags))), nil
	for _, key := range c.Flags {
		c.later = append(c.later, laterComparison{key, c.Before, c.After})
	}
}

// AddEffect sets Effect, and adds its later stages to the comparison.
func (c *Comparison) AddEffect(described *effect.Effect) {
	c.Effect = described
	for _, f := range c.Effect.Flags {
		if _, compared := slices.BinarySearch(c.Flags, f.Key); !compared {
			continue
		}
		for _, stage := range f.Later {
			c.later = append(c.later, laterComparison{f.Key, stage.Before, stage.After})
		}
	}
}

func sameResult(a, b evaluator.Result) bool {
	return a.HasValue == b.HasValue && a.Value.Equal(b.Value) && a.Variant == b.Variant
}

// group is the key by which a report groups users.
type group struct{ flag, beforeRule, rule, reason, before, after string }

// Run evaluates the flags for each context before and after. It fails only if ctx ends.
func (c Comparison) Run(ctx context.Context, sample Sample) (*hoistv1.PreviewResponse, error) {
	out := &hoistv1.PreviewResponse{Gaps: sample.Gaps}
	groups, flags, origins := map[group]uint32{}, map[string]uint32{}, map[source.Origin]uint32{}
	laterFlags := map[string]uint32{}
	isDeferred := c.Effect != nil && c.Effect.IsDeferred
	if len(c.later) > 0 || isDeferred {
		out.ChangedLater = new(uint32)
	}
	if e := c.Effect; e != nil && (!e.Complete || e.Count > len(e.Flags)) {
		out.Gaps = append(out.Gaps, fmt.Sprintf("what happens later was compared for only %d flags", len(e.Flags)))
	}
	visible := slices.DeleteFunc(slices.Clone(c.Flags), func(key string) bool { return !c.isClientVisible(key) })
	if len(visible) == 0 && len(c.Flags) > 0 {
		sample.Contexts = slices.DeleteFunc(slices.Clone(sample.Contexts), func(r source.RecentContext) bool { return r.ClientToken })
	}
	begun, batch := time.Now(), make([]comparedUser, 0, batchSize)
	for _, recent := range sample.Contexts {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		if int(out.GetPeople())*len(c.Flags) >= maxComparisons {
			out.Gaps = append(out.Gaps, fmt.Sprintf("only %d of %d contexts were compared, because %d flags are affected",
				out.GetPeople(), len(sample.Contexts), len(c.Flags)))
			break
		}
		if time.Since(begun) >= compareTime {
			out.Gaps = append(out.Gaps,
				fmt.Sprintf("only %d of %d contexts were compared within the time limit", out.GetPeople(), len(sample.Contexts)))
			break
		}
		var user evaluator.Context
		if evaluator.ParseContext(recent.JSON, &user) != nil { // a server of another release recorded it
			continue
		}
		out.People++
		origins[recent.Origin]++
		readable := c.Flags
		if recent.ClientToken {
			readable = visible
		}
		if c.countLater(&user, readable, laterFlags) {
			*out.ChangedLater++
		}
		if batch = append(batch, comparedUser{context: &user, isClient: recent.ClientToken}); len(batch) == batchSize {
			c.countChanges(batch, groups, out)
			batch = batch[:0]
		}
	}
	c.countChanges(batch, groups, out)
	for g, users := range groups {
		flags[g.flag] += users
	}
	sortKey := func(g group) []string { return []string{g.flag, g.rule, g.before, g.after, g.beforeRule, g.reason} }
	isNew := func(key string) bool { return c.changeOf(key) == "added" }
	for _, g := range largest(groups, sortKey, func(g group) bool { return isNew(g.flag) }) {
		out.Groups = append(out.Groups, &hoistv1.PreviewedGroup{Flag: g.flag, RuleId: g.rule, BeforeRuleId: g.beforeRule, Reason: g.reason,
			Before: g.before, After: g.after, People: groups[g]})
	}
	for _, key := range largest(flags, func(key string) []string { return []string{key} }, isNew) {
		out.Flags = append(out.Flags, &hoistv1.PreviewedFlag{Key: key, People: flags[key], Change: c.changeOf(key)})
	}
	for _, key := range largest(laterFlags, func(key string) []string { return []string{key} }, isNew) {
		out.LaterFlags = append(out.LaterFlags, &hoistv1.PreviewedFlag{Key: key, People: laterFlags[key], Change: c.laterChangeOf(key)})
	}
	for _, o := range largest(origins, func(o source.Origin) []string { return []string{o.Application, fmt.Sprint(o.ClientToken)} }, nil) {
		out.Applications = append(out.Applications,
			&hoistv1.PreviewedApplication{Name: o.Application, ClientToken: o.ClientToken, People: origins[o]})
	}
	if len(groups) > maxListed {
		out.Gaps = append(
			out.Gaps,
			fmt.Sprintf("only %d of %d groups in %d flags are listed: the largest, preferring existing flags",
				maxListed, len(groups), len(flags)),
		)
	}
	return out, nil
}

// batchSize is the number of users for whom a flag is evaluated in a row, while its definition is in the processor's cache.
const batchSize = 64

// comparedUser is one context of a comparison.
type comparedUser struct {
	context  *evaluator.Context
	isClient bool // it came with a client token

	changedFlag string // the first flag whose result differs, or ""
	was, is     evaluator.Result
}

// countChanges adds the users whose results differ now to groups, and to the count and the examples of out.
func (c Comparison) countChanges(users []comparedUser, groups map[group]uint32, out *hoistv1.PreviewResponse) {
	for _, key := range c.Flags {
		isVisible := c.isClientVisible(key)
		for i := range users {
			user := &users[i]
			if user.isClient && !isVisible {
				continue
			}
			was, is := c.Before.Evaluate(key, user.context), c.After.Evaluate(key, user.context)
			if sameResult(was, is) {
				continue
			}
			groups[group{key, was.RuleID, is.RuleID, reasonOf(&is), was.Variant, is.Variant}]++
			if user.changedFlag == "" {
				user.changedFlag, user.was, user.is = key, was, is
			}
		}
	}
	for _, user := range users {
		if user.changedFlag == "" {
			continue
		}
		if c.Effect == nil || !c.Effect.IsDeferred {
			out.Changed++
		}
		if c.Examples && len(out.GetExamples()) < maxListed {
			out.Examples = append(out.Examples, &hoistv1.PreviewedPerson{Key: user.context.TargetingKey,
				Before: wire.EncodeResult(user.changedFlag, nil, user.was), After: wire.EncodeResult(user.changedFlag, nil, user.is)})
		}
	}
}

// isClientVisible reports whether a client token can read a flag before or after the write.
func (c Comparison) isClientVisible(key string) bool {
	before, _, existed := c.Before.Flag(key)
	after, _, exists := c.After.Flag(key)
	return existed && before.ClientVisible() || exists && after.ClientVisible()
}

// countLater counts a user once for each of the sorted flags whose result differs at a later stage, and reports whether there is one.
func (c Comparison) countLater(user *evaluator.Context, flags []string, counts map[string]uint32) bool {
	counted := "" // the stages of a flag are adjacent
	for _, l := range c.later {
		if _, isRead := slices.BinarySearch(flags, l.flag); !isRead {
			continue
		}
		if l.flag != counted && !sameResult(l.before.Evaluate(l.flag, user), l.after.Evaluate(l.flag, user)) {
			counted = l.flag
			counts[counted]++
		}
	}
	return counted != ""
}

// largest returns at most maxListed keys, by descending count and then by name. It omits the keys of new flags first. isNew may be nil.
func largest[K comparable](counts map[K]uint32, name func(K) []string, isNew func(K) bool) []K {
	keys := slices.SortedFunc(maps.Keys(counts), func(a, b K) int {
		if order := cmp.Compare(counts[b], counts[a]); order != 0 {
			return order
		}
		return slices.Compare(name(a), name(b))
	})
	for i := len(keys) - 1; isNew != nil && i >= 0 && len(keys) > maxListed; i-- {
		if isNew(keys[i]) {
			keys = slices.Delete(keys, i, i+1)
		}
	}
	return keys[:min(len(keys), maxListed)]
}

// reasonOf returns "" if a rule or the default decided the result.
func reasonOf(r *evaluator.Result) string {
	if r.Reason == evaluator.ReasonDisabled || r.Reason == evaluator.ReasonPrerequisiteFailed {
		return string(r.Reason)
	}
	return string(r.ErrorCode)
}

// laterChangeOf is changeOf for a flag that may still serve the same, although it was written.
func (c Comparison) laterChangeOf(key string) string {
	written := slices.ContainsFunc(c.Effect.Flags, func(f effect.Flag) bool { return f.Key == key && f.Written })
	if change := c.changeOf(key); change != "indirect" || !written {
		return change
	}
	return "modified"
}

func (c Comparison) changeOf(key string) string {
	before, _, existed := c.Before.Flag(key)
	after, _, exists := c.After.Flag(key)
	switch {
	case !exists || after.Archived():
		return "removed"
	case !existed || before.Archived():
		return "added"
	case bytes.Equal(before.Record(), after.Record()):
		return "indirect"
	}
	return "modified"
}
