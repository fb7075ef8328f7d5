// Package keyfile reads the member keys of a segment from a list with one key per line, or from a column of a CSV file.
//
// Keys are strings and are never converted, so leading zeros survive. If the input has more than one plausible reading, Parse returns an
// error that names the line and the option that resolves it.
//
// The web UI has the same rules in web/app/src/segments/key-file.ts. Both are tested with testdata/cases.json.
package keyfile

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/evaluator"
)

// Options correspond to the command-line options that error messages name. The zero value reads one column without a header.
type Options struct {
	Column    string // header name, or position from 1
	Delimiter string // one character, "tab", or "none" to read each line literally
	Header    bool   // the first row is a header
	NoHeader  bool   // the first row is data
}

// Result is a parsed key file.
type Result struct {
	Keys  []string // unique, in file order; never empty
	Notes []string // what was skipped or looks wrong
}

// Parse returns the keys in data.
func Parse(data []byte, o Options) (*Result, error) {
	text, err := decode(data)
	if err != nil {
		return nil, err
	}
	rows, err := readRows(text, o)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return nil, errors.New("no keys found: the input is empty")
	}
	t, err := locateKeys(rows, o)
	if err != nil {
		return nil, err
	}
	return t.collect(o.Delimiter == noDelimiter)
}

// tally counts rows that share a note.
type tally struct{ count, firstLine int }

func (t *tally) add(line int) {
	t.count++
	if t.count == 1 {
		t.firstLine = line
	}
}

// collect validates and deduplicates the keys. literal disables the checks for spreadsheet artefacts.
func (t *table) collect(literal bool) (*Result, error) {
	result := &Result{Keys: make([]string, 0, len(t.rows))}
	if t.titles > 0 {
		result.Notes = append(result.Notes, "skipped "+english.Plural(t.titles, "row", "")+" above the header")
	}
	if t.header != nil {
		result.Notes = append(result.Notes, fmt.Sprintf("skipped the header %.80q in line %d", t.header.cell(t.column), t.header.line))
	}
	seen := make(map[string]bool, len(t.rows))
	var empty, duplicates, headers, converted tally
	for i, r := range t.rows {
		key := r.cell(t.column)
		switch {
		case key == "":
			empty.add(r.line)
			continue
		case t.header != nil && key == t.header.cell(t.column): // concatenated exports
			headers.add(r.line)
			continue
		case seen[key]:
			duplicates.add(r.line)
			continue
		}
		err := checkKey(key)
		if err == nil && !literal {
			err = checkArtefacts(key, i == len(t.rows)-1)
		}
		if err != nil {
			return nil, fmt.Errorf("line %d: invalid key %.80q: %w", r.line, key, err)
		}
		if !literal && convertedValue.MatchString(key) {
			converted.add(r.line)
		}
		seen[key] = true
		result.Keys = append(result.Keys, key)
	}
	if len(result.Keys) == 0 {
		return nil, fmt.Errorf("no keys found below the header %.80q; if that is a key, pass --no-header", t.header.cell(t.column))
	}
	note := func(rows tally, noun, format string) {
		if rows.count > 0 {
			result.Notes = append(result.Notes,
				fmt.Sprintf(format+", the first in line %d", english.Plural(rows.count, noun, ""), rows.firstLine))
		}
	}
	note(headers, "repeated header", "skipped %s")
	note(duplicates, "duplicate key", "skipped %s")
	note(empty, "row", "warning: skipped %s without a key")
	note(converted, "key",
		"warning: %s kept as written, despite looking like formatted numbers or missing values (42.0, 1,042, '042, NULL)")
	return result, nil
}

func checkKey(key string) error {
	switch {
	case !utf8.ValidString(key):
		return fmt.Errorf("it is %w", errEncoding)
	case strings.ContainsFunc(key, unicode.IsControl):
		return errors.New("it contains a line break, tab or other control character")
	case len(key) > evaluator.MaxMemberBytes:
		return fmt.Errorf("it is longer than %d bytes", evaluator.MaxMemberBytes)
	}
	return nil
}

var (
	// The sign of the exponent is required, because 12e45 is a plausible hexadecimal key.
	scientificNotation = regexp.MustCompile(`^\d([.,]\d+)?[Ee]\+\d+$`)
	footer             = regexp.MustCompile(`(?i)^((grand )?totals?|sum)(:.*| \d+)?$|^\(?\d+ (rows?|records?)\b`)
	convertedValue     = regexp.MustCompile(
		`^(\d+[.,]0+|\d{1,3}([,. '\x{a0}\x{202f}]\d{3})+|'\d+|NULL|null|NaN|None|N/A|#N/A|#REF!|#VALUE!|\\N)$`)
)

// checkArtefacts rejects values that a spreadsheet or an export tool wrote in place of a key.
func checkArtefacts(key string, lastRow bool) error {
	const literally = ", or pass --delimiter none to read each line literally"
	switch {
	case scientificNotation.MatchString(key):
		return errors.New("a spreadsheet has rounded it to scientific notation; export the column as text" + literally)
	case strings.HasPrefix(key, "# "), strings.HasPrefix(key, "```"):
		return errors.New("it looks like a comment or a code fence; delete the line" + literally)
	case lastRow && footer.MatchString(key):
		return errors.New("it looks like a footer; delete the line" + literally)
	}
	return nil
}
