package manifest

import (
	"reflect"
	"strings"

	"go.yaml.in/yaml/v4"
)

// scalarRetagger resolves YAML scalars by the Go type that they are decoded into. It copies nodes, because one anchor can be used in
// places of different types. It remembers each copy, so aliases stay aliases and the work is linear in the document's size.
type scalarRetagger map[typedNode]*yaml.Node

type typedNode struct {
	node *yaml.Node
	into reflect.Type
}

// yaml11Booleans are the strings that YAML libraries for Go accept for a bool field.
var yaml11Booleans = map[string]string{
	"y": "true", "Y": "true", "yes": "true", "Yes": "true", "YES": "true", "on": "true", "On": "true", "ON": "true",
	"n": "false", "N": "false", "no": "false", "No": "false", "NO": "false", "off": "false", "Off": "false", "OFF": "false",
}

// retag returns n as it is read into the given type. A nil type leaves n as it is.
func (r scalarRetagger) retag(n *yaml.Node, into reflect.Type) *yaml.Node {
	if into == nil {
		return n
	}
	for into.Kind() == reflect.Pointer {
		into = into.Elem()
	}
	if done, ok := r[typedNode{n, into}]; ok {
		return done
	}
	out := new(*n)
	r[typedNode{n, into}] = out
	switch n.Kind {
	case yaml.AliasNode:
		out.Alias = r.retag(n.Alias, into)
	case yaml.ScalarNode:
		if into.Kind() == reflect.String && !isNull(n) && n.ShortTag() != "!!merge" {
			out.Tag = "!!str"
		} else if value, ok := yaml11Booleans[n.Value]; ok && into.Kind() == reflect.Bool {
			out.Tag, out.Value, out.Style = "!!bool", value, 0
		}
	default:
		out.Content = make([]*yaml.Node, len(n.Content))
		for i, child := range n.Content {
			out.Content[i] = r.retag(child, childType(n, i, into))
		}
	}
	return out
}

// childType returns the type of n.Content[i] when n is read into the given type, or nil if the type has no place for it.
func childType(n *yaml.Node, i int, into reflect.Type) reflect.Type {
	kind := into.Kind()
	switch {
	case n.Kind == yaml.SequenceNode && kind == reflect.Slice:
		return into.Elem()
	case n.Kind != yaml.MappingNode: // the document, or the list of a merge key
		return into
	case i%2 == 1 && n.Content[i-1].ShortTag() == "!!merge":
		return into
	case kind == reflect.Map && i%2 == 0:
		return into.Key()
	case kind == reflect.Map:
		return into.Elem()
	case kind == reflect.Struct && i%2 == 1:
		field, ok := into.FieldByNameFunc(func(name string) bool { return strings.EqualFold(name, n.Content[i-1].Value) })
		if ok && field.IsExported() {
			return field.Type
		}
	}
	return nil
}
