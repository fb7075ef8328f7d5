package manifest

import (
	"bytes"
	"errors"
	"io"
	"regexp"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm/model"
)

// cutJSON is cutItems for a document in JSON syntax.
func cutJSON(data []byte) (items []listItem, lists []model.ObjectKind) {
	d := jsontext.NewDecoder(bytes.NewBuffer(data)) // the decoder reads a bytes.Buffer in place
	next := func(want jsontext.Kind) bool {
		token, err := d.ReadToken()
		return err == nil && token.Kind() == want
	}
	line, counted := 1, 0 // the line at offset counted
	if !next('{') {
		return nil, nil
	}
	for d.PeekKind() == '"' {
		name, err := d.ReadToken()
		if err != nil {
			return nil, nil
		}
		kind, known := listKinds[name.String()]
		if !known || !isYAMLKey(data, d, name) || !next('[') {
			return nil, nil
		}
		lists = append(lists, kind)
		for index := 0; d.PeekKind() == '{'; index++ {
			value, err := d.ReadValue()
			if err != nil {
				return nil, nil
			}
			end := int(d.InputOffset())
			begin := end - len(value)
			line, counted = line+bytes.Count(data[counted:begin], []byte("\n")), begin
			items = append(items, listItem{kind: kind, index: index, line: line, text: data[begin:end], json: true})
		}
		if !next(']') {
			return nil, nil
		}
	}
	if !next('}') || len(bytes.Trim(data[d.InputOffset():], " \n")) > 0 {
		return nil, nil
	}
	return items, lists
}

// isYAMLKey reports whether YAML accepts the object name that d has just read from data: it must be short, and on the line of its colon.
func isYAMLKey(data []byte, d *jsontext.Decoder, name jsontext.Token) bool {
	const longest = 64 // even with every character escaped, this is below YAML's limit of 1,024
	return len(name.String()) <= longest && bytes.HasPrefix(data[d.InputOffset():], []byte(":"))
}

// plainNumber matches the numbers that converter.number copies unchanged.
var plainNumber = regexp.MustCompile(`^-?[0-9]{1,15}(\.[0-9]{0,15}[1-9])?$`)

// jsonReader compacts items in JSON syntax. Its buffers are reused.
type jsonReader struct {
	decoder jsontext.Decoder
	encoder jsontext.Encoder
	out     bytes.Buffer
}

// item returns false for an item that converter would change or report. The result is valid until the next call.
func (r *jsonReader) item(text []byte) ([]byte, bool) {
	r.out.Reset()
	d := &r.decoder
	d.Reset(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true)) // cutJSON has checked the names
	r.encoder.Reset(&r.out, jsontext.AllowDuplicateNames(true))
	for {
		token, err := d.ReadToken()
		if err != nil {
			return r.out.Bytes(), errors.Is(err, io.EOF)
		}
		parent, length := d.StackIndex(d.StackDepth())
		switch kind := token.Kind(); {
		case kind == 'n', d.StackDepth() > maxDepth,
			kind == '0' && !plainNumber.MatchString(token.String()),
			kind == '"' && parent == '{' && length%2 == 1 && !isYAMLKey(text, d, token):
			return nil, false
		}
		if r.encoder.WriteToken(token) != nil {
			return nil, false
		}
	}
}
