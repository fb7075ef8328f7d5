package history

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/format/phrase"
)

// Note describes an object that will not serve exactly what it served at the point.
type Note struct {
	Kind    string
	Object  model.ObjectKind
	Key     string
	Message string
}

// The kinds of notes.
const (
	NoteSkipped  = "skipped"  // the object keeps its current definition
	NoteOverride = "override" // a kill, rollout, experiment or schedule is in effect, or was at the point

	NoteDependency = "dependency" // the object may serve what the kill of another flag has turned off
)

// notes lists the weakened kills, the skipped objects, and then the overrides of each flag.
func (pl *planner) notes() []Note {
	var out []Note
	for _, risk := range pl.risks() {
		out = append(out, Note{NoteDependency, risk.Object, risk.Key, risk.String()})
	}
	for _, n := range sortedNodes(pl.skipped) {
		out = append(out, Note{NoteSkipped, n.kind, n.key, fmt.Sprintf("%s %s is not reverted: %s", n.kind, n.key, pl.skipped[n])})
	}
	flags := map[node]bool{}
	for n := range pl.flags {
		flags[n] = true
	}
	for _, f := range pl.env.Flags() {
		if len(pl.env.Overrides(f.Key)) > 0 {
			flags[flagNode(f.Key)] = true
		}
	}
	for _, n := range sortedNodes(flags) {
		for _, text := range slices.Concat(pl.currentOverrideNotes(n), pl.pastOverrideNotes(n)) {
			out = append(out, Note{NoteOverride, n.kind, n.key, fmt.Sprintf("flag %s: %s", n.key, text)})
		}
	}
	return out
}

// ownerName turns "rollout/x" into "rollout x".
func ownerName(x model.Override) string { return strings.Replace(x.Owner, "/", " ", 1) }

// nameRollout rewords a rejection that begins with the owner of an override, "rollout/x", as the other notes name a rollout.
func nameRollout(detail string) string {
	rest, ok := strings.CutPrefix(detail, model.OwnerRollout)
	if !ok {
		return detail
	}
	return "rollout " + strings.Replace(rest, phrase.OwnerFirst, " the rollout first", 1)
}

func (pl *planner) currentOverrideNotes(n node) (out []string) {
	then, changed := pl.objects[n]
	deleted := changed && !then.exists() && pl.skipped[n] == ""
	for _, x := range pl.env.Overrides(n.key) {
		switch {
		case x.Owner == model.OwnerKill:
			out = append(out, "it stays killed")
		case x.Schedule == nil:
			out = append(out, fmt.Sprintf("%s is not stopped and still controls its %s", ownerName(x), x.Controls))
		case x.Schedule.Declared(): // part of the definitions
		case x.Effect == nil && (x.Progress.Over || x.Done()):
		case deleted:
			out = append(out, ownerName(x)+" is deleted with the flag")
		default:
			out = append(out, fmt.Sprintf("%s is kept and can override its %s", ownerName(x), x.Controls))
		}
	}
	return out
}

func (pl *planner) pastOverrideNotes(n node) (out []string) {
	then, killsAgain := pl.objects[n], pl.skipped[n] == "" && pl.killsAgain(n)
	switch {
	case killsAgain && pl.changes[n].killedAtEnd:
		out = append(out, "it was killed when it was deleted, so it is re-created killed")
	case killsAgain:
		out = append(out, "the audit log does not show whether it was killed when it was deleted, so it is re-created killed")
	}
	if then.overridesLost {
		out = append(out, "the audit log lacks its overrides at that point, so its file-defined schedules are not reverted")
	}
	for _, x := range model.RecordedOverrides(then.overrides) {
		switch {
		case x.Schedule != nil, slices.ContainsFunc(pl.env.Overrides(n.key), func(now model.Override) bool {
			return now.Owner == x.Owner && (now.Effect != nil || now.Schedule == nil)
		}):
		case x.Owner != model.OwnerKill:
			out = append(out, ownerName(x)+" was in effect then and is not restarted")
		case !killsAgain:
			out = append(out, "it was killed then and is not killed again")
		}
	}
	return out
}

// maxReviewNotes leaves space for the last line within the 4 KiB of a change request's notes.
const maxReviewNotes = 3900

// ReviewNotes returns the author's comment and the plan's notes as the notes of a change request. The result is never empty, so it replaces
// the notes of an earlier plan.
func (p *Plan) ReviewNotes(comment string) string {
	var text strings.Builder
	if comment != "" {
		text.WriteString(comment + "\n")
	}
	fmt.Fprintf(&text, "The revert had %s when it was requested.", english.Plural(len(p.Notes), "finding", ""))
	for i, n := range p.Notes {
		line := "\nwarning: " + n.Message
		if n.Kind == NoteOverride {
			line = "\nnote: " + n.Message
		}
		if text.Len()+len(line) > maxReviewNotes {
			fmt.Fprintf(&text, "\n%d more are not shown; hoist env revert --dry-run lists all", len(p.Notes)-i)
			break
		}
		text.WriteString(line)
	}
	return text.String()
}
