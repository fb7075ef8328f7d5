package manifest

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/internal/format/charset"
)

// Field is one field of a mapping, with its value and line.
type Field struct {
	Name  string
	Value any
	Line  int
}

// Fields returns the fields of a file that contains one mapping, such as a server's config file, in file order. An empty file has none,
// and duplicate keys are returned twice. The error is a *SyntaxError.
func Fields(data []byte) ([]Field, error) {
	root, err := parseFirstDocument(charset.Decode(data))
	if err != nil || root == nil {
		return nil, err
	}
	if root.Kind != yaml.MappingNode {
		return nil, &SyntaxError{Line: root.Line, Message: "expected a mapping, with one \"name: value\" per line"}
	}
	var out []Field
	for i := 0; i+1 < len(root.Content); i += 2 {
		m := Field{Name: root.Content[i].Value, Line: root.Content[i].Line}
		if err := root.Content[i+1].Decode(&m.Value); err != nil {
			return nil, explainDecodeError(err, nil)
		}
		out = append(out, m)
	}
	return out, nil
}

// Decode decodes a file into a Go value and rejects unknown fields. An empty file leaves the value unchanged. The error is a *SyntaxError.
func Decode(data []byte, into any) error {
	root, err := parseFirstDocument(charset.Decode(data))
	if err != nil || root == nil {
		return err
	}
	if item := firstNullItem(root); item != nil {
		return &SyntaxError{Line: item.Line, Message: nullItem}
	}
	if err := root.Load(into, yaml.WithKnownFields()); err != nil {
		return explainDecodeError(err, reflect.TypeOf(into))
	}
	return nil
}

// parseFirstDocument returns the first document that is not empty, or nil. Servers must still start with a file that has several.
func parseFirstDocument(data []byte) (*yaml.Node, error) {
	roots, err := Documents(data)
	if len(roots) == 0 {
		return nil, err
	}
	return roots[0], nil
}

// Patterns of the YAML library's errors for fields and values that do not fit the Go type.
var (
	unknownName  = regexp.MustCompile(`^field (.+) not found in type ([^ ]+)`)
	duplicateKey = regexp.MustCompile(`^mapping key (.+) already defined at line ([0-9]+)`)
	wrongValue   = regexp.MustCompile("(?s)^cannot construct !!([a-z]+)(?: `(.*)`)? into ([^ ]+)")
)

// explainDecodeError rewrites the library's first error in terms of the file, without Go type names.
func explainDecodeError(err error, into reflect.Type) error {
	loadErrs := (*yaml.LoadErrors)(nil)
	if !errors.As(err, &loadErrs) || len(loadErrs.Errors) == 0 {
		return &SyntaxError{Message: err.Error()}
	}
	first := loadErrs.Errors[0]
	syntaxErr := &SyntaxError{Line: first.Mark.Line, Message: first.Message}
	if found := unknownName.FindStringSubmatch(first.Message); found != nil {
		syntaxErr.Message = fmt.Sprintf("unknown field %q", found[1])
		if names := fieldNames(into, found[2]); len(names) > 0 {
			syntaxErr.Message += "; expected one of " + strings.Join(names, ", ")
		}
	} else if found := duplicateKey.FindStringSubmatch(first.Message); found != nil {
		syntaxErr.Message = fmt.Sprintf("duplicate key %s, first defined in line %s; keep one", found[1], found[2])
	} else if found := wrongValue.FindStringSubmatch(first.Message); found != nil {
		given := map[string]string{"map": "a mapping", "seq": "a list"}[found[1]]
		if given == "" {
			given = fmt.Sprintf("%q", found[2])
		}
		syntaxErr.Message = fmt.Sprintf("found %s, expected %s", given, describeType(found[3]))
	}
	return syntaxErr
}

// describeType describes the YAML value that a Go type expects.
func describeType(goType string) string {
	switch {
	case strings.HasPrefix(goType, "[]"):
		return "a list"
	case strings.HasPrefix(goType, "int"), strings.HasPrefix(goType, "uint"):
		return "an integer"
	case strings.HasPrefix(goType, "float"):
		return "a number"
	case goType == "bool":
		return "true or false"
	case goType == "string":
		return "text"
	case goType == "time.Duration":
		return "a duration such as 30s"
	}
	return "a mapping"
}

// fieldNames returns the YAML field names of the struct type named goName inside t.
func fieldNames(t reflect.Type, goName string) (names []string) {
	if t == nil {
		return nil
	}
	switch t.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return fieldNames(t.Elem(), goName)
	case reflect.Struct:
		for _, f := range reflect.VisibleFields(t) {
			if name, _, _ := strings.Cut(f.Tag.Get("yaml"), ","); t.String() == goName && name != "" && name != "-" {
				names = append(names, name)
			} else if inner := fieldNames(f.Type, goName); t.String() != goName && len(inner) > 0 {
				return inner
			}
		}
	}
	slices.Sort(names)
	return names
}
