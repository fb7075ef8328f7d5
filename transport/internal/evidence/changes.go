package evidence

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
	"github.com/hoistflags/hoist/internal/explain/recorddiff"
	"github.com/hoistflags/hoist/internal/manifest"
)

// maxComparedBytes is the size of the largest definition that is decoded, which takes about ten times as much memory.
const maxComparedBytes = 1 << 20

// maxListedKeys is the number of a segment's added or removed keys that are named.
const maxListedKeys = 10

// settingVerbs are the verbs whose events always list changed settings, since state version 12.
var settingVerbs = []string{
	"environment.policy", "environment.budget", "environment.order", "flag.freeze", "flag.unfreeze", "metric.put",
	"notification.create", "notification.update", "notification.delete", "route.put", "route.delete", "template.put", "template.delete",
	"token.bootstrap", "token.create", "token.recover", "token.revoke", "workload.configure",
}

// changesOf returns what an event changed. The result is empty if its verb is the whole answer.
func (r *Reader) changesOf(event *model.Written) []string {
	settings, _ := splitReason(&event.Audit)
	switch {
	case settings != "":
		return []string{settings}
	case slices.Contains(settingVerbs, event.Verb):
		return []string{NotRecorded}
	case isItem(&event.Audit) && event.Before != event.After:
		return r.definitionChanges(event)
	case event.MayChangeOverrides():
		return r.overrideChanges(event)
	}
	return nil
}

func (r *Reader) definitionChanges(event *model.Written) []string {
	if event.After == "" {
		return []string{"deleted"}
	}
	if edit, ok := fsm.MembershipEdit(event.Record); ok {
		return appendDistinct(nil, describeKeys("added", edit.Add), describeKeys("removed", edit.Remove))
	}
	if len(event.Record) > maxComparedBytes {
		return []string{fmt.Sprintf("written as a whole (%d KiB), which is too large to compare", len(event.Record)>>10)}
	}
	before, after := r.recordOf(&event.Audit, event.Before, event.Seq), event.Record
	switch {
	case after == nil || before == nil && event.Before != "":
		return []string{NotRecorded}
	case len(before) > maxComparedBytes:
		return []string{"replaced a definition that is too large to compare"}
	}
	r.cacheRecord(event.After, after)
	kind, _ := targetOf(&event.Audit)
	lines, err := recorddiff.Describe(kind, before, after)
	r.err = cmp.Or(r.err, err)
	lines = recorddiff.WithoutItem(lines)
	if before == nil && kind == model.ObjectFlag && err == nil { // the summary of a new flag omits a default without a split
		if serve := (&fsm.FlagRecord{Record: after}).Flag().Default; serve != nil && serve.Variant != "" {
			lines = append(lines, "default: serves "+serve.Variant)
		}
	}
	return lines
}

func describeKeys(action string, keys []string) string {
	if len(keys) == 0 {
		return ""
	}
	text := action + " " + english.Plural(len(keys), "key", "") + ": " + strings.Join(keys[:min(len(keys), maxListedKeys)], ", ")
	if len(keys) > maxListedKeys {
		text += ", …"
	}
	return text
}

// overrideChanges describes how a kill, a schedule, a rollout or an experiment changed what a flag serves.
func (r *Reader) overrideChanges(event *model.Written) []string {
	if event.Overrides == nil {
		return []string{NotRecorded}
	}
	change := r.overrideChangeOf(event)
	if was, is := model.Killed(change.Before), model.Killed(change.After); was != is {
		return []string{fmt.Sprintf("killed %t → %t", was, is)}
	}
	if change.Flag == "" && event.Verb == (fsm.PutSchedule{}).Verb() { // its runs have this cause, and their own changes
		return []string{"adds " + model.OwnerSchedule + "/" + model.ScheduleID(event.Index, 1)}
	}
	if change.Flag == "" {
		return nil
	}
	record := r.flagAfterWrite(&event.Audit, itemnode.Flag(change.Flag))
	if record == nil {
		return []string{NotRecorded}
	}
	flag, err := evaluator.DecodeFlag(record)
	r.err = cmp.Or(r.err, err)
	if err != nil {
		return nil
	}
	served := func(overrides []model.Override) fsm.Content {
		return fsm.Content{Flags: []*evaluator.Flag{model.Effective(flag, overrides)}}
	}
	// What remains of a difference that no user can notice, such as a label, is the line "changed".
	lines := recorddiff.WithoutItem(manifest.Describe(served(change.Before), served(change.After), false))
	return slices.DeleteFunc(lines, func(line string) bool { return line == "changed" })
}

// flagAfterWrite returns the definition that a flag had after the write of an event, or nil if it is not recorded.
func (r *Reader) flagAfterWrite(event *model.Audit, target string) []byte {
	if own := r.writeOf(event, maxWriteEvents).items[target]; own != nil {
		return r.recordOf(own, own.After, own.Seq+1)
	}
	for w := range r.find(eventsOf(event, target), event.Seq) {
		return r.recordOf(&w.Audit, w.After, w.Seq+1)
	}
	return r.retainedFlag(event, target, event.Index)
}

// recordOf returns the whole definition with a digest that the item of an event had before a sequence number, or nil if it is not
// recorded. A result that exceeds maxComparedBytes may be an earlier definition.
func (r *Reader) recordOf(event *model.Audit, digest string, before uint64) []byte {
	if record := r.records[digest]; record != nil || digest == "" {
		return record
	}
	if kind, _ := targetOf(event); kind == model.ObjectFlag { // the state is faster than the archive, and outlasts expired events
		for _, revision := range []uint64{event.Index - 1, event.Index} {
			if record := r.retainedFlag(event, event.Target, revision); record != nil && model.RecordHash(record) == digest {
				return record
			}
		}
	}
	for w := range r.find(eventsOf(event, event.Target), before) {
		if w.Before == w.After {
			continue
		}
		if w.After != digest || w.Record == nil {
			break
		}
		record := r.wholeRecord(w)
		r.cacheRecord(digest, record)
		if r.readsInOrder && r.isInLargeWrite(event) {
			r.cacheFlagsAfter(w.Seq)
		}
		return record
	}
	return nil
}

// wholeRecord is fsm.WholeRecord, except that it returns the base of a membership edit if that is too large to decode.
func (r *Reader) wholeRecord(event *model.Written) []byte {
	var largeBase []byte
	record, err := fsm.WholeRecord(*event, func(count int) ([]model.Written, error) {
		older, err := r.log.Find(eventsOf(&event.Audit, event.Target), event.Seq, count)
		if at := slices.IndexFunc(older, func(w model.Written) bool { return len(w.Record) > maxComparedBytes }); at >= 0 {
			largeBase = older[at].Record
			return nil, nil
		}
		return older, err
	})
	r.err = cmp.Or(r.err, err)
	if largeBase != nil {
		return largeBase
	}
	return record
}

// retainedFlag returns the definition that a flag had at a revision, or nil if the state no longer has it.
func (r *Reader) retainedFlag(event *model.Audit, target string, revision uint64) []byte {
	if env, ok := r.state.Environment(event.Tenant, event.Environment); ok {
		key, _ := itemnode.CutFlag(target)
		if version, _, _ := env.At(model.ObjectFlag, key, revision); version != nil {
			return version.Record
		}
	}
	return nil
}

func (r *Reader) cacheRecord(digest string, record []byte) {
	r.reserve(len(record))
	r.records[digest] = record
}

// cacheFlagsAfter caches the definitions of the flags that follow an event. Large writes list their flags in the same order, so these are
// usually the earlier definitions that the next events need.
func (r *Reader) cacheFlagsAfter(seq uint64) {
	events, err := r.log.Read(seq, 4*readAhead)
	r.err = cmp.Or(r.err, err)
	for _, w := range events {
		if _, isFlag := itemnode.CutFlag(w.Target); isFlag && w.Record != nil {
			r.cacheRecord(w.After, w.Record)
		}
	}
}
