package client

import (
	"fmt"
	"slices"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// decodedRecords holds the records of one frame. Records that this release cannot decode go to unread and do not affect the others.
type decodedRecords struct {
	flags    []revised[*evaluator.Compiled]
	segments []revised[*evaluator.CompiledSegment]
	members  []revised[evaluator.MemberEdit]
	unread   []*hoistv1.Record
}

// decodeRecords decodes and compiles records and sorts them by revision. Bodies that span several records are joined.
func decodeRecords(records []*hoistv1.Record) (d decodedRecords, err error) {
	var body []byte
	for i, r := range records {
		body = append(body, r.GetBody()...)
		if r.GetMore() {
			if i+1 == len(records) || records[i+1].GetKey() != r.GetKey() || records[i+1].GetKind() != r.GetKind() {
				return decodedRecords{}, fmt.Errorf("record %q is truncated", r.GetKey())
			}
			continue
		}
		// A nonzero form means that the server omitted the body because this release does not support its format.
		if r.GetForm() != 0 || !d.add(r, body) {
			d.unread = append(d.unread, r)
		}
		body = nil
	}
	slices.SortStableFunc(d.flags, byRevision)
	slices.SortStableFunc(d.segments, byRevision)
	return d, nil
}

// add decodes a record and reports whether it succeeded.
func (d *decodedRecords) add(r *hoistv1.Record, body []byte) bool {
	switch r.GetKind() {
	case hoistv1.RecordKind_RECORD_KIND_FLAG:
		compiled, err := decodeOwnedFlag(body, func(string) string { return r.GetOwner() })
		if err == nil {
			d.flags = append(d.flags, revised[*evaluator.Compiled]{compiled, r.GetRevision()})
		}
		return err == nil
	case hoistv1.RecordKind_RECORD_KIND_SEGMENT:
		compiled, err := decodeSegment(body)
		if err == nil {
			d.segments = append(d.segments, revised[*evaluator.CompiledSegment]{compiled, r.GetRevision()})
		}
		return err == nil
	}
	return false
}

// retainUnreadable adds the last known definition of each undecodable record to a new snapshot. A snapshot replaces all state, so such a
// flag would otherwise disappear and callers would get their defaults.
func (a *assembly) retainUnreadable(d *decodedRecords) {
	for _, r := range d.unread {
		if r.GetKind() == hoistv1.RecordKind_RECORD_KIND_SEGMENT {
			if known, _, ok := a.snapshot.Segment(r.GetKey()); ok {
				d.segments = append(d.segments, revised[*evaluator.CompiledSegment]{known, r.GetRevision()})
			}
		} else if known, _, ok := a.snapshot.Flag(r.GetKey()); ok {
			d.flags = append(d.flags, revised[*evaluator.Compiled]{known, r.GetRevision()})
		}
	}
}

// unreadName returns a record's name for Replica.Unreadable: the key of a flag, and otherwise the key prefixed with its kind.
func unreadName(kind hoistv1.RecordKind, key string) string {
	switch kind {
	case hoistv1.RecordKind_RECORD_KIND_FLAG:
		return key
	case hoistv1.RecordKind_RECORD_KIND_SEGMENT:
		return "segment/" + key
	}
	return "unknown/" + key
}

func (d *decodedRecords) unreadNames() (names []string) {
	for _, r := range d.unread {
		names = append(names, unreadName(r.GetKind(), r.GetKey()))
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// stillUnread returns the names of the records that are unreadable after a difference, given those that were unreadable before it.
func (d *decodedRecords) stillUnread(before []string, removals []*hoistv1.Removal) []string {
	if len(before)+len(d.unread) == 0 {
		return nil
	}
	settled := map[string]bool{}
	for _, f := range d.flags {
		settled[f.item.Key()] = true
	}
	for _, s := range d.segments {
		settled[unreadName(hoistv1.RecordKind_RECORD_KIND_SEGMENT, s.item.Key())] = true
	}
	for _, r := range removals {
		settled[unreadName(r.GetKind(), r.GetKey())] = true
	}
	names := d.unreadNames()
	for _, name := range before {
		if !settled[name] {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func decodeFlag(body []byte) (*evaluator.Compiled, error) {
	return decodeOwnedFlag(body, func(string) string { return "" })
}

// decodeOwnedFlag compiles a record. Records have no owner, so ownerOf returns it for the flag's key.
func decodeOwnedFlag(body []byte, ownerOf func(key string) string) (*evaluator.Compiled, error) {
	f, err := evaluator.DecodeFlag(body)
	if err != nil {
		return nil, err
	}
	f.Owner = ownerOf(f.Key)
	return evaluator.Compile(f)
}

func decodeSegment(body []byte) (*evaluator.CompiledSegment, error) {
	s, err := evaluator.DecodeSegment(body)
	if err != nil {
		return nil, err
	}
	return evaluator.CompileSegment(s)
}
