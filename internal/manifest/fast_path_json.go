package manifest

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/fsm/model"
)

// cutJSON splits a document into items, and returns the kinds of its lists. It returns nil for any other document shape.
func cutJSON(data []byte) (items []listItem, lists []model.ObjectKind) {
	d := jsontext.NewDecoder(bytes.NewBuffer(data), jsontext.AllowDuplicateNames(true)) // jsonReader checks the names, in parallel
	next := func(want jsontext.Kind) bool {
		token, err := d.ReadToken()
		return err == nil && token.Kind() == want
	}
	at, counted := position{1, 1}, 0 // the position at offset counted
	if !next('{') {
		return nil, nil
	}
	for d.PeekKind() == '"' {
		name, err := d.ReadToken()
		if err != nil {
			return nil, nil
		}
		kind, known := listKinds[name.String()]
		if !known || slices.Contains(lists, kind) || !colonFollows(data, d) || !next('[') {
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
			at, counted = at.after(data[counted:begin]), begin
			items = append(items, listItem{kind: kind, index: index, start: at, text: data[begin:end]})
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

// colonFollows reports whether the object name that d has just read from data is on the line of its colon, as YAML requires.
func colonFollows(data []byte, d *jsontext.Decoder) bool {
	return bytes.HasPrefix(data[d.InputOffset():], []byte(":"))
}

// plainNumber matches the numbers that converter.appendNumber copies unchanged.
var plainNumber = regexp.MustCompile(`^-?[0-9]{1,15}(\.[0-9]{0,15}[1-9])?$`)

// maxYAMLKey is below the 1,024 characters that YAML allows for a key.
const maxYAMLKey = 1000

// jsonReader checks items in JSON syntax.
type jsonReader struct {
	decoder jsontext.Decoder
	compact []byte
}

// readItem returns the item without whitespace, which is decoded faster, or false if converter would change or report it. The result is
// valid until the next call.
func (r *jsonReader) readItem(text []byte) ([]byte, bool) {
	d := &r.decoder
	d.Reset(bytes.NewBuffer(text))
	r.compact = r.compact[:0]
	for {
		begin := d.InputOffset()
		token, err := d.ReadToken()
		if err != nil {
			return r.compact, errors.Is(err, io.EOF)
		}
		read := text[begin:d.InputOffset()] // whitespace and a separator, then the token
		for ; read[0] <= ' ' || read[0] == ',' || read[0] == ':'; read = read[1:] {
			if read[0] > ' ' {
				r.compact = append(r.compact, read[0])
			}
		}
		r.compact = append(r.compact, read...)
		parent, length := d.StackIndex(d.StackDepth())
		switch kind := token.Kind(); {
		case kind == 'n', d.StackDepth() > maxDepth,
			kind == '0' && !plainNumber.MatchString(token.String()),
			kind == '"' && parent == '{' && length%2 == 1 && (!colonFollows(text, d) || d.InputOffset()-begin > maxYAMLKey):
			return nil, false
		}
	}
}
