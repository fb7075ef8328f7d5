package ofrep

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"net/http"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/internal/surrogate"
	"github.com/hoistflags/hoist/transport/limit"
)

// requestError rejects a request with an HTTP status and an OFREP error code.
type requestError struct {
	status int
	code   evaluator.ErrorCode
	detail string
}

func (r *requestError) Error() string { return r.detail }

// gzipBody is a decompressor that is pooled with its job, to reuse its large tables.
type gzipBody struct{ reader *gzip.Reader }

// read fills j.body and j.context from the request. Errors are *requestError.
func (j *job) read(r *http.Request, limit int64) error {
	if !isJSON(r.Header["Content-Type"]) {
		return &requestError{http.StatusUnsupportedMediaType, evaluator.ErrorParse, "Content-Type must be application/json"}
	}
	source := io.Reader(r.Body)
	if coding := r.Header["Content-Encoding"]; len(coding) > 0 && !strings.EqualFold(coding[0], "identity") {
		if len(coding) > 1 || !strings.EqualFold(coding[0], "gzip") {
			return &requestError{http.StatusUnsupportedMediaType, evaluator.ErrorParse, "Content-Encoding must be gzip or absent"}
		}
		if err := j.gzip.open(r.Body); err != nil {
			return &requestError{http.StatusBadRequest, evaluator.ErrorParse, "the body is not gzip"}
		}
		source = j.gzip.reader
	}
	if r.ContentLength > limit {
		return tooLarge(limit)
	}
	if err := j.fill(source, limit); err != nil {
		return err
	}
	return j.parse()
}

func tooLarge(limit int64) *requestError {
	return &requestError{http.StatusRequestEntityTooLarge, evaluator.ErrorInvalidContext,
		"the body is larger than " + formatKiB(limit)}
}

// formatKiB formats a byte count in KiB.
func formatKiB(bytes int64) string {
	return string(evaluator.Number(float64(bytes>>10)).AppendJSON(nil)) + " KiB"
}

func (g *gzipBody) open(source io.Reader) error {
	if g.reader == nil {
		reader, err := gzip.NewReader(source)
		g.reader = reader
		return err
	}
	return g.reader.Reset(source)
}

// fill reads source into the job's buffer. The limit counts decompressed bytes.
func (j *job) fill(source io.Reader, most int64) (err error) {
	j.body, err = limit.ReadInto(j.body, source, most)
	switch {
	case errors.Is(err, limit.ErrTooLarge):
		return tooLarge(most)
	case err != nil:
		return &requestError{http.StatusBadRequest, evaluator.ErrorParse, "the body could not be read"}
	}
	return nil
}

// isJSON accepts application/json with any parameters.
func isJSON(header []string) bool {
	if len(header) != 1 {
		return false
	}
	if header[0] == "application/json" {
		return true
	}
	media, _, _ := strings.Cut(header[0], ";")
	return strings.EqualFold(strings.TrimSpace(media), "application/json")
}

// parse extracts and parses the context from {"context": …}. In almost every body that is the only field, so parse first tries everything
// between the colon and the last brace, which reads the body once. Other bodies take the slow path, which also produces the errors.
func (j *job) parse() error {
	if raw, ok := cutSoleContext(j.body); ok && evaluator.ParseContext(raw, &j.context) == nil {
		return nil
	}
	raw, err := ContextField(j.body)
	if err != nil {
		return &requestError{
			http.StatusBadRequest, evaluator.ErrorParse, "the body is not a JSON object with unique fields: " + err.Error(),
		}
	}
	if raw == nil {
		raw = []byte("{}")
	}
	if err := evaluator.ParseContext(raw, &j.context); err != nil {
		var known *evaluator.ContextError
		if errors.As(err, &known) {
			return &requestError{http.StatusBadRequest, evaluator.ErrorCode(known.Code), known.Detail}
		}
		return &requestError{http.StatusBadRequest, evaluator.ErrorParse, err.Error()}
	}
	return nil
}

// cutSoleContext returns the bytes that are the value of "context" if it is the object's only field. The caller must validate them.
func cutSoleContext(body []byte) ([]byte, bool) {
	body = trim(body)
	if len(body) < 2 || body[0] != '{' || body[len(body)-1] != '}' {
		return nil, false
	}
	body, ok := bytes.CutPrefix(trim(body[1:len(body)-1]), []byte(`"context"`))
	if body = trim(body); !ok || len(body) == 0 || body[0] != ':' {
		return nil, false
	}
	return trim(body[1:]), true
}

// trim removes JSON whitespace, which is a subset of Unicode whitespace.
func trim(b []byte) []byte {
	for len(b) > 0 && isSpace(b[0]) {
		b = b[1:]
	}
	for len(b) > 0 && isSpace(b[len(b)-1]) {
		b = b[:len(b)-1]
	}
	return b
}

func isSpace(c byte) bool { return c == ' ' || c == '\t' || c == '\r' || c == '\n' }

// ContextField validates the whole body and returns the raw value of its "context" field, or nil if there is none. It rejects duplicate
// fields, because parsers disagree on which one wins. It replaces unpaired surrogates with U+FFFD.
func ContextField(body []byte) (context []byte, err error) {
	d := jsontext.NewDecoder(bytes.NewReader(surrogate.Repair(body)))
	if start, err := d.ReadToken(); err != nil {
		return nil, err
	} else if start.Kind() != '{' {
		return nil, errors.New("it is not an object")
	}
	for d.PeekKind() == '"' {
		name, err := d.ReadToken()
		if err != nil {
			return nil, err
		}
		isContext := name.String() == "context"
		value, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		if exceedsDepth(value, maxDepth-1) {
			return nil, errors.New("it is nested deeper than 32")
		}
		if isContext {
			context = bytes.Clone(value)
		}
	}
	if _, err := d.ReadToken(); err != nil {
		return nil, err
	}
	if _, err := d.ReadToken(); !errors.Is(err, io.EOF) {
		return nil, errors.New("unexpected data after the object")
	}
	return context, nil
}

// maxDepth is the maximum nesting depth of a body.
const maxDepth = 32

// exceedsDepth reports whether a valid JSON value is nested deeper than limit.
func exceedsDepth(value []byte, limit int) bool {
	depth, quoted := 0, false
	for i := 0; i < len(value); i++ {
		switch c := value[i]; {
		case quoted && c == '\\':
			i++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '{' || c == '[':
			if depth++; depth > limit {
				return true
			}
		case c == '}' || c == ']':
			depth--
		}
	}
	return false
}
