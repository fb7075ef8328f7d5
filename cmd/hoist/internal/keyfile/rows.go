package keyfile

import (
	"encoding/csv"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/internal/format/charset"
)

const noDelimiter = "none"

// row is a record with at least one non-empty cell. Its cells are trimmed.
type row struct {
	line  int
	cells []string
}

func (r *row) cell(column int) string {
	if column >= len(r.cells) {
		return ""
	}
	return r.cells[column]
}

// index returns the first column with this name, ignoring case, or -1.
func (r *row) index(name string) int {
	return slices.IndexFunc(r.cells, func(cell string) bool { return strings.EqualFold(cell, name) })
}

// errEncoding is the error for text in another encoding, whose keys would never match.
var errEncoding = errors.New(`not UTF-8, or UTF-16 with a byte order mark; save the file or workbook as "CSV UTF-8"`)

// decode returns the text of a file with LF line endings, and without the byte order marks of concatenated files. Invalid bytes stay,
// because they matter only in a key. A null byte shows that the file is not text, so its rows cannot be found.
func decode(data []byte) (string, error) {
	text := strings.NewReplacer("\r\n", "\n", "\r", "\n", "\ufeff", "").Replace(string(charset.Decode(data)))
	if before, _, hasNull := strings.Cut(text, "\x00"); hasNull {
		return "", fmt.Errorf("line %d is %w", 1+strings.Count(before, "\n"), errEncoding)
	}
	return text, nil
}

// delimiterHint matches the first line with which Excel is told the delimiter.
var delimiterHint = regexp.MustCompile(`^"?sep=(.)"?\n`)

func readRows(text string, o Options) ([]row, error) {
	delimiter := o.Delimiter
	if delimiter == noDelimiter {
		return literalRows(text), nil
	}
	if start := strings.TrimSpace(text); (strings.HasPrefix(start, "[") || strings.HasPrefix(start, "{")) && json.Valid([]byte(start)) {
		return nil, errors.New("this is JSON; expected CSV or one key per line, such as the output of jq -r '.[]'")
	}
	if hint := delimiterHint.FindStringSubmatch(text); hint != nil {
		if text = text[len(hint[0])-1:]; delimiter == "" { // the newline stays, so line numbers are right
			delimiter = hint[1]
		}
	}
	if delimiter == "tab" || delimiter == `\t` {
		delimiter = "\t"
	}
	comma, size := utf8.DecodeRuneInString(delimiter)
	switch {
	case delimiter == "":
		var err error
		if comma, err = detectDelimiter(text, o.Column); err != nil {
			return nil, err
		}
	case size != len(delimiter) || strings.ContainsRune("\"\r\n\x00\ufffd", comma):
		return nil, fmt.Errorf("invalid --delimiter %q: expected one character, tab or none", delimiter)
	}
	rows, err := csvRows(text, comma, false)
	if syntax, ok := errors.AsType[*csv.ParseError](err); ok {
		return nil, fmt.Errorf("line %d: %w; correct the quotes, or pass --delimiter none to read each line literally",
			syntax.StartLine, syntax.Err)
	}
	return rows, err
}

func literalRows(text string) (rows []row) {
	line := 0
	for content := range strings.Lines(text) {
		if line++; input.Trim(content) != "" {
			rows = append(rows, row{line, []string{input.Trim(content)}})
		}
	}
	return rows
}

// Exports write a cell as the text formula ="007", with or without CSV quoting, to stop Excel from dropping leading zeros.
var (
	// unquotedFormula also matches every other quoted string, so that it finds no formula inside a quoted cell.
	unquotedFormula = regexp.MustCompile(`(?m)(^|[,;\t])=("[^"\n]*")|("[^"]*")`)
	formulaCell     = regexp.MustCompile(`^="([^"\n]*)"$`)
)

// csvRows parses text. lazyQuotes is only for detection, because an unclosed quote would then swallow the following rows.
func csvRows(text string, comma rune, lazyQuotes bool) (rows []row, err error) {
	if strings.Contains(text, `="`) {
		text = unquotedFormula.ReplaceAllString(text, "$1$2$3")
	}
	reader := csv.NewReader(strings.NewReader(text))
	reader.Comma, reader.FieldsPerRecord, reader.LazyQuotes = comma, -1, lazyQuotes
	reader.TrimLeadingSpace = comma != '\t' && comma != ' ' // it would drop empty cells
	for {
		cells, err := reader.Read()
		if errors.Is(err, io.EOF) {
			return rows, nil
		}
		if err != nil {
			return nil, err
		}
		blank := true
		for i := range cells {
			if cells[i] = input.Trim(cells[i]); strings.HasPrefix(cells[i], `="`) {
				cells[i] = input.Trim(formulaCell.ReplaceAllString(cells[i], "$1"))
			}
			blank = blank && cells[i] == ""
		}
		if !blank {
			line, _ := reader.FieldPos(0)
			rows = append(rows, row{line, cells})
		}
	}
}

// detectDelimiter returns the delimiter that splits the most rows, preferring those that yield a header with the named column. "|" is not
// a candidate, because it is common in keys.
func detectDelimiter(text, column string) (rune, error) {
	_, err := strconv.Atoi(column)
	byName := column != "" && err != nil
	best, bestScore, tie := ',', 0, rune(0)
	for _, comma := range ",;\t" {
		if !strings.ContainsRune(text, comma) {
			continue
		}
		rows, err := csvRows(text, comma, true)
		if err != nil {
			return 0, err
		}
		score := 0
		for _, r := range rows {
			if len(r.cells) > 1 {
				score++
			}
		}
		if score > 0 && byName && findHeader(rows, column) >= 0 {
			score += len(text)
		}
		switch {
		case score > bestScore:
			best, bestScore, tie = comma, score, 0
		case score == bestScore && score > 0:
			tie = comma
		}
	}
	if tie != 0 {
		return 0, fmt.Errorf("both %q and %q could separate the columns; choose one with --delimiter", best, tie)
	}
	return best, nil
}
