package manifest

import (
	"bytes"
	"errors"
	"io"
	"path"
	"strings"

	"github.com/go-json-experiment/json/jsontext"
)

// Files named *.json are parsed as YAML, a superset of JSON. Earlier releases accepted any YAML in them, so invalid JSON is an error only
// if it is invalid YAML too.

// jsonSyntaxError returns the position and the reason of the first syntax error in a file named *.json. why is empty if the file is valid
// JSON, is empty, or has another name.
func jsonSyntaxError(s Source) (at position, why string) {
	if !strings.EqualFold(path.Ext(s.Name), ".json") {
		return at, ""
	}
	data := s.Data
	d := newJSONDecoder(data)
	_, err := d.ReadValue()
	offset := len(data) - len(bytes.TrimLeft(data[d.InputOffset():], " \t\r\n"))
	if syntax, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		offset, err = min(int(syntax.ByteOffset), len(data)), syntax.Err
	}
	switch before, rest := bytes.TrimRight(data[:offset], " \t\r\n"), data[offset:]; {
	case errors.Is(err, io.ErrUnexpectedEOF):
		offset, why = len(data), "unexpected end of file"
	case len(rest) == 0:
		return at, ""
	case rest[0] == '#' || bytes.HasPrefix(rest, []byte("//")) || bytes.HasPrefix(rest, []byte("/*")):
		why = "comments are not allowed"
	case err != nil && (rest[0] == ']' || rest[0] == '}') && bytes.HasSuffix(before, []byte(",")):
		offset, why = len(before)-1, "trailing comma"
	case err == nil:
		why = "unexpected text after the top-level value"
	default:
		why = err.Error()
	}
	return position{1, 1}.after(data[:offset]), "invalid JSON: " + why
}

// warnInvalidJSON adds a warning if a source that was parsed as YAML should have been JSON.
func (p *parser) warnInvalidJSON(s Source) {
	if at, why := jsonSyntaxError(s); why != "" {
		p.findings = append(p.findings, Finding{
			File:     p.file,
			Line:     at.line,
			Column:   at.column,
			Severity: SeverityWarning,
			Rule:     "json.syntax",
			Message:  why + "; the file was read as YAML: correct it, or rename it to *.yaml",
		})
	}
}
