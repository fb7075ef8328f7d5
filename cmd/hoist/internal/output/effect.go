package output

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/internal/explain/effect"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// ArrangeEffect lays out an effect, with its times in the local zone. It names a single flag unless the write changed that flag itself.
func ArrangeEffect(e *hoistv1.Effect, format effect.Format) effect.Layout {
	if len(e.GetRows()) == 0 && e.GetSummary() != "" { // as in "No user is affected."
		return effect.Layout{Lines: strings.Split(e.GetSummary(), "\n")}
	}
	timeOf := func(t *timestamppb.Timestamp) time.Time {
		if t == nil {
			return time.Time{}
		}
		return t.AsTime()
	}
	var rows []effect.Row
	for _, r := range e.GetRows() {
		rows = append(rows, effect.Row{Flag: r.GetFlag(), Start: timeOf(r.GetStart()), End: timeOf(r.GetEnd()), Event: r.GetEvent(),
			Who: r.GetWho(), Before: r.GetBefore(), After: r.GetAfter(), Sentence: r.GetSentence(), Details: r.GetDetails(),
			Folded: r.GetFolded()})
	}
	format.Zone, format.Now = cmp.Or(format.Zone, time.Local), time.Now()
	format.NamesFlag = format.NamesFlag || len(e.GetFlags()) > 0 && len(e.GetFlags()[0].GetEvents()) == 0
	return format.Arrange(rows, e.GetNotes())
}

// Effect adds an effect, which may be nil.
func (p *Page) Effect(e *hoistv1.Effect, format effect.Format) {
	l := ArrangeEffect(e, format).Plain()
	if l.Table != nil {
		p.Table(strings.Fields(strings.ToUpper(strings.Join(l.Table[0], " "))), l.Table[1:])
	}
	for _, line := range l.Lines {
		p.Text(Plain.Of(line))
	}
}

// PrintEffect writes an effect, which may be nil.
func PrintEffect(w io.Writer, e *hoistv1.Effect, format effect.Format) {
	p := NewPage(w, false)
	if p.Effect(e, format); e != nil {
		fmt.Fprint(w, p)
	}
}

// EffectLine returns an effect as sentences on one line, for a cell of a table.
func EffectLine(e *hoistv1.Effect) string {
	return strings.Join(ArrangeEffect(e, effect.Format{MaxRows: 1}).Plain().Lines, " ")
}

// MarkdownEffect returns the first rows of an effect as Markdown. The server has put all user text into code spans. The times are in UTC,
// because the readers are not known.
func MarkdownEffect(e *hoistv1.Effect) string {
	const maxRows = 50
	l := ArrangeEffect(e, effect.Format{MaxRows: maxRows, NamesFlag: true, Zone: time.UTC})
	var out strings.Builder
	for i, row := range l.Table {
		for _, cell := range row {
			out.WriteString("| " + oneLine(strings.ReplaceAll(cell, "|", "¦")) + " ") // as in MarkdownCell
		}
		if out.WriteString("|\n"); i == 0 {
			out.WriteString(strings.Repeat("|---", len(row)) + "|\n")
		}
	}
	if l.Table != nil {
		out.WriteString("\n")
	}
	for _, line := range l.Lines {
		out.WriteString(oneLine(line) + "\n\n")
	}
	return out.String()
}
