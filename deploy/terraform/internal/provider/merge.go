// Flags and segments also change outside Terraform, for example in an incident. Their state therefore holds the configuration that was
// last applied, and a refresh never copies drift into it. The server merges each edit from that base, by the rules of flag files.

package provider

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/hoistflags/hoist/fsm/replay/drift"
	"github.com/hoistflags/hoist/fsm/replay/enddate"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// isMerged reports whether the server merges the edits of this type with drift.
func (t *objectType) isMerged() bool { return t.decodeItem != nil }

// merge returns the server's merge of an edit. base is nil for a creation.
func (t *objectType) merge(ctx context.Context, a *api, base, edited document, seen memo) (*hoistv1.MergeResponse, error) {
	definition, err := t.decodeItem(edited)
	if err != nil {
		return nil, err
	}
	r := &hoistv1.MergeRequest{
		Environment: edited.text("environment"), Object: t.name, Definition: definition.Canonical(), Read: linearizable(),
	}
	if base != nil {
		applied, err := t.decodeItem(base)
		if err != nil {
			return nil, err
		}
		r.Base, r.BaseRevision, r.BaseIsImported = applied.Canonical(), seen.AppliedRevision, seen.Imported
	}
	return a.manifests.Merge(ctx, r)
}

// putMerged writes what the configuration has changed. It fails if that would undo a newer write.
func (r *objectResource) putMerged(ctx context.Context, w *write) error {
	merged, err := r.merge(ctx, r.api, w.prior, w.planned, w.seen)
	if err != nil {
		return err
	}
	var conflicts []string
	for _, warning := range merged.GetWarnings() {
		switch {
		case drift.IsWithheld(warning.GetKind()):
			conflicts = append(conflicts, warning.GetMessage())
		case !warning.GetInformational():
			w.warnings = append(w.warnings, warning.GetMessage())
		}
	}
	w.merge = merged
	if len(merged.GetMerged()) > 0 { // beside a conflict, this is a disable, which must not wait for it
		if err := r.put(ctx, r.api, w); err != nil {
			return err
		}
	}
	if len(conflicts) == 0 || w.changeID != "" { // the caller reports a request, and the next apply reports the conflict
		return nil
	}
	return &rejection{"The change to " + r.label(w.planned) + " would undo a newer write", strings.Join(conflicts, "\n") +
		"\n\nCopy the stored value into the configuration and apply it, and then repeat your edit if it is still right. " +
		"The attribute must not be in ignore_changes. Or make the edit with the CLI or the web UI, and apply again."}
}

// modifyMerged updates or deletes the flag or segment in w.current.
func (r *objectResource) modifyMerged(ctx context.Context, w *write) error {
	if w.planned == nil {
		if w.seen.Digest != "" && w.seen.Digest != w.current.digest() {
			return stalePlanError(r.label(w.prior) + " changed")
		}
		return r.remove(ctx, r.api, w)
	}
	if w.current.Unknown {
		return unknownFieldsError(r.label(w.prior))
	}
	if err := r.checkDeletedDates(w); err != nil {
		return err
	}
	return r.putMerged(ctx, w)
}

// checkDeletedDates rejects a plan that deletes a past end date, but not its key. The state would then list a key that is not served,
// without the reason.
func (t *objectType) checkDeletedDates(w *write) error {
	prior, err := t.decodeItem(w.prior)
	if err != nil {
		return err
	}
	planned, err := t.decodeItem(w.planned)
	if err != nil {
		return err
	}
	expired := w.current.item.Unlisted(prior.Dates().Due(time.Now().UnixMilli()))
	if keys := planned.Undated(expired).Keys(); len(keys) > 0 {
		return &rejection{fmt.Sprintf("%q has expired", keys[0]),
			`Deleting only its date does not add it again. Remove the key too, or give it the date "none".`}
	}
	return nil
}

// warnOfDrift names the writes because of which a stored flag or segment differs from its state. It reports whether the resource stays in
// the state, which a deleted one does, because creating it again would undo that write. current is nil if the object does not exist.
func (r *objectResource) warnOfDrift(ctx context.Context, prior document, current *snapshot, seen memo, diags *diag.Diagnostics) bool {
	if current != nil && len(r.differences(prior, current.definition)) == 0 {
		return true
	}
	merged, err := r.merge(ctx, r.api, prior, prior, seen)
	if r.failed(diags, ignoreNotFound(err), prior) { // the environment may be gone too
		return true
	}
	if current == nil {
		if merged.GetIsDeleted() {
			diags.AddWarning(r.label(prior)+" was deleted outside Terraform", deletedRemedy)
		}
		return merged.GetIsDeleted()
	}
	var kept []string
	for _, warning := range merged.GetWarnings() {
		if warning.GetKind() == drift.WarningKept && !slices.Contains(kept, warning.GetMessage()) {
			kept = append(kept, warning.GetMessage())
		}
	}
	if len(kept) > 0 {
		diags.AddWarning("The configuration is behind "+r.label(prior),
			strings.Join(kept, "\n")+"\n\nCopy the stored values into the configuration to remove this warning.")
	}
	return true
}

const deletedRemedy = "Remove the resource from the configuration. To create it again, apply with -replace and its address."

// itemSnapshot returns the snapshot of a flag or segment. Its definition has no end dates, because an import must not declare them.
func itemSnapshot(it enddate.Item, revision uint64, hasUnknownFields bool) *snapshot {
	s := &snapshot{item: it, revision: revision, memo: memo{Unknown: hasUnknownFields}}
	if undated := it.WithDates(nil); it.Flag != nil {
		s.definition = flagDocument(undated.Flag)
	} else {
		s.definition = segmentFields.decode(undated.Canonical())
	}
	return s
}

// digest identifies the definition of a snapshot.
func (s *snapshot) digest() string { return fmt.Sprintf("%x", sha256.Sum256(mustEncode(s.definition))) }
