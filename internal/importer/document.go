package importer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/manifest"
)

// Value is a JSON value of a document.
type Value = evaluator.Value

// Raw is a part of a document that is decoded separately, so that one invalid flag does not block the others.
type Raw = jsontext.Value

// asJSON converts a JSON or YAML file in any supported encoding to JSON. For schema, see System.Schema.
func asJSON(file []byte, schema reflect.Type) ([]byte, error) {
	if file = charset.Decode(file); Raw(file).IsValid() {
		return file, nil
	}
	value, err := manifest.ValueFor(file, schema)
	if err != nil {
		return nil, cmp.Or(brokenJSON(file), err)
	}
	return json.Marshal(withStringKeys(value))
}

// beginsAsJSON matches brackets followed by a quote. YAML can also start with brackets, but rarely quotes its keys.
var beginsAsJSON = regexp.MustCompile(`^\s*[{\[][{\[\s]*("|$)`)

// brokenJSON returns the syntax error of a file that looks like JSON. It returns nil for other files, and for duplicate keys and wrong
// encodings, for which the YAML parser has better messages.
func brokenJSON(file []byte) error {
	var jsonErr *jsontext.SyntacticError
	if !beginsAsJSON.Match(file) ||
		!errors.As(json.Unmarshal(file, new(Raw), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true)), &jsonErr) {
		return nil
	}
	read, why := file[:min(int(jsonErr.ByteOffset), len(file))], jsonErr.Err.Error()
	if errors.Is(jsonErr, io.ErrUnexpectedEOF) {
		read, why = bytes.TrimRight(file, "\r\n"), "the file is truncated; export it again"
	}
	return &manifest.SyntaxError{Line: 1 + bytes.Count(read, []byte("\n")), Message: "this is not JSON: " + why}
}

// withStringKeys converts non-string YAML keys, such as the variants true and false, to strings.
func withStringKeys(value any) any {
	switch v := value.(type) {
	case map[any]any:
		named := make(map[string]any, len(v))
		for name, member := range v {
			named[fmt.Sprint(name)] = withStringKeys(member)
		}
		return named
	case map[string]any:
		for name, member := range v {
			v[name] = withStringKeys(member)
		}
	case []any:
		for i := range v {
			v[i] = withStringKeys(v[i])
		}
	}
	return value
}

// Decode decodes another system's JSON. Field names match regardless of case and underscores, and unknown fields are ignored.
func Decode(data []byte, into any) error {
	if Raw(data).Kind() == 'n' {
		return nil // json.Unmarshal would clear the existing contents of into
	}
	err := json.Unmarshal(data, into, json.MatchCaseInsensitiveNames(true), jsontext.AllowDuplicateNames(true))
	var jsonErr *json.SemanticError
	switch {
	case !errors.As(err, &jsonErr):
		return err
	case jsonErr.Err != nil:
		return &StructureError{fmt.Sprintf("%s: %v", cmp.Or(jsonErr.JSONPointer, "a value"), jsonErr.Err)}
	}
	return &StructureError{
		fmt.Sprintf("%s is %s, where %s is expected", cmp.Or(jsonErr.JSONPointer, "it"),
			jsonKindNames[jsonErr.JSONKind], expectedTypeName(jsonErr.GoType)),
	}
}

var jsonKindNames = map[jsontext.Kind]string{
	'"': "a string",
	'0': "a number",
	't': "a boolean",
	'f': "a boolean",
	'[': "a list",
	'{': "an object",
}

func expectedTypeName(t reflect.Type) string {
	switch t.Kind() {
	case reflect.String:
		return "a string"
	case reflect.Bool:
		return "a boolean"
	case reflect.Int, reflect.Int64, reflect.Float64:
		return "a number"
	case reflect.Slice, reflect.Array:
		return "a list"
	}
	return "an object"
}

// StructureError reports well-formed JSON that does not have the structure that the system uses.
type StructureError struct{ Message string }

func (e *StructureError) Error() string { return e.Message }

// Decode decodes the item's source, and excludes the item on error.
func (it *Item) Decode(data []byte, into any) bool {
	err := Decode(data, into)
	if err != nil {
		it.Exclude("%v; correct it at the source", err)
	}
	return err == nil
}

// ParseContext converts a context from the format of the system's SDKs.
func (s *System) ParseContext(foreign map[string]any) (*evaluator.Context, error) {
	if s.Context != nil {
		foreign = s.Context(foreign)
	}
	data, err := json.Marshal(foreign)
	if err != nil {
		return nil, err
	}
	c := new(evaluator.Context)
	return c, evaluator.ParseContext(data, c)
}

// TargetingKey is the attribute that each system's user identifier maps to.
const TargetingKey = "targetingKey"

var escapeStep = strings.NewReplacer("~", "~0", "/", "~1")

// Attribute returns a reference to an attribute, or to a nested field of it.
func Attribute(steps ...string) string {
	if len(steps) == 1 && !strings.HasPrefix(steps[0], "/") {
		return steps[0]
	}
	var pointer strings.Builder
	for _, step := range steps {
		pointer.WriteString("/" + escapeStep.Replace(step))
	}
	return pointer.String()
}

// Path is Attribute for a dotted JavaScript path.
func (it *Item) Path(path string) string {
	steps := strings.Split(path, ".")
	for _, step := range steps[1:] {
		if step == "length" || strings.Trim(step, "0123456789") == "" {
			it.Differs("%s reaches into objects only, not into lists", path)
		}
	}
	return Attribute(steps...)
}

// Text returns a string unchanged, and any other value as JSON.
func Text(v Value) string {
	if v.Kind() == evaluator.KindString {
		return v.AsString()
	}
	return string(v.AppendJSON(nil))
}

// Strings converts strings to values.
func Strings(texts ...string) []Value {
	values := make([]Value, len(texts))
	for i, text := range texts {
		values[i] = evaluator.String(text)
	}
	return values
}

// IsScalar reports whether v is a string, a number or a boolean.
func IsScalar(v Value) bool {
	return v.Kind() != evaluator.KindNull && v.Kind() != evaluator.KindList && v.Kind() != evaluator.KindObject
}

// WithKey returns a copy of a context in which the attribute called name is the TargetingKey.
func WithKey(context map[string]any, name string) map[string]any {
	context = maps.Clone(context)
	switch key := context[name].(type) {
	case string:
		context[TargetingKey] = key
	case float64:
		context[TargetingKey] = Text(evaluator.Number(key))
	}
	delete(context, name)
	return context
}
