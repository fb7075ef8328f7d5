package effect

import (
	"bytes"
	"slices"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/valuediff"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// Overriding is a planned change that will override a write. Exactly one of Schedule and Request is set.
type Overriding struct {
	At       time.Time
	Part     string // model.TargetEnabled, model.TargetDefault, the target of a rule, or PartValue
	Schedule *model.Schedule
	Request  *fsm.Change
}

// PartValue is the part of a config that is its value.
const PartValue = "value"

// FindOverriding returns the first planned change that replaces what a write has set in a flag. env is the environment after the write,
// and before the flag's earlier definition. If switches is set, the write has enabled or disabled the flag, even if that changed nothing.
func FindOverriding(state *fsm.State, env *fsm.Environment, before *evaluator.Flag, switches bool) (Overriding, bool) {
	key := before.Key
	record, exists := env.Flag(key)
	if !exists {
		return Overriding{}, false
	}
	written := record.Flag()
	parts := slices.DeleteFunc(partsOf(written), func(part string) bool {
		return samePart(before, written, part) && !(switches && part == model.TargetEnabled)
	})
	f := newOutlookFuture(state, env, time.Time{})
	f.workLeft = quickWork
	flags, _ := f.present.dependencies(key)
	p := f.pendingOf(flags)
	if p == nil || len(parts) == 0 {
		return Overriding{}, false
	}
	for _, m := range f.timelineOf(p, nil).moments {
		if len(m.causes) == 0 {
			continue
		}
		was, is := servedFlag(m.prior.env, key), servedFlag(m.sides[afterSide].env, key)
		for _, part := range parts {
			if was == nil || !hasWrittenPart(was, before, written, part) || is != nil && hasWrittenPart(is, before, written, part) {
				continue
			}
			if c, ok := p.writerAt(m, key, part); ok {
				return Overriding{At: time.UnixMilli(m.at), Part: part, Schedule: c.schedule, Request: c.request}, true
			}
		}
	}
	return Overriding{}, false
}

// writerAt returns the last schedule or request of a moment that can have written a part of a flag. A request stands for the schedule or
// rollout that it creates.
func (p *pending) writerAt(m *moment, key, part string) (step, bool) {
	for _, c := range slices.Backward(m.causes) {
		for _, r := range p.requests {
			if r.After != nil && slices.Contains(r.Writes, itemnode.Flag(key)) &&
				(c.owner == requestOwner(r.After) || c.flag == key && c.origin == requestOwner(r.After)) {
				return step{request: r.After}, true
			}
		}
		if c.flag == key && c.schedule != nil && (c.schedule.RolloutTarget() == part || part == PartValue) {
			return c.step, true
		}
	}
	return step{}, false
}

// servedFlag returns a flag with its overrides other than a kill, or nil if it does not exist.
func servedFlag(env *fsm.Environment, key string) *evaluator.Flag {
	record, ok := env.Flag(key)
	if !ok {
		return nil
	}
	isKill := func(x model.Override) bool { return x.Owner == model.OwnerKill }
	return model.Effective(record.Flag(), slices.DeleteFunc(slices.Clone(env.Overrides(key)), isKill))
}

// partsOf returns the parts of a flag that a planned change can replace.
func partsOf(f *evaluator.Flag) []string {
	if f.Kind == evaluator.KindConfig {
		return []string{PartValue}
	}
	parts := []string{model.TargetEnabled, model.TargetDefault}
	for _, r := range f.Rules {
		parts = append(parts, model.TargetRule+r.ID)
	}
	return parts
}

// hasWrittenPart reports whether a flag has what the write from before to written has set in one part. Of a value, only the fields that
// the write has changed count.
func hasWrittenPart(f, before, written *evaluator.Flag, part string) bool {
	if part != PartValue {
		return samePart(f, written, part)
	}
	present := valuediff.Fields(before.Value, f.Value)
	return !slices.ContainsFunc(valuediff.Fields(before.Value, written.Value),
		func(x valuediff.Field) bool { return !slices.Contains(present, x) })
}

// samePart reports whether two flags serve the same in one part. The conditions of a rule are not compared, because edits of them merge.
func samePart(a, b *evaluator.Flag, part string) bool {
	encode := func(f *evaluator.Flag) []byte {
		switch part {
		case model.TargetEnabled:
			return model.MustEncode(f.Enabled)
		case PartValue:
			return model.MustEncode(f.Value)
		}
		if serve := model.ServeAt(f, part); serve != nil {
			return model.MustEncode(evaluator.Serve{Variant: serve.Variant, Split: serve.Split})
		}
		return nil
	}
	return bytes.Equal(encode(a), encode(b))
}
