package output

import (
	"strings"

	"github.com/fatih/color"
)

// Style is the emphasis of a text. It never carries meaning alone, because colour may be off.
type Style uint8

// The styles.
const (
	Plain Style = iota
	Bold
	Faint
	Good
	Warning
	Bad
	Active
)

var styleAttributes = [...]color.Attribute{
	Bold: color.Bold, Faint: color.Faint, Good: color.FgGreen, Warning: color.FgYellow, Bad: color.FgRed, Active: color.FgCyan,
}

func (s Style) apply(text string) string {
	if s == Plain || text == "" {
		return text
	}
	c := color.New(styleAttributes[s])
	c.EnableColor() // the page decides, not the standard output of the process
	return c.Sprint(text)
}

// Cell is untrusted text in one style.
type Cell struct {
	Text  string
	Style Style
}

// Of returns text in the style.
func (s Style) Of(text string) Cell { return Cell{Text: text, Style: s} }

// The symbols that begin a row.
var (
	Passed    = Cell{"✓", Good}
	Failed    = Cell{"✗", Bad}
	Current   = Cell{"▶", Active}
	Pending   = Cell{"·", Faint}
	Attention = Cell{"!", Warning}
)

// StatusStyle returns the style for the status of a flag, rollout, guard, experiment, change request or promotion.
func StatusStyle(status string) Style {
	switch word, _, _ := strings.Cut(strings.ToLower(status), "("); word {
	case "on", "completed", "applied", "approved", "passed", "accepted":
		return Good
	case "killed", "rolled_back", "aborted", "failed", "rejected", "invalid", "reverted", "conflict":
		return Bad
	case "paused", "pending", "changes_requested", "no_data", "inconclusive", "not_measured":
		return Warning
	case "progressing", "holding", "running", "scheduled", "validated":
		return Active
	}
	return Plain
}

// StatusWords turns a status such as CHANGES_REQUESTED into "changes requested".
func StatusWords(status string) string { return strings.ToLower(strings.ReplaceAll(status, "_", " ")) }
