package effect

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"
)

// maxSentences limits the rows of one flag in the string fields of an effect.
const maxSentences = 6

// Format selects how rows are laid out. The web UI has the same layout in effect-text.ts.
type Format struct {
	Wide      bool           // include the folded rows and the details
	MaxRows   int            // the other rows are counted; 0 for no limit
	NamesFlag bool           // name the flag even if all rows are about the same one
	Zone      *time.Location // nil for the zone that each time has
	Now       time.Time      // a date within the next eleven months has no year
}

// Layout is an effect as a reader sees it: a table if it has several rows, and then sentences.
type Layout struct {
	Table [][]string // the header comes first
	Lines []string
}

// Select returns the rows that the format shows, and the notes with the number of omitted rows.
func (f Format) Select(rows []Row, notes []string) ([]Row, []string) {
	rows = slices.DeleteFunc(slices.Clone(rows), func(r Row) bool { return r.Folded && !f.Wide })
	if omitted := len(rows) - f.MaxRows; f.MaxRows > 0 && omitted > 0 {
		return rows[:f.MaxRows], append([]string{omissionText(omitted)}, notes...)
	}
	return rows, notes
}

// Arrange lays out the rows and notes of an effect. A column that would be empty, or would repeat one flag, is left out.
func (f Format) Arrange(rows []Row, notes []string) (l Layout) {
	rows, notes = f.Select(rows, notes)
	switch len(rows) {
	case 0:
		return Layout{Lines: notes}
	case 1:
		l.Lines = []string{ifTrue(f.NamesFlag, flagSubject(rows[0].Flag)) + f.sentence(rows[0])}
		if f.Wide {
			l.Lines = append(l.Lines, rows[0].Details...)
		}
		return Layout{Lines: append(l.Lines, notes...)}
	}
	l = Layout{Table: make([][]string, len(rows)+1), Lines: notes}
	addColumn := func(header, empty string, cell func(Row) string) {
		if !slices.ContainsFunc(rows, func(r Row) bool { return cell(r) != "" }) {
			return
		}
		l.Table[0] = append(l.Table[0], header)
		for i, r := range rows {
			l.Table[i+1] = append(l.Table[i+1], cmp.Or(cell(r), empty))
		}
	}
	namesFlag := f.NamesFlag || slices.ContainsFunc(rows, func(r Row) bool { return r.Flag != rows[0].Flag })
	addColumn("When", "now", f.when)
	addColumn("Flag", "", func(r Row) string { return ifTrue(namesFlag, quote(r.Flag)) })
	addColumn("Who", "", func(r Row) string { return r.Who })
	addColumn("Before", "depends on the user", func(r Row) string { return r.Before })
	addColumn("After", "", func(r Row) string { return r.After })
	addColumn("Details", "-", func(r Row) string { return ifTrue(f.Wide, strings.Join(r.Details, " ")) })
	return l
}

func omissionText(rows int) string {
	return fmt.Sprintf("The effect has %d more %s.", rows, english.PluralWord(rows, "row", "rows"))
}

// sentences returns the first rows of one flag as a text.
func (f Format) sentences(rows []Row) string {
	var parts []string
	for _, r := range rows[:min(len(rows), maxSentences)] {
		parts = append(parts, f.sentence(r))
	}
	if len(rows) > maxSentences {
		parts = append(parts, omissionText(len(rows)-maxSentences))
	}
	return joinSentences(parts)
}

func joinSentences(parts []string) string { return strings.TrimSpace(strings.Join(parts, " ")) }

func (f Format) sentence(r Row) string {
	if when := f.when(r); when != "" {
		return upperFirst(when) + ": " + lowerFirst(r.Sentence)
	}
	return r.Sentence
}

// when returns the period and the event of a row, or "" for a row that begins at once and has no end.
func (f Format) when(r Row) string {
	var parts []string
	if !r.Start.IsZero() {
		parts = append(parts, "from "+f.timeText(r.Start))
	}
	if !r.End.IsZero() {
		parts = append(parts, "until "+f.timeText(r.End))
	}
	return strings.Join(parts, " ") + ifTrue(len(parts) > 0 && r.Event != "", ", ") + r.Event
}

// timeText returns a time such as "1 March, 06:00 +01:00".
func (f Format) timeText(at time.Time) string {
	if f.Zone != nil {
		at = at.In(f.Zone)
	}
	_, offset := at.Zone()
	year := ifTrue(at.Before(f.Now) || at.After(f.Now.AddDate(0, 11, 0)), " 2006")
	return at.Format("2 January"+year+", 15:04"+ifTrue(at.Second() != 0, ":05")) + choose(offset == 0, " UTC", at.Format(" -07:00"))
}

// Plain returns the layout without backticks, for a medium that cannot show code.
func (l Layout) Plain() (plain Layout) {
	strip := func(texts []string) (stripped []string) {
		for _, text := range texts {
			stripped = append(stripped, Plain(text))
		}
		return stripped
	}
	for _, row := range l.Table {
		plain.Table = append(plain.Table, strip(row))
	}
	plain.Lines = strip(l.Lines)
	return plain
}

// Plain returns a text of this package without its backticks.
func Plain(text string) string { return strings.ReplaceAll(text, "`", "") }
