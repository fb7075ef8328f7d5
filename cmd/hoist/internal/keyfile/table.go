package keyfile

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize/english"
)

// headerRows is how many rows are searched for a header below titles.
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
			err = t.takeHeader(o)
		}
	case err != nil:
		err = t.selectByName(o)
	case position < 1 || !slices.ContainsFunc(rows, func(r row) bool { return r.cell(position-1) != "" }):
		err = fmt.Errorf("column %d is empty or does not exist; columns count from 1, and %s", position, describeColumns(rows))
	case !o.Header && !o.NoHeader && hasSeveralColumns(rows):
		err = fmt.Errorf("the input has several columns: %s; pass --column NAME, or add --header or --no-header to --column NUMBER",
			describeColumns(rows))
	default:
		t.column = position - 1
		err = t.takeHeader(o)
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
				return 0, fmt.Errorf("the input has several columns: %s; choose one with --column NAME, "+
					"or pass --delimiter none if each line is one key", describeColumns(rows))
			}
			if cell != "" {
				column = i
			}
		}
	}
	return column, nil
}

func hasSeveralColumns(rows []row) bool {
	_, err := onlyColumn(rows)
	return err != nil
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

// identifier matches an email address, a UUID or a number.
var identifier = regexp.MustCompile(`^([^ @]+@[^ @]+|(?i:[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})|[+-]?\d+([.,]\d+)*)$`)

// takeHeader removes the first row if it is declared as the header. It rejects a file whose other rows may begin with a header.
func (t *table) takeHeader(o Options) error {
	if o.NoHeader {
		return nil
	}
	if o.Header {
		t.header, t.rows = &t.rows[0], t.rows[1:]
	}
	captions := t.countCaptions()
	if captions == 0 {
		return nil
	}
	last := t.rows[captions-1]
	name := last.cell(t.column)
	if captions == 1 && !o.Header {
		return fmt.Errorf(
			"%.80q in line %d could be a header or a key; pass --header to skip it, or --no-header to keep it",
			name,
			last.line,
		)
	}
	return fmt.Errorf("%.80q in line %d could be a header below a title, or a key; pass --column %.80q to read the keys below it, "+
		"or --no-header to keep every row", name, last.line, name)
}

// maxCaptions allows for a title and a header.
const maxCaptions = 2

// countCaptions returns the number of first keys that are not an [identifier], if all other keys are one. Otherwise it returns 0.
func (t *table) countCaptions() int {
	var keys []string
	for _, r := range t.rows {
		keys = append(keys, r.cell(t.column))
	}
	count := slices.IndexFunc(keys, identifier.MatchString)
	if count < 1 || count > maxCaptions {
		return 0
	}
	for _, key := range keys[count:] {
		if !identifier.MatchString(key) && !slices.Contains(keys[:count], key) { // concatenated exports repeat their header
			return 0
		}
	}
	return count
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
			return fmt.Errorf(
				"line %d has %s, but line %d has %d; %s",
				r.line,
				english.Plural(n, "column", ""),
				reference.line,
				width,
				remedy,
			)
		}
	}
	return nil
}
