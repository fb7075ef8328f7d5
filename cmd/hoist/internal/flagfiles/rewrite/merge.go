// This file applies the difference between two exports of an item to the YAML nodes of a file.

package rewrite

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/internal/manifest"
)

// mergeNode edits written, which means the same as before, so that it means the same as after. path holds the field names that lead to the
// node, such as "flags/rules/then". An alias that must change becomes a copy, so that its anchor stays as it is.
func (f *file) mergeNode(path string, written, before, after *yaml.Node) {
	if written.Kind == yaml.AliasNode && !equalNodes(before, after) {
		f.expandAlias(written)
	}
	before, after = inFormOf(path, written, before), inFormOf(path, written, after)
	switch {
	case equalNodes(before, after):
	case written.Kind == yaml.ScalarNode || written.Kind != before.Kind || written.Kind != after.Kind:
		replaceNode(written, after)
	case written.Kind == yaml.MappingNode:
		f.mergeMapping(path, written, before, after)
	default:
		f.mergeList(path, written, before, after)
	}
}

// expandAlias replaces an alias with the original content of its anchor, in the same layout. It skips an anchor with a merge key, whose
// fields could not be removed from the copy.
func (f *file) expandAlias(alias *yaml.Node) {
	expanded := cloneNode(f.anchors[alias.Alias])
	for n := range descendants(expanded) {
		if fieldIndex(n, "<<") >= 0 {
			return
		}
		n.Anchor, n.HeadComment, n.LineComment, n.FootComment = "", "", "", ""
	}
	if expanded.Kind == yaml.MappingNode && expanded.Style != yaml.FlowStyle { // a block has no line of its own for the comment
		expanded.Content[0].LineComment, alias.LineComment = alias.LineComment, ""
	}
	replaceNode(alias, expanded)
}

// replaceNode overwrites a node, except for its comments and its anchor.
func replaceNode(written, with *yaml.Node) {
	old := *written
	*written = *with
	written.Anchor = old.Anchor
	written.HeadComment, written.LineComment, written.FootComment = old.HeadComment, old.LineComment, old.FootComment
	if old.LineComment != "" && with.Kind != yaml.ScalarNode {
		written.Style = yaml.FlowStyle // a block has no line of its own for the comment
	}
}

func (f *file) mergeMapping(path string, written, before, after *yaml.Node) {
	for key, value := range fields(after) {
		own, old := field(written, key.Value), field(before, key.Value)
		switch {
		case own != nil && old != nil:
			f.mergeNode(path+"/"+key.Value, own, old, value)
		case own != nil:
			replaceNode(own, value)
		case old == nil || !equalNodes(old, value) || path == "flags" && key.Value == "off" && needsOffVariant(written):
			written.Content = append(written.Content, key, value)
		}
	}
	if at := fieldIndex(written, "ranges"); at >= 0 && isSplitPath(path) && field(after, "ranges") == nil {
		written.Content = slices.Delete(written.Content, at, at+2) // before omits them if they are the default
	}
	for key, old := range fields(before) {
		if field(after, key.Value) != nil {
			continue
		}
		// Exports omit the options that are false. Writing false keeps the comment, and overrides a merge key.
		disabled := &yaml.Node{Kind: yaml.ScalarNode, Value: "false"}
		isOption := (path == "flags" || path == "flags/rules") && key.Value != "value" && old.ShortTag() == "!!bool"
		switch at := fieldIndex(written, key.Value); {
		case at < 0 && path == "flags" && key.Value == "tags": // only an empty list overrides the tags of a merge key
			written.Content = append(written.Content, key, &yaml.Node{Kind: yaml.SequenceNode, Style: yaml.FlowStyle})
		case isOption && at < 0:
			written.Content = append(written.Content, key, disabled)
		case isOption:
			replaceNode(written.Content[at+1], disabled)
		case at >= 0:
			written.Content = slices.Delete(written.Content, at, at+2)
		}
	}
}

func isSplitPath(path string) bool {
	return path == "flags/default/split" || path == "flags/rules/then/split"
}

// needsOffVariant reports whether a flag has just gained variants, and must therefore name its off variant.
func needsOffVariant(flag *yaml.Node) bool {
	return len(flag.Content) > 2 && flag.Content[len(flag.Content)-2].Value == "variants"
}

// mergeList gives the list the elements of after, in their order. Elements that the list already has keep their nodes.
func (f *file) mergeList(path string, written, before, after *yaml.Node) {
	old := before.Content
	if len(old) != len(written.Content) || len(old) > 0 && old[0].Kind == yaml.ScalarNode {
		old = cloneNode(written).Content // a set may be in another order
	}
	unused := map[string][]int{} // indexes in old, by identity
	for i, n := range old {
		unused[identity(n)] = append(unused[identity(n)], i)
	}
	var merged []*yaml.Node
	for _, n := range after.Content {
		if id := identity(n); len(unused[id]) > 0 {
			i := unused[id][0]
			f.mergeNode(path, written.Content[i], old[i], n)
			n, unused[id] = written.Content[i], unused[id][1:]
		}
		merged = append(merged, n)
	}
	written.Content = merged
}

// identity returns what pairs the elements of two lists. Elements with the same identity are paired in order.
func identity(n *yaml.Node) string {
	for _, name := range []string{"id", "key", "variant", "attribute", "flag"} {
		if value := field(n, name); value != nil {
			return value.Value
		}
	}
	return n.Value
}

// inFormOf converts a node of an export to the short form that written has, if that form can express it. It does not modify n.
func inFormOf(path string, written, n *yaml.Node) *yaml.Node {
	switch path {
	case "flags/default", "flags/rules/then":
		if variant := field(n, "variant"); variant != nil && len(n.Content) == 2 && written.Kind == yaml.ScalarNode {
			return variant
		}
	case "flags/variants":
		if written.Kind == yaml.MappingNode {
			return listAsMapping(n, "key", "value", func(value *yaml.Node) *yaml.Node { return value })
		}
	case "flags/default/split", "flags/rules/then/split":
		if len(n.Content) > 2 && isPercentages(written) { // the weights move below a field of their own, and stay percentages
			n = cloneNode(n)
			weights := field(n, "weights")
			*weights = *listAsMapping(weights, "variant", "weight", manifest.PercentageNode)
		} else if isPercentages(written) {
			if short := listAsMapping(n.Content[1], "variant", "weight", manifest.PercentageNode); short.Kind == yaml.MappingNode {
				return short
			}
		}
	case "flags/default/split/weights", "flags/rules/then/split/weights":
		if isPercentages(written) {
			return listAsMapping(n, "variant", "weight", manifest.PercentageNode)
		}
	}
	return n
}

// listAsMapping converts a list of mappings with two fields to one mapping. It returns the list itself if an element lacks one of them.
func listAsMapping(list *yaml.Node, keyField, valueField string, convert func(*yaml.Node) *yaml.Node) *yaml.Node {
	mapping := &yaml.Node{Kind: yaml.MappingNode}
	for _, element := range list.Content {
		key, value := field(element, keyField), field(element, valueField)
		if key == nil || value == nil {
			return list
		}
		mapping.Content = append(mapping.Content, key, convert(value))
	}
	return mapping
}

func isPercentages(n *yaml.Node) bool {
	return n.Kind == yaml.MappingNode && len(n.Content) > 0 && strings.HasSuffix(n.Content[1].Value, "%")
}
