package keyfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/hoistflags/hoist/evaluator/message"
)

// headerRows is how many rows are searched for a header below titles, and how many are compared with a suspected header.
const headerRows = 20

// table is the part of a file that contains keys.
type table struct {
	titles int  // rows above the header
	header *row // nil if there is none
	rows   []row
	column int
}

// locateKeys finds the key column and the header in rows, which must not be empty.
func locateKeys(rows []row, o Options) (*table, error) {
	t := &table{rows: rows}
	position, err := strconv.Atoi(o.Column)
	switch {
	case o.Column == "":
		t.column, err = onlyColumn(rows)
		if err == nil {
			err = t.detectHeader(o)
		}
	case err != nil:
		err = t.selectByName(o)
	case position < 1 || !slices.ContainsFunc(rows, func(r row) bool { return r.cell(position-1) != "" }):
		err = fmt.Errorf("column %d is empty or does not exist; columns count from 1, and %s", position, describeColumns(rows))
	default:
		t.column = position - 1
		err = t.detectHeader(o)
	}
	if err != nil {
		return nil, err
	}
	return t, t.checkWidths()
}

// onlyColumn returns the column that has values, or an error if several have.
func onlyColumn(rows []row) (int, error) {
	column := -1
	for _, r := range rows {
		if split := strings.Join(r.cells, ","); len(r.cells) == 2 && scientificNotation.MatchString(split) { // a decimal comma
			return 0, fmt.Errorf("line %d: invalid key %q: a spreadsheet has rounded it to scientific notation; export the column as text",
				r.line, split)
		}
		for i, cell := range r.cells {
			if cell != "" && column >= 0 && i != column {
				return 0, fmt.Errorf("the input has several columns: %s; choose one with --column NAME or --column NUMBER, "+
					"or pass --delimiter none if each line is one key", describeColumns(rows))
			}
			if cell != "" {
				column = i
			}
		}
	}
	return column, nil
}

// describeColumns quotes the first row with the most values, which is the header if there is one.
func describeColumns(rows []row) string {
	var widest row
	most := 0
	for _, r := range rows {
		if n := r.values(); n > most {
			widest, most = r, n
		}
	}
	return fmt.Sprintf("line %d has %.40q", widest.line, widest.cells[:min(len(widest.cells), 30)])
}

// values returns the number of non-empty cells.
func (r *row) values() (n int) {
	for _, cell := range r.cells {
		if cell != "" {
			n++
		}
	}
	return n
}

// findHeader returns the index of the first row with a cell of this name, or -1.
func findHeader(rows []row, name string) int {
	return slices.IndexFunc(rows[:min(len(rows), headerRows)], func(r row) bool { return r.index(name) >= 0 })
}

func (t *table) selectByName(o Options) error {
	if o.NoHeader {
		return errors.New("--column NAME needs a header; with --no-header, use --column NUMBER")
	}
	at := findHeader(t.rows, o.Column)
	if at < 0 {
		return fmt.Errorf("column %q not found: %s; use one of these names or a number from 1, or set --delimiter",
			o.Column, describeColumns(t.rows))
	}
	header := &t.rows[at]
	t.titles, t.header, t.rows, t.column = at, header, t.rows[at+1:], header.index(o.Column)
	if rest := (row{cells: header.cells[t.column+1:]}); rest.index(o.Column) >= 0 {
		return fmt.Errorf("line %d has several columns named %q; choose one with --column NUMBER", header.line, o.Column)
	}
	return nil
}

var (
	// keyHeader matches names that are almost certainly headers: id, user_id, Customer ID, userId, targetingKey, E-mail address.
	keyHeader = regexp.MustCompile(
		`^(?i:([a-z]+[ _.-]){0,2}(ids?|keys?|uu?id|guid|e-?mails?( address)?)|(user|customer|account|targeting)(id|key))$|^[A-Za-z]*[a-z](Id|ID|Key|Email)$`,
	)
	// commonHeader matches names that are headers or keys.
	commonHeader = regexp.MustCompile(
		`^(?i:(user|customer|account|member|tenant|login|org|organi[sz]ation|company|name|user[ _]?name|value|country)s?)$`)
)

// detectHeader removes the first row if it is certainly a header, and returns an error if it only may be one.
func (t *table) detectHeader(o Options) error {
	if o.NoHeader {
		return nil
	}
	first, name := &t.rows[0], t.rows[0].cell(t.column)
	var below []string
	for _, r := range t.rows[1:min(len(t.rows), headerRows)] {
		if key := r.cell(t.column); key != "" && key != name {
			below = append(below, key)
		}
	}
	named := keyHeader.MatchString(name)
	laterHeader := slices.IndexFunc(below, keyHeader.MatchString)
	if laterHeader >= 0 && !o.Header {
		return fmt.Errorf("%q in line %d looks like a header, but is not in the first row; pass --column %[1]q to skip the rows above it, "+
			"--header to skip the first row, or --no-header if all rows are keys", below[laterHeader],
			t.rows[findHeader(t.rows, below[laterHeader])].line)
	}
	common, differs := commonHeader.MatchString(name) ||
		slices.ContainsFunc(first.cells, keyHeader.MatchString), differsFromKeys(name, below)
	switch {
	case o.Header || named || common && differs:
		t.header, t.rows = first, t.rows[1:]
	case common || differs:
		return fmt.Errorf("%.80q in line %d could be a header or a key; pass --header to skip it, or --no-header to keep it",
			name, first.line)
	}
	return nil
}

// differsFromKeys reports whether name reads like a caption while the keys below it do not.
func differsFromKeys(name string, keys []string) bool {
	if name == "" || len(keys) == 0 || strings.Contains(name, "@") {
		return false
	}
	count := func(has func(string) bool) (n int) {
		for _, key := range keys {
			if has(key) {
				n++
			}
		}
		return n
	}
	most := func(has func(string) bool) bool { return 2*count(has) > len(keys) }
	technical := func(s string) bool { return strings.ContainsAny(s, "0123456789@") }
	capitalized := func(s string) bool { return unicode.IsUpper([]rune(s)[0]) }
	unspaced := func(s string) bool { return !strings.Contains(s, " ") }
	numeric := func(s string) bool { return strings.Trim(s, "0123456789") == "" }
	return !unspaced(name) && most(unspaced) ||
		!numeric(name) && count(numeric) == len(keys) ||
		!technical(name) && (most(technical) || capitalized(name) && count(capitalized) == 0)
}

// checkWidths rejects rows whose cells may have shifted, as they do after an unquoted delimiter, and captions between or below the rows.
func (t *table) checkWidths() error {
	if len(t.rows) == 0 {
		return nil
	}
	first := &t.rows[0]
	reference := first
	if t.header != nil {
		reference = t.header
	}
	width := len(reference.cells)
	for _, r := range t.rows {
		n := len(r.cells)
		if reference.values() == 1 && r.values() == 1 && r.cell(t.column) != "" { // a single column, with stray delimiters at most
			continue
		}
		trailingDelimiter := n > width && n == len(first.cells) && strings.Join(r.cells[width:], "") == ""
		if n > width && !trailingDelimiter || n == 1 && reference.values() > 1 {
			remedy := "quote values that contain the delimiter and delete rows that are not data"
			if t.header == nil {
				remedy += ", or pass --column NAME to skip titles above the header"
			}
			return fmt.Errorf("line %d has %s, but line %d has %d; %s", r.line, message.Counted(n, "column"), reference.line, width, remedy)
		}
	}
	return nil
}
