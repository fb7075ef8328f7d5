package wire_test

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport/wire"
)

// releasedFields lists the fields of flag and segment definitions by the schema version that introduced them. Do not add to it before a
// release: servers, edges and SDKs of these versions reject a definition with any other field, and then miss its kill.
var releasedFields = map[int]string{
	1: `Flag.Key Flag.Kind Flag.Type Flag.Name Flag.Description Flag.Owner Flag.Tags Flag.Annotations Flag.Metadata Flag.Temporary
		Flag.Expires Flag.Archived Flag.ClientVisible Flag.Value Flag.Enabled Flag.Variants Flag.Off Flag.Prerequisites Flag.Rules Flag.Default
		Variant.Key Variant.Value Prerequisite.Flag Prerequisite.Variants Rule.ID Rule.Description Rule.If Rule.Then
		Serve.Variant Serve.Split Serve.Label Split.By Split.Salt Split.Hash Split.Missing Split.Weights Split.Ranges
		Weight.Variant Weight.Weight Range.Variant Range.From Range.To Range.Down
		Clause.Attribute Clause.Operator Clause.Values Clause.Negate Clause.IfMissing Clause.Coerce Clause.IgnoreCase
		Segment.Key Segment.Name Segment.Description Segment.Annotations Segment.By Segment.Include Segment.Exclude Segment.Rules SegmentRule.If`,
	3: `Clause.Salt Clause.Hash Clause.As Clause.Scalar Clause.Clauses`,
}

const newestReleasedSchemaVersion = 3

func TestFlagFields_AreFullySupported(t *testing.T) {
	requireEveryFieldSupported(t, evaluator.DecodeFlag, func(f *evaluator.Flag) (*evaluator.Flag, error) {
		return wire.DecodeFlag(wire.EncodeFlag(f))
	})
}

func TestSegmentFields_AreFullySupported(t *testing.T) {
	requireEveryFieldSupported(t, evaluator.DecodeSegment, func(s *evaluator.Segment) (*evaluator.Segment, error) {
		return wire.DecodeSegment(wire.EncodeSegment(s))
	})
}

func TestNewestSchemaVersion_DoesNotExceedStateVersion(t *testing.T) {
	require.LessOrEqual(t, evaluator.NewestSchemaVersion, fsm.StateVersion)
}

func TestClauseEqual_ComparesEveryField(t *testing.T) {
	for _, field := range fieldPathsOf(reflect.TypeFor[evaluator.Clause](), nil) {
		var c evaluator.Clause
		setNonZeroField(t, reflect.ValueOf(&c).Elem(), field.path)
		assert.False(t, c.Equal(evaluator.Clause{}),
			"%s: compare it in Clause.Equal (evaluator/nested_clause.go), or diffs omit it", field.name)
	}
}

type definition interface {
	SchemaVersion() int
	Canonical() []byte
}

// requireEveryFieldSupported sets each field of a definition in turn, at every place where its struct occurs, and checks each step that a
// field needs.
func requireEveryFieldSupported[T any, D interface {
	*T
	definition
}](t *testing.T, decode func([]byte) (D, error), throughProto func(D) (D, error)) {
	for _, field := range fieldPathsOf(reflect.TypeFor[T](), nil) {
		d := D(new(T))
		setNonZeroField(t, reflect.ValueOf(d).Elem(), field.path)
		requireValidSchemaVersion(t, field.name, d.SchemaVersion())

		record := d.Canonical()
		if !assert.Contains(t, string(record), `"`+field.json+`":`, "%s: write it in evaluator/canonical.go", field.name) {
			continue
		}
		for step, convert := range map[string]func() (D, error){
			"give it a JSON tag, and read it in evaluator/read_definition.go": func() (D, error) { return decode(record) },
			"add it to the protobuf message and to transport/wire":            func() (D, error) { return throughProto(d) },
		} {
			if got, err := convert(); assert.NoError(t, err, "%s: %s", field.name, step) {
				assert.Equal(t, string(record), string(got.Canonical()), "%s: %s", field.name, step)
			}
		}
	}
}

func requireValidSchemaVersion(t *testing.T, name string, form int) {
	assert.LessOrEqual(t, form, evaluator.NewestSchemaVersion, "%s: raise NewestSchemaVersion in evaluator/schema_version_current.go", name)
	// These are never sent to subscribers; the put commands require their state version.
	if slices.Contains([]string{"Flag.Schema", "Flag.Until", "Rule.Disabled", "Segment.Owner", "Segment.Until"}, name) {
		return
	}
	for released, names := range releasedFields {
		if slices.Contains(strings.Fields(names), name) {
			if name != "Clause.Salt" { // only valid with the operator share, which carries the version
				assert.GreaterOrEqual(t, form, released, "%s: restore its case in evaluator/schema_version.go", name)
			}
			return
		}
	}
	assert.Greater(t, form, newestReleasedSchemaVersion,
		"%s has no schema version: make Form in evaluator/schema_version.go return the state version in development when the field is set",
		name)
}

// fieldPath locates a field below a root struct, through pointers and the first elements of slices.
type fieldPath struct {
	name, json string
	path       []int
}

func fieldPathsOf(typ reflect.Type, enclosing []reflect.Type) (fields []fieldPath) {
	for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice {
		typ = typ.Elem()
	}
	if typ.Kind() != reflect.Struct || typ == reflect.TypeFor[evaluator.Value]() || slices.Contains(enclosing, typ) {
		return nil
	}
	for i := range typ.NumField() {
		f := typ.Field(i)
		json, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		fields = append(fields, fieldPath{typ.Name() + "." + f.Name, json, []int{i}})
		for _, inner := range fieldPathsOf(f.Type, append(enclosing, typ)) {
			inner.path = append([]int{i}, inner.path...)
			fields = append(fields, inner)
		}
	}
	return fields
}

// setNonZeroField gives the field at path an arbitrary value other than its zero value.
func setNonZeroField(t *testing.T, v reflect.Value, path []int) {
	switch {
	case v.Type() == reflect.TypeFor[evaluator.Value]():
		v.Set(reflect.ValueOf(evaluator.String("x")))
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		setNonZeroField(t, v.Elem(), path)
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		setNonZeroField(t, v.Index(0), path)
	case v.Kind() == reflect.Map:
		element := reflect.New(v.Type().Elem()).Elem()
		setNonZeroField(t, element, nil)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(reflect.ValueOf("x"), element)
	case v.Kind() == reflect.Struct && len(path) > 0:
		setNonZeroField(t, v.Field(path[0]), path[1:])
	case v.Kind() == reflect.Struct:
		setNonZeroField(t, v.Field(0), nil)
	case v.Kind() == reflect.String:
		v.SetString("x")
	case v.Kind() == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(1)
	case v.CanUint():
		v.SetUint(1)
	case v.CanFloat():
		v.SetFloat(1)
	default:
		t.Fatalf("setField has no case for %s", v.Type())
	}
}
