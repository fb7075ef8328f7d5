// Package effect states what a write does to users, as rows: when, flag, who, before and after. fsm.WriteEffect finds the flags whose
// results can change. This package compares what each serves before and after the write, now and at each later stage. See DESIGN.md.
//
// The wording is plain text. Each key and value stands between backticks, and contains no backtick or control character. A summary has
// a line for each flag and note, so each of its line breaks is hoist's own.
package effect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/replay/itemnode"
)

// The sentences for a write that changes no result, and for an existing and a new flag whose state at the write is lost.
const (
	None            = "No user is affected."
	Unknown         = "Results may change; the history no longer has the details."
	UnknownCreation = "New flag; the history no longer has the details."
)

// NoneIfResumed replaces None for a held request, whose effect is usually hidden by the disable that holds it.
const NoneIfResumed = "The request is held. Resuming it changes no result while its flags stay as they are now."

// The notes of an effect whose rows may not cover every changed result.
const (
	partialFlags    = "The effect is partial: further flags may be affected."
	partialRows     = "The effect is partial: further users may be affected."
	partialTimeline = "The effect is partial: not all pending changes were examined."
)

// The limits of an effect. The reference states them.
const (
	maxExamined     = 1000 // flags that are compared
	maxListed       = 100  // flags in Effect.Flags
	maxSummarized   = 3    // flags whose sentences are in the summary; more created or deleted flags than this share one sentence
	maxSummaryBytes = 2000
)

// Effect is what one write does to users.
type Effect struct {
	Flags           []Flag   // the flags whose results can change: sorted by rank, then by the size of the change, largest first
	Count           int      // of such flags, including those that Flags omits
	Notes           []string // the sentences that follow the rows
	StoppedRequests []string // the IDs of the requests that will not run because of the write
	Complete        bool     // the rows cover every changed result; otherwise a note states that the effect is partial
	Summary         string   // the rows of the first flags and the notes, as sentences

	IsDeferred bool // the write is a request with a later start time, so nothing changes at once
}

// Flag is the effect on one flag.
type Flag struct {
	fsm.AffectedFlag
	Events   []string // see fsm.WriteEffect.Events; empty unless the flag was written
	Routes   []string // the routes that follow the flag
	Rows     []Row
	Sentence string  // the rows and the notes about the flag
	Later    []Stage // the later stages at which its results differ

	notes []string
	rank  int
	size  float64
}

// Rows returns the rows of all listed flags.
func (e *Effect) Rows() (rows []Row) {
	for _, f := range e.Flags {
		rows = append(rows, f.Rows...)
	}
	return rows
}

// Options select the part of an effect that is described. The zero value describes all of it.
type Options struct {
	Visible  func(fsm.AffectedFlag) bool // reports whether the reader may see a flag; nil for all flags
	Limit    int                         // of the flags that are examined; 0 for the highest limit
	Deadline time.Time                   // after which no more than the first 100 flags are examined; zero for none
	Now      time.Time                   // zero for the current time

	CountKeys bool // count the targeting keys and segment members instead of naming them

	WrittenAt int64       // the time of a past write in unix ms, at which its timeline begins; 0 for Now
	Request   *fsm.Change // the request that the write previews; if it is open and has a start time, it is applied then
	Cancelled string      // the ID of a scheduled request that no longer runs after the write
	Promoted  bool        // the write has executed a promotion
}

// Describe returns the effect of a write. state provides the tokens and policies, and is not changed.
func Describe(state *fsm.State, write *fsm.WriteEffect, options Options) *Effect {
	if options.Limit == 0 || options.Limit > maxExamined {
		options.Limit = maxExamined
	}
	affected, complete := write.AffectedWithExistingLimit(options.Limit)
	future := newFuture(state, write, options)
	affected, hasAllDeferred := future.addDeferred(write, affected, options.Limit)
	complete, future.delivery.affected = complete && hasAllDeferred, affected
	if options.Visible != nil {
		affected = slices.Clone(affected)
		affected = slices.DeleteFunc(affected, func(a fsm.AffectedFlag) bool { return !options.Visible(a) })
	}
	e, format := &Effect{IsDeferred: future.proposed != nil}, Format{Now: future.now}
	b := findBulk(write, affected)
	slices.SortStableFunc(affected, func(x, y fsm.AffectedFlag) int { return b.rank(x) - b.rank(y) })
	sizes := map[string]float64{} // of the written flags, by node
	var shared, gaps []string     // as in flagEffect
	var stopped []*fsm.Change
	hasUnknown := false
	for i, a := range affected {
		isLate := i >= maxListed && !options.Deadline.IsZero() && time.Now().After(options.Deadline)
		if isLate || b.rank(a) >= rankSummarizedDeletion && i >= options.Limit {
			complete = false
			break
		}
		found := future.describeFlag(a.Key)
		if len(found.rows)+len(found.gaps)+len(found.unknown) == 0 {
			continue
		}
		markHeld(found.rows, options.Request)
		f := Flag{AffectedFlag: a, Routes: write.RoutesOf(a.Key), Rows: found.rows, Later: found.stages, rank: b.rank(a)}
		if found.unknown != "" {
			f.notes, hasUnknown = []string{found.unknown}, true
		}
		f.size = future.present.comparison().sizes[a.Key]
		if len(f.Later) > 0 {
			f.size = max(f.size, assumedLater)
		}
		if cause, ok := sizes[strings.Join(a.Through, " ")]; ok && !a.Written { // it affects no more users than its only cause
			f.size = min(f.size, cause)
		}
		if a.Written {
			sizes[itemnode.Flag(a.Key)] = f.size
			f.Events = write.Events(a.Key)
		}
		if len(f.Routes) > 0 {
			f.notes = append(f.notes, routeNote(write, a.Key, f.Routes))
		}
		f.Sentence = joinSentences(
			slices.Concat([]string{format.sentences(f.Rows)}, f.notes, stoppedNotes(found.stopped), found.notes, found.gaps))
		e.Flags, shared, gaps = append(e.Flags, f), append(shared, found.notes...), append(gaps, found.gaps...)
		for _, c := range found.stopped {
			if !slices.Contains(e.StoppedRequests, c.ID) {
				e.StoppedRequests, stopped = append(e.StoppedRequests, c.ID), append(stopped, c)
			}
		}
	}
	followers := future.foldFollowers(e.Flags)
	slices.SortStableFunc(e.Flags, compareFlags)
	e.Count = len(e.Flags)
	if !complete || e.Count > maxListed {
		gaps = append(gaps, choose(complete, fmt.Sprintf("The effect is partial: only %d flags have rows.", maxListed), partialFlags))
	}
	notes := slices.Concat(followers, b.notes(), routeNotes(write))
	if options.Promoted || options.Request != nil && options.Request.Kind == fsm.ChangePromotion {
		notes = without(append(notes, replacedMembersText(write)), []string{""})
	}
	e.Complete = len(gaps) == 0 && !hasUnknown
	e.summarize(format, slices.Concat(notes, stoppedNotes(stopped), without(slices.Concat(shared, gaps), nil)), complete && len(notes) == 0)
	if e.Summary == None && isHeld(options.Request) {
		e.Summary = NoneIfResumed
	}
	return e
}

func routeNotes(write *fsm.WriteEffect) []string {
	routes := write.Routes()
	if len(routes) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("Requests may reach another target through %s %s.",
		english.PluralWord(len(routes), "route", "routes"), quoteList(routes, "and"))}
}

// compareFlags puts the largest change first. A dependent flag follows a written one only if their changes have the same size.
func compareFlags(x, y Flag) int {
	return cmp.Or(max(x.rank, rankDependent)-max(y.rank, rankDependent), cmp.Compare(y.size, x.size))
}

// OfDeletedEnvironment returns the effect of deleting an environment with the given flags.
func OfDeletedEnvironment(flags []string) *Effect {
	if len(flags) == 0 {
		return &Effect{Summary: None, Complete: true}
	}
	note := deletionText(flags, "", false)
	return &Effect{Summary: note, Notes: []string{note}, Count: len(flags), Complete: true}
}

// Unexamined returns the effect of a write that is not examined at all.
func Unexamined() *Effect {
	const note = "The effect is partial: the flags were not examined."
	return &Effect{Summary: note, Notes: []string{note}}
}

// summarize sets Notes and Summary, and shortens Flags. The summary has a line for each of the first flags, and one for each note. It omits
// the key only if the write affects nothing but the flag that it changed, and mayOmitKey is set.
func (e *Effect) summarize(format Format, notes []string, mayOmitKey bool) {
	isAlone := mayOmitKey && e.Count == 1 && e.Flags[0].Written
	var lines []string
	size, omitted := 0, 0
	for i, f := range e.Flags {
		subject := ifTrue(!isAlone, flagSubject(f.Key))
		if f.rank >= rankSummarizedDeletion {
			f.fold()
			continue
		}
		for _, note := range f.notes {
			if i < maxListed {
				e.Notes = append(e.Notes, subject+note)
			}
		}
		if f.rank == rankFollower || len(f.Rows) == 0 {
			continue
		}
		line := subject + format.sentences(f.Rows)
		if size += len(line) + 1; size > maxSummaryBytes || len(lines) == maxSummarized {
			omitted++
		} else {
			lines = append(lines, line)
		}
	}
	if omitted > 0 {
		lines = append(lines,
			fmt.Sprintf("Results change for %d%s %s.", omitted, ifTrue(len(lines) > 0, " more"),
				english.PluralWord(omitted, "flag", "flags")))
	}
	lines = slices.Concat(lines, e.Notes[:min(len(e.Notes), maxNamed)], notes)
	e.Flags, e.Notes = e.Flags[:min(e.Count, maxListed)], slices.Concat(e.Notes, notes)
	e.Summary = cmp.Or(strings.Join(lines, choose(isAlone, " ", "\n")), None)
}

// fold marks the rows about results as summarized by a note.
func (f *Flag) fold() {
	for i := range f.Rows {
		f.Rows[i].Folded = f.Rows[i].claim != nil
	}
}

// Line returns the flag's sentence after its key.
func (f *Flag) Line() string { return flagSubject(f.Key) + f.Sentence }

func flagSubject(key string) string { return "Flag " + quote(key) + ": " }

// routeNote states how the effect on a flag concerns the routes that follow it.
func routeNote(write *fsm.WriteEffect, key string, routes []string) string {
	traffic := fmt.Sprintf("traffic of %s %s", english.PluralWord(len(routes), "route", "routes"), quoteList(routes, "and"))
	for _, view := range []*fsm.EnvironmentView{write.Before, write.After} {
		if f := view.Flag(key).Definition; f != nil && f.Enabled && len(f.Rules) > 0 {
			return "The " + traffic + " follows the flag, but ignores its targets and rules."
		}
	}
	return "This also applies to the " + traffic + "."
}
