package effect

import (
	"maps"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/fsm/definitions/valuediff"
)

// maxRows limits the rows of one flag.
const maxRows = 40

// Row states what one group of users gets from one flag. The API's message EffectRow documents the fields.
type Row struct {
	Flag     string    `json:"flag"`
	Start    time.Time `json:"start,omitzero"` // in the time zone of its schedule or change request
	End      time.Time `json:"end,omitzero"`
	Event    string    `json:"event,omitempty"`
	Who      string    `json:"who"`
	Before   string    `json:"before,omitempty"`
	After    string    `json:"after"`
	Sentence string    `json:"sentence"`
	Details  []string  `json:"details,omitempty"`
	Folded   bool      `json:"folded,omitempty"`

	claim  *claim            // what the strings are rendered from; nil for a row about tokens or renamed variants
	fields []valuediff.Field // of the claim; the strings may name only the first
	action action
	users  string // Who with its keys, if Who only counts them

	isRepeat    bool // an earlier row has the same outcome; see [narrative.addLargestLoss]
	isTemporary bool // End is a part of the write or an end date, and not the time of another plan
}

func (r Row) sameUsers(other Row) bool { return r.Who == other.Who && r.users == other.users }

// sameOutcome reports whether two rows give the same result to the same users.
func (r Row) sameOutcome(other Row) bool {
	return r.sameUsers(other) && r.After == other.After && sameNewValues(r.fields, other.fields)
}

// movedSize returns how much of the hash space gets another result among the row's users, or 0 if their earlier result varies.
func (r Row) movedSize() uint64 {
	if r.claim == nil || r.claim.before == nil {
		return 0
	}
	return movedSize(*r.claim.before, r.claim.after)
}

// covers reports whether the row is about all users of another row.
func (r Row) covers(other Row) bool {
	return r.sameUsers(other) || r.Who == everyone && r.claim != nil && other.claim != nil
}

// rows returns the rows of a difference, without their flag and time. It stops after more than maxRows.
func (d *difference) rows() (rows []Row) {
	if len(d.renamed) > 0 {
		rows = append(rows, d.renamesRow())
	}
	for _, c := range d.claims() {
		rows = append(rows, d.rowOf(c))
	}
	return rows
}

func (d *difference) renamesRow() Row {
	oldKeys := slices.Sorted(maps.Keys(d.renamed))
	var newKeys, parts []string
	for _, old := range oldKeys {
		newKeys = append(newKeys, d.renamed[old])
		parts = append(parts, quote(old)+ifTrue(len(parts) == 0, " is renamed")+" to "+quote(d.renamed[old]))
	}
	return Row{
		Who:      "users who get " + quoteList(oldKeys, "or"),
		Before:   quoteList(oldKeys, "or"),
		After:    "renamed to " + quoteList(newKeys, "and"),
		Sentence: "Variant " + joinFirst(parts, "and") + "; the " + english.PluralWord(len(parts), "value stays.", "values stay."),
	}
}

func (d *difference) rowOf(c *claim) Row {
	users := d.usersOf(c)
	r := Row{claim: c, fields: c.editedFields(), Who: users.cell(), After: d.changedServeText(c.after, c.before), Details: d.details(c)}
	if d.countsKeys {
		named := *d
		named.countsKeys = false
		r.users = named.usersOf(c).cell()
	}
	isReassigned := c.before != nil && reassigns(*c.before, c.after)
	if c.before != nil {
		r.Before = d.serveText(*c.before)
	}
	unless := d.allExceptionsText(c)
	r.Sentence = upperFirst(d.predicateText(c, users, r)) + users.proviso + unless + ifTrue(isReassigned, "; users are assigned anew") + "."
	r.After += ifTrue(isReassigned, ", assigned anew") + unless
	r.action = d.actionOf(c)
	if d.created {
		r.Before = "no flag"
	}
	return r
}

func (d *difference) allExceptionsText(c *claim) string {
	return d.exceptionsText(c.unless) + d.switchedExceptionsText(c) + d.keylessText(c)
}

// predicateText returns a row as a sentence without its exceptions. A percentage comes first.
func (d *difference) predicateText(c *claim, users userGroup, r Row) string {
	before := ifTrue(r.Before != "", " (before: "+r.Before+")")
	list, isSplit := d.namedShares(c.after, c.before), len(c.after.ranges) > 1
	switch {
	case len(r.fields) > 0:
		variant := c.after.ranges[0].result.variant
		subject := choose(variant == "", "the value", quote(variant))
		separator := choose(variant+r.fields[0].Path == "", " ", " with ")
		r.After, before = subject+separator+fieldsText(r.fields, true), ""
	case !isSplit && c.before != nil && len(c.before.ranges) == 1:
		before = " instead of " + r.Before
	case !isSplit || len(list) != 1 || users.keys != nil:
	default:
		if c.before != nil && c.before.sizeOf(list[0].result)+c.before.sizeOf(d.off) == hashSpace {
			before = " (before: " + percentText(c.before.sizeOf(list[0].result)) + ")"
		}
		return percentText(list[0].size) + " of " + choose(r.Who == everyone, "all users", users.subject()) + " get " +
			d.resultText(list[0].result) + bucketingText(c.after) + before
	}
	return users.sentenceSubject() + choose(r.Who == everyone || len(users.keys) == 1, " gets ", " get ") +
		ifTrue(isSplit, "the split ") + r.After + before
}

// switchedExceptionsText states the results of the exceptions if they can turn the feature on or off. Users who no longer match a rule
// reach the rules behind it, and "unless" alone would read as if their result stayed the same.
func (d *difference) switchedExceptionsText(c *claim) string {
	switches := func(e *decision) bool {
		return e.kind != prerequisiteDecision && (c.before == nil || e.serve.sizeOf(d.off) != c.before.sizeOf(d.off))
	}
	if !c.users.isPast() || !slices.ContainsFunc(c.unless, switches) {
		return ""
	}
	var results []string
	for _, e := range c.unless {
		results = appendOnce(results, d.serveText(e.serve))
	}
	return " (those users get " + joinFirst(results, "or") + ")"
}

// keylessText states the result of users without a split's bucketing attribute, if the row would otherwise mislead about them: it
// names one result for all users and they get another, or it names percentages of a result that they all get from now on.
func (d *difference) keylessText(c *claim) string {
	s := c.after
	if s.isConstant() || s.bucketing.by == c.users.attribute || s.keyless.next {
		return ""
	}
	if s.bucketing.by == targetingKey && (len(s.ranges) > 1 || s.ranges[0].result == d.off) {
		return "" // most users have a key, so only a feature for all users needs the exception
	}
	misleads := s.keyless != s.ranges[0].result
	if len(s.ranges) > 1 {
		misleads = s.keyless != d.off && s.sizeOf(s.keyless) > 0 && (c.before == nil || c.before.keyless != s.keyless)
	}
	return ifTrue(misleads, "; users without "+quote(s.bucketing.by)+" get "+d.resultText(s.keyless))
}

// details returns the sentences that only the wide layout shows.
func (d *difference) details(c *claim) (details []string) {
	for _, e := range c.unless[:min(len(c.unless), maxNamed)] {
		details = append(details, "If "+d.exceptionText(e)+": "+d.serveText(e.serve)+".")
	}
	if by := c.after.bucketing.by; by != "" && d.keylessText(c) == "" && (by != targetingKey || c.users.attribute != targetingKey) {
		details = append(details, "Users without "+quote(by)+" get "+d.resultText(c.after.keyless)+".")
	}
	if c.scalarAttribute != "" {
		details = append(details, "Users whose "+quote(c.scalarAttribute)+" is a list can also match through its other elements.")
	}
	return details
}
