package output

import (
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/clipperhouse/displaywidth"
	"golang.org/x/term"
)

const (
	defaultWidth = 80 // of a terminal that reports no size
	minWidth     = 40
	labelWidth   = 11 // of a field, with its gap
	columnGap    = 2

	// A column that is at most this wide is never wrapped. A time with its UTC offset fits.
	unwrappedColumnWidth = 25
	// A word that is at most this wide is never split in a column. A UUID fits.
	unsplitWordWidth = 40
)

// Page lays out human-readable output for the width of a terminal. All text is treated as untrusted, and escaped. Text is wrapped and never
// cut, so a reviewer sees all of it.
type Page struct {
	width   int // 0: no limit
	colored bool
	lines   []string
	gap     bool // an empty line precedes the next line
}

// NewPage returns an empty page for w. Unless w is a terminal, the page has neither a width nor colour.
func NewPage(w io.Writer, colored bool) *Page {
	file, isFile := w.(*os.File)
	if !isFile || !IsTerminal(w) {
		return &Page{}
	}
	width, _, err := term.GetSize(int(file.Fd()))
	if err != nil || width == 0 {
		width = defaultWidth
	}
	return &Page{width: max(width, minWidth), colored: colored}
}

// String returns the lines of the page.
func (p *Page) String() string {
	if len(p.lines) == 0 {
		return ""
	}
	return strings.Join(p.lines, "\n") + "\n"
}

// Gap separates the preceding lines from the following ones, if there are both.
func (p *Page) Gap() { p.gap = len(p.lines) > 0 }

// Title adds the name of an object, followed by those facts that are not empty.
func (p *Page) Title(name string, facts ...Cell) {
	nameLines := wrap(oneLine(name), p.width)
	for _, line := range nameLines {
		p.add(p.styled(Bold, line))
	}
	used := textWidth(nameLines[len(nameLines)-1])
	for _, fact := range facts {
		text := oneLine(fact.Text)
		switch width := textWidth(" · " + text); {
		case text == "":
		case p.width == 0 || used+width <= p.width:
			p.lines[len(p.lines)-1] += " · " + p.styled(fact.Style, text)
			used += width
		default:
			p.Text(fact)
			used = textWidth(text)
		}
	}
}

// Text adds a paragraph, unless it is empty.
func (p *Page) Text(text Cell) { p.Item(Cell{}, text) }

// Item adds a paragraph after a prefix, unless it is empty. Its further lines are indented by the width of the prefix.
func (p *Page) Item(prefix, text Cell) {
	if text.Text == "" {
		return
	}
	prefix.Text = oneLine(prefix.Text)
	lead, indent := p.styled(prefix.Style, prefix.Text), textWidth(prefix.Text)
	for _, line := range wrapAroundCommands(oneLine(text.Text), p.widthAfter(indent)) {
		p.add(lead + p.styled(text.Style, line))
		lead = strings.Repeat(" ", indent)
	}
}

// Marked adds a paragraph after a symbol, such as Failed.
func (p *Page) Marked(symbol Cell, text string) {
	p.Item(symbol.Style.Of(symbol.Text+" "), Plain.Of(text))
}

// Field adds a label with a paragraph for each value that is not empty.
func (p *Page) Field(label string, values ...string) {
	for _, value := range values {
		if value != "" {
			p.Item(Faint.Of(pad(label+" ", labelWidth)), Plain.Of(value))
			label = ""
		}
	}
}

// Messages is Field for messages that can suggest a command, which is not wrapped.
func (p *Page) Messages(label string, messages ...string) {
	for _, message := range messages {
		if p.width > 0 && suggestedCommand.MatchString(message) {
			p.Commands(label, strings.Split(wrapMessage(message, p.widthAfter(labelWidth)), "\n")...)
		} else {
			p.Field(label, message)
		}
		label = ""
	}
}

// Detail adds an indented paragraph below the value of a field.
func (p *Page) Detail(text string) { p.Item(Plain.Of(pad("", labelWidth+columnGap)), Plain.Of(text)) }

// Commands adds a label with command lines. They are not wrapped, so that they can be copied.
func (p *Page) Commands(label string, commands ...string) {
	for _, command := range commands {
		p.add(p.styled(Faint, pad(label+" ", labelWidth)) + oneLine(command))
		label = ""
	}
}

// Rows adds indented columns without a header. Columns that are empty in all rows are omitted.
func (p *Page) Rows(rows [][]Cell) {
	const indent = "  "
	rows = escapedRows(rows)
	widths, _ := fitColumns(rows, p.widthAfter(len(indent)), false)
	for _, row := range rows {
		p.addRow(indent, row, widths)
	}
}

// Table adds rows below their header. If wrapping is not enough to fit the width, the last columns become labelled lines below each row.
func (p *Page) Table(header []string, rows [][]string) {
	cells := tableCells(header, rows)
	kept := slices.Clone(cells)
	widths, fits := fitColumns(kept, p.width, true)
	for !fits && len(widths) > 1 {
		for i := range kept {
			kept[i] = kept[i][:len(widths)-1]
		}
		widths, fits = fitColumns(kept, p.width, true)
	}
	for i, row := range cells {
		p.addRow("", row[:len(widths)], widths)
		for column := len(widths); i > 0 && column < len(row); column++ {
			p.Item(Faint.Of("  "+strings.ToLower(header[column])+": "), row[column])
		}
	}
}

// OneLineTable is Table with one line for each row. The last column gets the width that the others leave, which are at most a quarter of
// the page each. It reports whether it had to cut a cell.
func (p *Page) OneLineTable(header []string, rows [][]string) (isCut bool) {
	cells := tableCells(header, rows)
	widths, _ := fitColumns(cells, 0, true)
	if last, used := len(widths)-1, 0; p.width > 0 {
		for column := range last {
			widths[column] = min(widths[column], max(p.width/4, len(timeLayout)))
			used += widths[column] + columnGap
		}
		widths[last] = p.widthAfter(used)
	}
	for _, row := range cells {
		for column := range row {
			if text := &row[column].Text; textWidth(*text) > widths[column] {
				*text, isCut = displaywidth.TruncateString(*text, widths[column], "…"), true
			}
		}
		p.addRow("", row, widths)
	}
	return isCut
}

// tableCells returns the escaped and styled cells of a header and its rows.
func tableCells(header []string, rows [][]string) [][]Cell {
	cells := make([][]Cell, 0, len(rows)+1)
	for i, row := range slices.Concat([][]string{header}, rows) {
		line := make([]Cell, len(header))
		for column, text := range row[:min(len(row), len(header))] {
			line[column].Text = text
			if i == 0 {
				line[column].Style = Faint
			} else if name := header[column]; name == "STATE" || name == "STATUS" || name == "PHASE" {
				line[column].Style = StatusStyle(text)
			}
		}
		cells = append(cells, line)
	}
	return escapedRows(cells)
}

func (p *Page) addRow(indent string, row []Cell, widths []int) {
	wrapped, height := make([][]string, len(row)), 1
	for column, cell := range row {
		wrapped[column] = wrap(cell.Text, widths[column])
		height = max(height, len(wrapped[column]))
	}
	for y := range height {
		line := indent
		for column, lines := range wrapped {
			text := ""
			if y < len(lines) {
				text = lines[y]
			}
			if widths[column] > 0 {
				line += p.styled(row[column].Style, text) + strings.Repeat(" ", max(0, widths[column]-textWidth(text))+columnGap)
			}
		}
		p.add(line)
	}
}

func (p *Page) add(line string) {
	if p.gap {
		p.lines, p.gap = append(p.lines, ""), false
	}
	p.lines = append(p.lines, strings.TrimRight(line, " "))
}

func (p *Page) styled(style Style, text string) string {
	if !p.colored {
		return text
	}
	return style.apply(text)
}

// widthAfter returns the width that remains after an indentation, or 0 if there is no limit.
func (p *Page) widthAfter(indent int) int {
	if p.width == 0 {
		return 0
	}
	return max(p.width-indent, minWidth/4)
}

func escapedRows(rows [][]Cell) [][]Cell {
	escaped := make([][]Cell, len(rows))
	for i, row := range rows {
		escaped[i] = slices.Clone(row)
		for column := range row {
			escaped[i][column].Text = oneLine(row[column].Text)
		}
	}
	return escaped
}

// fitColumns narrows the widest columns until the rows fit the available width, and reports whether they do. An available width of 0 is no
// limit. With keepWords, it narrows neither short columns nor any column below its longest word.
func fitColumns(rows [][]Cell, available int, keepWords bool) (widths []int, fits bool) {
	var longestWords []int
	for _, row := range rows {
		for column, cell := range row {
			if column == len(widths) {
				widths, longestWords = append(widths, 0), append(longestWords, 0)
			}
			widths[column] = max(widths[column], textWidth(cell.Text))
			if available > 0 {
				for word := range strings.SplitSeq(cell.Text, " ") {
					if width := textWidth(word); width <= unsplitWordWidth || column == 0 && keepWords { // a table begins with its keys
						longestWords[column] = max(longestWords[column], width)
					}
				}
			}
		}
	}
	if available == 0 {
		return widths, true
	}
	excess := -columnGap - available
	for column := range widths {
		if widths[column] = min(widths[column], available); widths[column] > 0 {
			excess += widths[column] + columnGap
		}
	}
	narrow := func(floor func(column int) int) {
		for ; excess > 0; excess-- {
			widest := -1
			for column, width := range widths {
				if width > floor(column) && (widest < 0 || width > widths[widest]) {
					widest = column
				}
			}
			if widest < 0 {
				return
			}
			widths[widest]--
		}
	}
	narrow(func(column int) int { return max(longestWords[column], unwrappedColumnWidth) })
	if !keepWords {
		narrow(func(column int) int { return max(longestWords[column], minWidth/4) })
		narrow(func(int) int { return 2 }) // the width of a wide character
	}
	return widths, excess <= 0
}

// WrapAfter returns prefix and text in lines of the given width, with continuation lines indented as far as the prefix.
func WrapAfter(prefix, text string, width int) []string {
	indent := textWidth(prefix)
	if width > 0 {
		width = max(width-indent, 1)
	}
	lines := wrap(text, width)
	for i := range lines {
		lines[i], prefix = prefix+lines[i], pad("", indent)
	}
	return lines
}

var quotedCommand = regexp.MustCompile("`[^`]+`[.,;]?")

// wrapAroundCommands is like wrap, but never breaks a command in backticks, so that it can be copied. The command then starts a line.
func wrapAroundCommands(text string, width int) []string {
	lines := wrap(text, width)
	for _, at := range quotedCommand.FindAllStringIndex(text, -1) {
		before, command, after := strings.TrimSpace(text[:at[0]]), text[at[0]:at[1]], strings.TrimSpace(text[at[1]:])
		switch {
		case slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, command) }):
		case before != "":
			return append(wrap(before, width), wrapAroundCommands(text[at[0]:], width)...)
		case after != "":
			return append([]string{command}, wrapAroundCommands(after, width)...)
		default:
			return []string{command}
		}
	}
	return lines
}

// wrap breaks text at spaces into lines of the given width, and splits longer words. A width of 0 is no limit.
func wrap(text string, width int) (lines []string) {
	if width == 0 {
		return []string{text}
	}
	start, position, used := 0, 0, 0
	breakAt, usedAtBreak := 0, 0 // after the last space of the line
	for graphemes := displaywidth.StringGraphemes(text); graphemes.Next(); {
		grapheme := graphemes.Value()
		for grapheme != " " && used > 0 && used+graphemes.Width() > width {
			if breakAt <= start {
				breakAt, usedAtBreak = position, used
			}
			lines = append(lines, strings.TrimRight(text[start:breakAt], " "))
			start, used = breakAt, used-usedAtBreak
		}
		position, used = position+len(grapheme), used+graphemes.Width()
		if grapheme == " " && !strings.HasPrefix(text[position:], "%") { // a percent sign stays with its number
			breakAt, usedAtBreak = position, used
		}
	}
	return append(lines, text[start:])
}

// textWidth returns the number of terminal columns that text occupies.
func textWidth(text string) int { return displaywidth.String(text) }

func pad(text string, width int) string {
	return text + strings.Repeat(" ", max(0, width-textWidth(text)))
}
