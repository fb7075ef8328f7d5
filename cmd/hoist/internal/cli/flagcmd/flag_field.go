package flagcmd

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

// fieldOptions holds the options of "flag set" that edit single fields of a JSON object.
type fieldOptions struct{ set, remove []string }

func (o *fieldOptions) addFlags(c *cobra.Command) {
	c.Flags().StringArrayVar(&o.set, "field", nil,
		"set one field of an object, as PATH=JSON: export.maxRows=9000; repeat for more. In a flag, the path begins with the variant")
	c.Flags().StringArrayVar(&o.remove, "remove-field", nil, "remove the field with this path from an object; repeat for more")
}

// apply edits the fields, and names them in the write, so that a request sets them even if they have that value today.
func (o *fieldOptions) apply(cmd *cobra.Command, flag *hoistv1.Flag, w *command.Writing) error {
	if len(o.set)+len(o.remove) > 0 && slices.ContainsFunc([]string{"value", "variant"}, cmd.Flags().Changed) {
		return failure.Usage(cmd, "--field and --remove-field cannot be combined with --value or --variant, which replace a whole value")
	}
	for _, pair := range o.set {
		path, text, hasValue := strings.Cut(pair, "=")
		value := &structpb.Value{}
		if !hasValue || protojson.Unmarshal([]byte(text), value) != nil {
			return failure.Usage(cmd, `--field %.200s: expected PATH=JSON; a string needs double quotes, as in 'export.format="csv"'`, pair)
		}
		if err := editField(flag, w, path, value); err != nil {
			return failure.Usage(cmd, "--field %s: %s", path, err)
		}
	}
	for _, path := range o.remove {
		if err := editField(flag, w, path, nil); err != nil {
			return failure.Usage(cmd, "--remove-field %s: %s", path, err)
		}
	}
	return nil
}

// editField sets the field at a path, or removes it if value is nil.
func editField(flag *hoistv1.Flag, w *command.Writing, path string, value *structpb.Value) error {
	names := splitFieldPath(path)
	parent, err := parentObject(flag, names)
	if err != nil {
		return err
	}
	name, named := names[len(names)-1], merge.FieldPath(flag.GetValue() != nil, names)
	if slices.Contains(w.Named, named) {
		return errors.New("the field is given twice")
	}
	w.Named = append(w.Named, named)
	switch {
	case value == nil && parent.GetFields()[name] == nil && !w.MayStartLater(): // otherwise an earlier request may add it
		return errors.New("the value has no such field")
	case value == nil:
		delete(parent.GetFields(), name)
	case parent.GetFields() == nil:
		parent.Fields = map[string]*structpb.Value{name: value}
	default:
		parent.Fields[name] = value
	}
	return nil
}

// splitFieldPath splits a path at its dots. A dot after a backslash is part of a name.
func splitFieldPath(path string) (names []string) {
	for name := range strings.SplitSeq(path, ".") {
		if last := len(names) - 1; last >= 0 && strings.HasSuffix(names[last], `\`) {
			names[last] = strings.TrimSuffix(names[last], `\`) + "." + name
		} else {
			names = append(names, name)
		}
	}
	return names
}

// parentObject returns the object that holds the last of the names. It creates no object, because a missing one is usually a typing error.
func parentObject(flag *hoistv1.Flag, names []string) (*structpb.Struct, error) {
	if flag.GetType() != string(evaluator.TypeObject) {
		return nil, fmt.Errorf("%s has the type %s, which has no fields; use --value or --variant", flag.GetKey(), flag.GetType())
	}
	if slices.Contains(names, "") {
		return nil, errors.New("a name in the path is empty")
	}
	object := flag.GetValue().GetStructValue()
	if object == nil {
		object = &structpb.Struct{Fields: map[string]*structpb.Value{}}
		for _, v := range flag.GetVariants() {
			object.Fields[v.GetKey()] = v.GetValue()
		}
		if len(names) == 1 || object.GetFields()[names[0]] == nil {
			return nil, errors.New("begin the path with a variant that has a value, as in VARIANT.FIELD")
		}
	}
	for i, name := range names[:len(names)-1] {
		if object = object.GetFields()[name].GetStructValue(); object == nil {
			return nil, fmt.Errorf("the value has no object %q; check the spelling, or set that field to a whole object",
				strings.Join(names[:i+1], "."))
		}
	}
	return object, nil
}
