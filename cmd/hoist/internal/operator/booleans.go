package operator

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/internal/manifest"
)

// kubectl, Helm and the API server parse YAML 1.1, in which words such as y, no and off are booleans, also as keys. The operator receives
// only the result, so it can recognize the traces of such a word but cannot restore it.

const quotingHint = "Kubernetes reads unquoted y, n, yes, no, on and off (also capitalized or upper case) as booleans: quote them if they are strings"

// restoreOffField renames the field "false" of a flag to "off", the only field name that it can come from.
func restoreOffField(flag map[string]any) map[string]any {
	if variant, misread := flag["false"]; misread && flag["off"] == nil {
		flag = maps.Clone(flag)
		flag["off"] = variant
		delete(flag, "false")
	}
	return flag
}

// booleanWord matches a boolean value or type name that a finding quotes. Any rule can report a misread word, and a finding has no field
// for the offending value. A match only adds quotingHint.
var booleanWord = regexp.MustCompile(`\b(true|false|bool|boolean)\b`)

// concernsBoolean reports whether a finding mentions a boolean or points to one.
func (d definitions) concernsBoolean(f manifest.Finding) bool {
	var value any
	for kind, objects := range map[string][]map[string]any{"flag ": d.Flags, "segment ": d.Segments} {
		if i := slices.IndexFunc(objects, func(o map[string]any) bool { return fmt.Sprint(kind, o["key"]) == f.Object }); i >= 0 {
			value = objects[i]
		}
	}
	for _, step := range strings.Split(f.Path, "/")[1:] {
		list, _ := value.([]any)
		fields, _ := value.(map[string]any)
		value = fields[step]
		if i, err := strconv.ParseUint(step, 10, 0); err == nil && i < uint64(len(list)) {
			value = list[i]
		}
	}
	_, isBoolean := value.(bool)
	return isBoolean || booleanWord.MatchString(f.Path+" "+f.Message)
}

// booleanWarning describes the places where a string was probably read as a boolean, or returns "". It is no error, because the same spec
// can be intended: a JSON object may have a key "true".
func (d definitions) booleanWarning() string {
	s := booleanScan{types: map[string]valueTypes{}}
	for _, flag := range d.Flags {
		flag = maps.Clone(restoreOffField(flag))
		name := fmt.Sprint("flag ", flag["key"])
		if variants, ok := flag["variants"].(map[string]any); ok {
			for key, value := range variants { // compared across variants, as in a list
				s.visit(map[string]any{key: nil}, name, "/variants")
				s.visit(value, name, "/variants/value")
			}
			delete(flag, "variants")
		}
		s.visit(flag, name, "")
	}
	for _, segment := range d.Segments {
		s.visit(segment, fmt.Sprint("segment ", segment["key"]), "")
	}
	for _, schedule := range d.Schedules {
		s.visit(schedule, fmt.Sprint("schedule of flag ", schedule["flag"]), "")
	}
	for location, types := range s.types {
		if types.hasBoolean && types.hasString {
			s.findings = append(s.findings, location+" has both booleans and strings")
		}
	}
	slices.Sort(s.findings)
	findings := slices.Compact(s.findings)
	if len(findings) == 0 {
		return ""
	}
	const shown = 5
	if more := len(findings) - shown; more > 0 {
		findings = append(findings[:shown], fmt.Sprintf("and %d more", more))
	}
	return "warning: " + strings.Join(findings, ", ") + ". " + quotingHint
}

// booleanScan collects keys named "true" or "false", and the types of values that should have the same type.
type booleanScan struct {
	findings []string
	types    map[string]valueTypes // by attribute for the values of clauses, otherwise by object and path
}

type valueTypes struct{ hasBoolean, hasString bool }

// visit scans the value at a path of an object. Paths omit list indexes, so the elements of a list are compared with each other.
func (s *booleanScan) visit(value any, object, path string) {
	location := strings.TrimSpace(object + " " + path)
	switch value := value.(type) {
	case bool:
		s.types[location] = valueTypes{true, s.types[location].hasString}
	case string:
		s.types[location] = valueTypes{s.types[location].hasBoolean, true}
	case []any:
		for _, element := range value {
			s.visit(element, object, path)
		}
	case map[string]any:
		for key, field := range value {
			if key == "true" || key == "false" {
				s.findings = append(s.findings, fmt.Sprintf("%s has the key %q", location, key))
			}
			if key == "values" && value["operator"] != nil {
				if value["operator"] == "in" { // the only operator that accepts booleans
					s.visit(field, fmt.Sprint("the list of values for attribute ", value["attribute"]), "")
				}
				continue
			}
			s.visit(field, object, path+"/"+key)
		}
	}
}
