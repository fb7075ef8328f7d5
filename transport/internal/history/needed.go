package history

import (
	"context"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file limits a reconstruction to the objects that one flag needs, so that its cost does not depend on the other writes.

// rewindFlag is rewind for a flag and everything that any of its versions since the point refers to. Only the events of an object show
// what it has referred to, so it repeats until it finds no further object.
func (p *Past) rewindFlag(ctx context.Context, key string) error {
	p.needed = map[node]bool{}
	for found := []node{flagNode(key)}; len(found) > 0; {
		for _, n := range reachable(found, func(n node) []node { return references(p.env.Snapshot(), n) }) {
			p.needed[n] = true
		}
		if err := p.rewind(ctx); err != nil {
			return err
		}
		found = nil
		isLost := map[node]bool{}
		for n, o := range p.objects {
			found, isLost[n] = append(found, referencesIn(n, o.record)...), o.recordLost
		}
		err := p.scan(ctx, func(write []model.Written) error {
			for i := range write {
				w := &write[i]
				if !changesDefinition(w) || w.After == "" {
					continue
				}
				n, record := targetOf(w), p.writtenRecord(w)
				if _, isEdit := fsm.MembershipEdit(record); isEdit && isLost[n] { // the replay then takes the whole definition
					record = p.retainedRecord(w)
				}
				found, isLost[n] = append(found, referencesIn(n, record)...), record == nil
			}
			return nil
		})
		if err != nil {
			return err
		}
		found = slices.DeleteFunc(found, func(n node) bool { return p.needed[n] })
	}
	return nil
}

// writtenRecord returns the definition or the membership edit that an event wrote, or nil if it is not retained.
func (p *Past) writtenRecord(w *model.Written) []byte {
	if model.RecordHash(w.Record) == w.After {
		return w.Record
	}
	return p.retainedRecord(w)
}

// retainedRecord returns the whole definition that an event wrote if the state still has it, and otherwise nil.
func (p *Past) retainedRecord(w *model.Written) []byte {
	n := targetOf(w)
	if kept, _, _ := p.env.At(n.kind, n.key, w.Index); kept != nil {
		return kept.Record
	}
	return nil
}

// referencesIn returns the objects that a record refers to. It ignores an invalid record, because compiling it reports the error.
func referencesIn(n node, record []byte) []node {
	if _, isEdit := fsm.MembershipEdit(record); record == nil || isEdit {
		return nil
	}
	if n.kind == model.ObjectSegment {
		if s, err := evaluator.SegmentOf(record); err == nil {
			return nodesOf(s.References())
		}
	} else if f, err := evaluator.FlagOf(record); err == nil {
		return nodesOf(f.References())
	}
	return nil
}

// currentObjects returns the needed flags and segments that are served now.
func (p *Past) currentObjects() (flags []*evaluator.Compiled, segments []*evaluator.CompiledSegment) {
	now := p.env.Snapshot()
	if p.needed == nil {
		return now.Flags(), now.Segments()
	}
	for n := range p.needed {
		if n.kind == model.ObjectSegment {
			if s, _, ok := now.Segment(n.key); ok {
				segments = append(segments, s)
			}
		} else if f, _, ok := now.Flag(n.key); ok {
			flags = append(flags, f)
		}
	}
	return flags, segments
}

// scan calls visit for each write since the point, oldest first, with its events that may concern the needed objects.
func (p *Past) scan(ctx context.Context, visit func([]model.Written) error) error {
	all := model.AuditFilter{Tenant: p.env.Tenant(), Environment: p.env.Key()}
	if p.needed == nil {
		return p.log.scan(ctx, p.point, []model.AuditFilter{all}, p.seq, visit)
	}
	var filters []model.AuditFilter
	for n := range p.needed {
		own, releases := all, all
		own.Target, releases.ReleasesOf = n.String(), n.key
		filters = append(filters, own)
		if n.kind == model.ObjectFlag {
			filters = append(filters, releases)
		}
	}
	return p.log.scan(ctx, p.point, filters, p.seq, func(write []model.Written) error {
		write = slices.DeleteFunc(write, func(w model.Written) bool { return !p.needs(&w) })
		if len(write) == 0 {
			return nil
		}
		return visit(write)
	})
}

// needs reports whether an event may concern a needed object. That includes an event that cannot be decoded, so that it is reported.
func (p *Past) needs(w *model.Written) bool {
	if target := targetOf(w); target.kind == model.ObjectFlag || target.kind == model.ObjectSegment {
		return p.needed[target]
	}
	change, recorded, _ := p.overrideChange(w)
	return p.needed[flagNode(change.Flag)] || !recorded && change.Flag == ""
}
