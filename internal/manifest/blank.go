package manifest

import (
	"fmt"
	"strconv"

	"go.yaml.in/yaml/v4"
)

// A template that has nothing to fill in leaves a dash or a key without a value. YAML reads both as null, and decoders turn null
// into a zero value, which can match more users than intended. This file rejects such blanks.

const nullItem = "list item is null: remove it, or fill it in"

// checkBlanks reports the blanks that the decoders of flags, segments and schedules accept, and returns whether there were none.
func (p *parser) checkBlanks(o parsedObject) bool {
	before := len(p.findings)
	for i, rule := range listItems(fieldValue(o.node, "rules")) {
		if disabled := fieldValue(rule, "disabled"); disabled != nil && isNull(resolveAlias(disabled)) {
			p.addError(nodePosition(disabled), o.name(), "/rules/"+strconv.Itoa(i)+"/disabled", "decode.null",
				"disabled is null, so the rule would be enabled: write true or false")
		}
		if clauses := fieldValue(rule, "if"); clauses != nil && isNull(resolveAlias(clauses)) {
			p.addError(nodePosition(clauses), o.name(), "/rules/"+strconv.Itoa(i)+"/if", "decode.null",
				"if is null, so the rule would match all users: add clauses, or write if: [] to match all users")
		}
	}
	for i, level := range listItems(fieldValue(o.node, "levels")) {
		if isNull(resolveAlias(level)) {
			p.addError(nodePosition(level), o.name(), fmt.Sprint("/levels/", i), "decode.null", nullItem)
		}
	}
	return len(p.findings) == before
}

// firstNullItem returns the first null list item below n, or nil. It does not descend into aliases, whose anchors it visits anyway.
func firstNullItem(n *yaml.Node) *yaml.Node {
	for _, child := range n.Content {
		if n.Kind == yaml.SequenceNode && isNull(resolveAlias(child)) {
			return child
		}
		if found := firstNullItem(child); found != nil {
			return found
		}
	}
	return nil
}

// listItems returns the items of a list, and nil for any other node.
func listItems(n *yaml.Node) []*yaml.Node {
	if n == nil || resolveAlias(n).Kind != yaml.SequenceNode {
		return nil
	}
	return resolveAlias(n).Content
}

func resolveAlias(n *yaml.Node) *yaml.Node {
	for n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	return n
}
