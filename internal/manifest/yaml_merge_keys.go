package manifest

import (
	"slices"

	"go.yaml.in/yaml/v4"
)

func isMergeKey(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!merge" }

// expandMergeKeys replaces the merge keys (<<) of a mapping with the fields that they add, and reports whether it succeeded. The mapping's
// own fields take precedence, and then those of earlier sources. A mapping with an error stays unchanged, so that each use of it fails.
func (c *jsonConverter) expandMergeKeys(n *yaml.Node, at pointer, depth int) bool {
	if !slices.ContainsFunc(n.Content, isMergeKey) {
		return true
	}
	if depth > maxDepth {
		c.reject(n, at, "yaml.depth", "merge keys nest more than %d levels, or merge a mapping into itself", maxDepth)
		return false
	}
	var fields, sources []*yaml.Node
	defined := map[string]bool{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		switch key, value := n.Content[i], n.Content[i+1]; {
		case !isMergeKey(key):
			fields, defined[key.Value] = append(fields, key, value), true
		case sources != nil:
			c.reject(key, at, "yaml.duplicate", "a mapping has only one merge key; list the sources, as in <<: [*a, *b]")
			return false
		case resolveAlias(value).Kind == yaml.SequenceNode:
			sources = listItems(value)
		default:
			sources = []*yaml.Node{value}
		}
	}
	for _, source := range sources {
		merged := resolveAlias(source)
		if merged.Kind != yaml.MappingNode {
			c.reject(source, at, "yaml.key", "a merge key needs a mapping or a list of mappings, as in <<: *defaults")
			return false
		}
		if !c.expandMergeKeys(merged, at, depth+1) || !c.spendAliasBudget(source, at, 1+len(merged.Content)/2) {
			return false
		}
		added := len(fields)
		for i := 0; i+1 < len(merged.Content); i += 2 {
			// as an alias, the value counts against the budget
			if key, value := merged.Content[i], merged.Content[i+1]; !defined[key.Value] {
				fields = append(fields, key, &yaml.Node{Kind: yaml.AliasNode, Alias: value, Line: value.Line, Column: value.Column})
			}
		}
		for i := added; i < len(fields); i += 2 { // afterwards, so that a duplicate within the source is still reported
			defined[fields[i].Value] = true
		}
	}
	n.Content = fields
	return true
}
