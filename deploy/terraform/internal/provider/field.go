package provider

import (
	"errors"
	"fmt"
	"math/big"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/hashicorp/terraform-plugin-go/tftypes"
)

// valueType is how an attribute represents the JSON value of a field.
type valueType int

const (
	stringValue valueType = iota
	boolValue
	numberValue
	listValue // of strings, whose order and duplicates have no meaning
	mapValue  // of strings
	jsonValue // a string with any JSON value
)

// trait is a set of properties of a field.
type trait int

const (
	required  trait = 1 << iota
	replaces        // a change replaces the object
	fixed           // a change is an error, because a replacement would destroy data
	inherited       // if it is omitted, the server chooses a value, or the existing value remains
	output          // set only by the server
	volatile        // an output that an update may change
	local           // not part of the object's definition, and never read from the server
	sensitive
	restricts // a list that the server reads as "no restriction" if it is empty, so it must be omitted or have elements
)

// field is one attribute of a resource.
type field struct {
	name        string // of the attribute
	jsonName    string // in the object's definition
	typ         valueType
	traits      trait
	description string
}

// is reports whether the field has any of the traits.
func (f field) is(t trait) bool { return f.traits&t != 0 }

// isComputed reports whether the provider may plan a value for an omitted attribute.
func (f field) isComputed() bool { return !f.is(required) && (!f.is(local) || f.is(inherited|output)) }

type fieldList []field

// fieldsOf returns a field for each JSON field of the struct T, except the omitted ones. Traits and omit use attribute names.
func fieldsOf[T any](traits map[string]trait, omit ...string) (fields fieldList) {
	for f := range reflect.TypeFor[T]().Fields() {
		jsonName, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		name := snakeCase(jsonName)
		if jsonName == "" || jsonName == "-" || slices.Contains(omit, name) {
			continue
		}
		typ, description := valueTypeOf(f.Type), "The field "+jsonName+" of the definition."
		if typ == jsonValue {
			description = "The field " + jsonName + " of the definition, as JSON: use jsonencode."
		}
		fields = append(fields, field{name: name, jsonName: jsonName, typ: typ, traits: traits[name], description: description})
	}
	return fields
}

func valueTypeOf(t reflect.Type) valueType {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	switch zero := reflect.Zero(t); {
	case t.Kind() == reflect.String:
		return stringValue
	case t.Kind() == reflect.Bool:
		return boolValue
	case zero.CanInt() || zero.CanUint() || zero.CanFloat():
		return numberValue
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.String:
		return listValue
	case t.Kind() == reflect.Map && t.Elem().Kind() == reflect.String:
		return mapValue
	}
	return jsonValue
}

var upperCase = regexp.MustCompile(`[A-Z]+`)

func snakeCase(name string) string { return strings.ToLower(upperCase.ReplaceAllString(name, "_$0")) }

// with returns a copy of the list in which every field has the trait.
func (l fieldList) with(t trait) fieldList {
	l = slices.Clone(l)
	for i := range l {
		l[i].traits |= t
	}
	return l
}

func (l fieldList) find(name string) (field, bool) {
	if i := slices.IndexFunc(l, func(f field) bool { return f.name == name }); i >= 0 {
		return l[i], true
	}
	return field{}, false
}

func (f field) attribute() schema.Attribute {
	req, opt, comp, sens := f.is(required), !f.is(required|output), f.isComputed(), f.is(sensitive)
	switch f.typ {
	case boolValue:
		return schema.BoolAttribute{Required: req, Optional: opt, Computed: comp, Sensitive: sens, Description: f.description}
	case numberValue:
		return schema.NumberAttribute{Required: req, Optional: opt, Computed: comp, Sensitive: sens, Description: f.description}
	case listValue:
		return schema.ListAttribute{
			ElementType: types.StringType,
			Required:    req,
			Optional:    opt,
			Computed:    comp,
			Sensitive:   sens,
			Description: f.description,
		}
	case mapValue:
		return schema.MapAttribute{
			ElementType: types.StringType,
			Required:    req,
			Optional:    opt,
			Computed:    comp,
			Sensitive:   sens,
			Description: f.description,
		}
	}
	return schema.StringAttribute{Required: req, Optional: opt, Computed: comp, Sensitive: sens, Description: f.description}
}

func (f field) terraformType() tftypes.Type {
	return [...]tftypes.Type{stringValue: tftypes.String, boolValue: tftypes.Bool, numberValue: tftypes.Number,
		listValue: tftypes.List{ElementType: tftypes.String}, mapValue: tftypes.Map{ElementType: tftypes.String},
		jsonValue: tftypes.String}[f.typ]
}

// zero returns the value that an encoder omits.
func (f field) zero() jsontext.Value {
	return jsontext.Value([...]string{
		stringValue: `""`,
		boolValue:   "false",
		numberValue: "0",
		listValue:   "[]",
		mapValue:    "{}",
		jsonValue:   "null",
	}[f.typ])
}

func (f field) unknown() tftypes.Value {
	return tftypes.NewValue(f.terraformType(), tftypes.UnknownValue)
}

// toJSON converts the value of an attribute. It returns nil if the value is null or not yet known.
func (f field) toJSON(v tftypes.Value) (jsontext.Value, error) {
	if v.IsNull() || !v.IsFullyKnown() {
		return nil, nil
	}
	var err error
	element := func(v tftypes.Value) (text string) {
		if v.IsNull() {
			err = errors.New("an element is null: remove it, or fill it in")
		}
		err = errors.Join(err, v.As(&text))
		return text
	}
	var plain any
	switch f.typ {
	case stringValue:
		plain = element(v)
	case boolValue:
		var b bool
		err = v.As(&b)
		plain = b
	case numberValue:
		var n big.Float
		err = v.As(&n)
		plain, _ = n.Float64()
	case listValue:
		var elements []tftypes.Value
		err = v.As(&elements)
		list := make([]string, len(elements))
		for i, e := range elements {
			list[i] = element(e)
		}
		plain = list
	case mapValue:
		var elements map[string]tftypes.Value
		err = v.As(&elements)
		entries := map[string]string{}
		for key, e := range elements {
			entries[key] = element(e)
		}
		plain = entries
	case jsonValue:
		raw := jsontext.Value(element(v))
		if json.Unmarshal(raw, new(any)) != nil {
			return nil, fmt.Errorf(`expected JSON with unique field names and finite numbers: write %s = jsonencode(...)`, f.name)
		}
		plain = raw
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(plain, json.Deterministic(true))
}

// fromJSON converts a value of a document, which always has the field's type, to that of an attribute. nil becomes null.
func (f field) fromJSON(raw jsontext.Value) tftypes.Value {
	var plain any
	switch {
	case raw == nil:
	case f.typ == jsonValue:
		plain = string(raw)
	case f.typ == stringValue:
		plain = mustDecode[string](raw)
	case f.typ == boolValue:
		plain = mustDecode[bool](raw)
	case f.typ == numberValue:
		plain, _ = new(big.Float).SetPrec(512).SetString(string(raw)) // Terraform's precision, so that 0.1 equals the configured 0.1
	case f.typ == listValue:
		elements := []tftypes.Value{}
		for _, text := range mustDecode[[]string](raw) {
			elements = append(elements, tftypes.NewValue(tftypes.String, text))
		}
		plain = elements
	case f.typ == mapValue:
		elements := map[string]tftypes.Value{}
		for key, text := range mustDecode[map[string]string](raw) {
			elements[key] = tftypes.NewValue(tftypes.String, text)
		}
		plain = elements
	}
	return tftypes.NewValue(f.terraformType(), plain)
}
