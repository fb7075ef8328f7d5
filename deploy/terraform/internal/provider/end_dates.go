// Neither an expiry nor an end date that the configuration has never declared is drift. A refresh hides both, and an update keeps both
// until the configuration changes that key.

package provider

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/definitions/revival"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// historyCall is the History procedure of flags or segments.
type historyCall func(context.Context, *hoistv1.HistoryRequest) (*hoistv1.HistoryResponse, error)

// walkHistory passes the versions of an object to visit, from a revision backwards, until visit returns false. A deletion is nil.
func walkHistory[T any](
	ctx context.Context, history historyCall, object document, revision uint64, visit func(definition *T, verb string) bool,
) error {
	r := &hoistv1.HistoryRequest{Environment: object.text("environment"), Key: object.text("key"), Read: linearizable()}
	for r.Before = revision + 1; ; {
		page, err := history(ctx, r)
		if err != nil || len(page.GetVersions()) == 0 {
			return err
		}
		for _, version := range page.GetVersions() {
			var definition *T
			if record := version.GetRecord(); len(record) > 0 {
				if err := json.Unmarshal(record, &definition); err != nil { // ignores the fields of a newer server
					return fmt.Errorf("cannot read revision %d of %s: %w", version.GetRevision(), r.GetKey(), err)
				}
			}
			r.Before = version.GetRevision()
			if !visit(definition, version.GetVerb()) {
				return nil
			}
		}
	}
}

// findEndedKeys returns the declared keys that the stored object lacks because of an end date. That includes a key that was removed before
// an undeclared date, because adding it as declared would make it permanent.
func findEndedKeys[T any](
	ctx context.Context, history historyCall, object document, revision uint64, declared, stored *T,
) (enddate.Dates, error) {
	own := enddate.Of(declared)
	keys := own.AllKeys()
	listings, past := enddate.Of(stored).Listings(keys), own.Dates().Due(time.Now().UnixMilli())
	ended := past.Filter(func(key string) bool { return listings[key] == "" })
	missing := keys.Filter(func(key string) bool { return listings[key] == "" && ended[key] == "" })
	if len(missing) == 0 {
		return ended, nil
	}
	newest, err := history(ctx,
		&hoistv1.HistoryRequest{Environment: object.text("environment"), Key: object.text("key"), Limit: 1, Read: linearizable()})
	if err != nil {
		return nil, err
	}
	removedUntil := enddate.Dates(newest.GetRemovedUntil()).Filter(func(key string) bool { return missing[key] != "" })
	isBeforeExpiry := false
	err = walkHistory(ctx, history, object, revision, func(definition *T, verb string) bool {
		removed := enddate.Of(definition).Listed(missing)
		dates := enddate.Of(definition).Dates()
		removed = removed.With(dates.Filter(func(key string) bool { return removed[key] != "" }))
		ended = ended.With(removed.Filter(func(key string) bool { return isBeforeExpiry || dates[key] != "" && own.Dates()[key] == "" }))
		missing = missing.Filter(func(key string) bool { return removed[key] == "" })
		isBeforeExpiry = strings.HasSuffix(verb, ".expire") || verb == "schedule.move" // the latter before state version 8
		return len(missing) > 0
	})
	return ended.With(own.Undated(removedUntil)), err
}

// withFormerDates handles the undated keys that a plan adds although they may not be new in the configuration: in a creation, after an
// import, or after a refresh has dropped them. They get the dates that they last had, and those whose dates have passed are left out.
// stored is nil for a creation.
func withFormerDates[T any](ctx context.Context, history historyCall, w *write, planned, stored *T) (*T, error) {
	isOrdinaryUpdate := stored != nil && !w.seen.Imported
	if isOrdinaryUpdate && len(w.seen.Dropped) == 0 {
		return planned, nil
	}
	ended, err := findEndedKeys(ctx, history, w.planned, math.MaxInt64, planned, stored)
	if isOrdinaryUpdate {
		ended = ended.Due(time.Now().UnixMilli()).Filter(func(key string) bool { return w.seen.Dropped[key] != "" })
	}
	own := enddate.Of(planned)
	if ended = own.Undated(ended); err != nil || len(ended) == 0 {
		return planned, ignoreNotFound(err)
	}
	w.warnings = append(w.warnings, "/until: these keys keep their former end dates, and are left out after them: "+
		revival.KeysText(ended)+"; to make a key permanent, give it the date none")
	pending := ended.Filter(func(key string) bool { return ended.At(key) > time.Now().UnixMilli() })
	rest := own.WithoutKeys(ended.Filter(func(key string) bool { return pending[key] == "" }))
	return enddate.Definition[T](rest.WithUntil(own.Dates().With(pending))), nil
}

// hideEndDates returns the stored definition with the ended keys as they are declared, and without the undeclared dates.
func hideEndDates[T any](
	declared, stored *T, ended enddate.Dates, apply func(merge.Edit[T], []merge.Write[T]) (*T, []merge.Conflict),
) enddate.Item {
	own := enddate.Of(declared)
	if len(ended) > 0 {
		edit := merge.Edit[T]{Base: enddate.Definition[T](own.WithoutKeys(ended)), Edited: declared, HasStableRuleIDs: true}
		stored, _ = apply(edit, []merge.Write[T]{{Definition: stored}})
	}
	dates := enddate.Of(stored).Dates().Filter(func(key string) bool { return own.Dates()[key] != "" })
	shown := enddate.Of(stored).WithDates(nil)
	removals := own.Dates().Filter(func(key string) bool { return own.Dates()[key] == evaluator.NoEndDate })
	return setDates(shown, removals.With(dates))
}

// keepExpiries returns a planned definition without the ended keys that the plan does not change, and with a removal for each date that
// the plan no longer declares. It may modify planned.
func (w *write) keepExpiries(planned, prior enddate.Item) (enddate.Item, error) {
	ended := w.current.ended
	for key := range ended {
		if planned.Dates().At(key) != 0 && planned.Dates().At(key) == prior.Dates().At(key) {
			planned.Dates()[key] = prior.Dates()[key] // another spelling of the same time is no change
		}
	}
	kept := planned.Unedited(prior, ended)
	for _, key := range planned.Undated(prior.Dates()).Keys() {
		if ended[key] != "" {
			return planned, &rejection{fmt.Sprintf("%q has expired", key),
				`Deleting only its date would add it again without an end. Remove the key too, or give it the date "none".`}
		}
	}
	dates := planned.Dates().Replacing(prior.Listed(prior.Dates())).Filter(func(key string) bool { return kept[key] == "" })
	return setDates(planned.WithoutKeys(kept), dates), nil
}

// isStored reports whether a put would leave the stored definition unchanged, so that it needs neither a write nor an approval. A plan
// can still show a change, because a refresh hides the results of rollouts, and the dates that a change request has added.
func (w *write) isStored(planned, stored enddate.Item) bool {
	planned = planned.Inherit(stored)
	leftOut := planned.Dates().LeftOut(stored.Dates(), time.Now().UnixMilli())
	planned = planned.WithoutKeys(leftOut)
	encode := func(it enddate.Item) []byte {
		if it.Flag != nil {
			return mustEncode(flagDocument(inheritBuckets(it.Flag, stored.Flag)))
		}
		return merge.SegmentInStoredOrder(it.Segment, stored.Segment).Canonical()
	}
	if !bytes.Equal(encode(planned), encode(stored)) {
		return false
	}
	for _, key := range leftOut.Keys() { // in place of the server's warning
		w.warnings = append(w.warnings, fmt.Sprintf("/until: %q is left out, because its end date has passed", key))
	}
	return true
}

// setDates modifies an item. Unlike Item.WithDates, it keeps the value "none".
func setDates(it enddate.Item, dates enddate.Dates) enddate.Item {
	if it.Flag != nil {
		it.Flag.Until = dates
	} else {
		it.Segment.Until = dates
	}
	return it
}
