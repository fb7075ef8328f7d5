package provider

import (
	"bytes"
	"maps"
	"slices"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/hashicorp/terraform-plugin-go/tftypes"
	"golang.org/x/text/unicode/norm"

	"github.com/hoistflags/hoist/evaluator"
)

// attributes holds the values of a configuration, plan or state by name. It is nil if the resource does not exist there.
type attributes = map[string]tftypes.Value

// document holds the JSON values of an object by attribute name. A null or unknown attribute is absent.
type document map[string]jsontext.Value

// text returns the value of a string field, or "".
func (d document) text(name string) string {
	if d[name] == nil {
		return ""
	}
	return mustDecode[string](d[name])
}

func (d document) isTrue(name string) bool { return string(d[name]) == "true" }

// with returns a copy in which one field is replaced, or removed if value is nil.
func (d document) with(name string, value jsontext.Value) document {
	out := document{}
	maps.Copy(out, d)
	if out[name] = value; value == nil {
		delete(out, name)
	}
	return out
}

// sameValue compares two values of normalized documents. Terraform converts every string to NFC, so it cannot express other differences.
func sameValue(a, b jsontext.Value) bool { return bytes.Equal(norm.NFC.Bytes(a), norm.NFC.Bytes(b)) }

// parse returns the attributes of a configuration, plan or state, and their known values as a document.
func (l fieldList) parse(object tftypes.Value) (attributes, document, error) {
	if object.IsNull() {
		return nil, nil, nil
	}
	var values attributes
	if err := object.As(&values); err != nil {
		return nil, nil, err
	}
	d := document{}
	var problems evaluator.Problems
	for _, f := range l {
		raw, err := f.toJSON(values[f.name])
		if err != nil {
			problems = append(problems, evaluator.Problem{Field: "/" + f.name, Message: err.Error()})
		} else if raw != nil {
			d[f.name] = raw
		}
	}
	if len(problems) > 0 {
		return nil, nil, problems
	}
	return maps.Clone(values), d, nil // As returns the object's own map
}

// encode returns the definition in d as hoist's JSON.
func (l fieldList) encode(d document) []byte {
	object := map[string]jsontext.Value{}
	for _, f := range l {
		if !f.is(local|output) && d[f.name] != nil {
			object[f.jsonName] = d[f.name]
		}
	}
	return mustEncode(object)
}

// decode converts hoist's JSON to a document in which equivalent values have equal bytes. It drops fields that are not in the list.
func (l fieldList) decode(definition []byte) document {
	object, d := mustDecode[map[string]jsontext.Value](definition), document{}
	for _, f := range l {
		switch raw := object[f.jsonName]; {
		case raw == nil || f.is(local):
		case f.typ == listValue:
			d[f.name] = mustEncode(slices.Compact(slices.Sorted(slices.Values(mustDecode[[]string](raw)))))
		default:
			d[f.name] = mustEncode(mustDecode[any](raw))
		}
	}
	return d
}

// decodeAs strictly decodes the definition in d into a T. Errors are evaluator.Problems.
func decodeAs[T any](l fieldList, d document) (*T, error) {
	out := new(T)
	return out, evaluator.Decode(l.encode(d), out)
}

// mustEncode encodes a value that was itself decoded from JSON or protobuf, which cannot fail.
func mustEncode(value any) jsontext.Value {
	data, err := json.Marshal(value, json.Deterministic(true))
	if err != nil {
		panic("provider: " + err.Error())
	}
	return data
}

// mustDecode decodes JSON that this package has encoded from a T.
func mustDecode[T any](data []byte) (out T) {
	if err := json.Unmarshal(data, &out); err != nil {
		panic("provider: " + err.Error())
	}
	return out
}
