package cloudbees

import (
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/evaluator"
)

// mapping builds a YAML mapping in insertion order.
type mapping struct{ node *yaml.Node }

func newMapping() mapping { return mapping{&yaml.Node{Kind: yaml.MappingNode}} }

func (m mapping) add(key string, value *yaml.Node) {
	m.node.Content = append(m.node.Content, &yaml.Node{Kind: yaml.ScalarNode, Value: key}, value)
}

// addString adds a string unless it is empty.
func (m mapping) addString(key, text string) {
	if text != "" {
		m.add(key, writeScalar(scalar{kind: textScalar, text: text}))
	}
}

func plainNode(text string) *yaml.Node { return &yaml.Node{Kind: yaml.ScalarNode, Value: text} }

func sequenceNodeOf(items ...*yaml.Node) *yaml.Node {
	return &yaml.Node{Kind: yaml.SequenceNode, Content: items}
}

// writeScalar quotes every string that YAML 1.1 or 1.2 would otherwise read as another type.
func writeScalar(s scalar) *yaml.Node {
	if s.kind != textScalar {
		return plainNode(s.text)
	}
	n := plainNode(s.text)
	n.Tag = "!!str"
	if needsQuotes(s.text) {
		n.Style = yaml.SingleQuotedStyle
	}
	if strings.ContainsAny(s.text, "\n\r\t\u0085\u2028\u2029") {
		n.Style = yaml.DoubleQuotedStyle
	}
	return n
}

// needsQuotes reports whether some YAML parser would read the unquoted string as another type.
func needsQuotes(text string) bool {
	if plainScalar(text).kind != textScalar || text == "" {
		return true
	}
	switch strings.ToLower(text) {
	case "y", "n", "yes", "no", "on", "off", "<<", "=":
		return true
	}
	return text[0] >= '0' && text[0] <= '9' || strings.ContainsRune("+-.", rune(text[0])) // dates, versions, base 60
}

func stringSequence(list []string) *yaml.Node {
	out := sequenceNodeOf()
	for _, text := range list {
		out.Content = append(out.Content, writeScalar(scalar{kind: textScalar, text: text}))
	}
	return out
}

func encodeMapping(m mapping) ([]byte, error) {
	return yaml.Dump(m.node, yaml.WithV4Defaults(), yaml.WithLineWidth(-1))
}

// write encodes the flag's file.
func (e *experiment) write() ([]byte, error) {
	m := newMapping()
	m.add("type", plainNode("experiment"))
	m.addString("flag", e.flag)
	if len(e.availableValues) > 0 || e.kind != evaluator.TypeBoolean {
		list := sequenceNodeOf()
		for _, s := range e.availableValues {
			list.Content = append(list.Content, writeScalar(s))
		}
		m.add("availableValues", list)
	}
	m.addString("name", e.name)
	m.addString("description", e.description)
	if !e.enabled {
		m.add("enabled", plainNode("false"))
	}
	if len(e.labels) > 0 {
		m.add("labels", stringSequence(e.labels))
	}
	m.addString("stickinessProperty", e.stickiness)
	m.addString("seed", e.seed)
	if len(e.platforms) > 0 {
		list := sequenceNodeOf()
		for _, p := range e.platforms {
			one := newMapping()
			one.addString("name", p.name)
			one.addString("flag", p.flag)
			e.writeBranch(one, p.branch)
			list.Content = append(list.Content, one.node)
		}
		m.add("platforms", list)
	}
	e.writeBranch(m, e.root)
	return encodeMapping(m)
}

func (e *experiment) writeBranch(m mapping, b branch) {
	if len(b.conditions) > 0 {
		list := sequenceNodeOf()
		for _, c := range b.conditions {
			list.Content = append(list.Content, e.writeCondition(c))
		}
		m.add("conditions", list)
	}
	e.writeValue(m, b.value)
}

// writeCondition encodes a condition's tests and its value.
func (e *experiment) writeCondition(c condition) *yaml.Node {
	m := newMapping()
	if c.dependency != nil {
		one := newMapping()
		one.addString("flag", c.dependency.flag)
		one.add("value", writeScalar(scalar{kind: textScalar, text: c.dependency.value}))
		m.add("dependency", one.node)
	}
	if c.group != nil {
		m.add("group", c.group.write())
	}
	if c.version != nil {
		one := newMapping()
		one.addString("operator", c.version.operator)
		one.add("semver", writeScalar(c.version.operands[0]))
		m.add("version", one.node)
	}
	if c.property != nil {
		m.add("property", c.property.write())
	}
	if c.matchAny {
		m.add("acrossTypesLogicGate", plainNode("or"))
	}
	e.writeValue(m, c.value)
	if len(m.node.Content) == 0 { // a condition that always matches and serves the default in code
		m.add("value", plainNode("null"))
	}
	return m.node
}

func (e *experiment) writeValue(m mapping, v value) {
	switch v.kind {
	case oneValue:
		m.add("value", writeScalar(v.single))
	case splitValue:
		list := sequenceNodeOf()
		for _, s := range v.splitEntries {
			list.Content = append(list.Content, writeSplitEntry("", s.percentage, s.option))
		}
		m.add("value", list)
	case levelValue:
		list := sequenceNodeOf()
		for _, l := range v.levels {
			from := ""
			if !l.from.Equal(unixEpoch) {
				from = l.from.Format("2006-01-02T15:04:05.000Z")
			}
			list.Content = append(list.Content, writeSplitEntry(from, l.percentage, v.option))
		}
		m.add("value", list)
	}
}

// writeSplitEntry encodes an entry such as {percentage: 20, option: blue}, preceded by its start time if it has one.
func writeSplitEntry(from string, percentage int, option scalar) *yaml.Node {
	m := newMapping()
	if from != "" {
		m.add("from", plainNode(from))
	}
	m.add("percentage", plainNode(formatPercent(percentage)))
	m.add("option", writeScalar(option))
	return m.node
}

// write encodes a group test. It omits the default operator, "or".
func (m *membership) write() *yaml.Node {
	one := newMapping()
	if m.gate != anyGroup {
		one.add("operator", plainNode(m.gate))
	}
	one.add("name", stringSequence(m.names))
	return one.node
}

// write uses the short form for one test and a list for several. The two name the property with different keys:
//
//	{operator: eq, name: plan, operand: pro}
//	{propertyConditions: [{operator: eq, property: plan, operand: pro}, …]}
func (p *properties) write() *yaml.Node {
	if len(p.list) == 1 && !p.matchAny {
		return p.list[0].write("name")
	}
	m := newMapping()
	list := sequenceNodeOf()
	for _, one := range p.list {
		list.Content = append(list.Content, one.write("property"))
	}
	m.add("propertyConditions", list)
	if p.matchAny {
		m.add("logicGate", plainNode("or"))
	}
	return m.node
}

func (p predicate) write(key string) *yaml.Node {
	m := newMapping()
	m.addString("operator", p.operator)
	m.addString(key, p.property)
	switch {
	case p.isList:
		list := sequenceNodeOf()
		for _, s := range p.operands {
			list.Content = append(list.Content, writeScalar(s))
		}
		m.add("operand", list)
	case len(p.operands) == 1:
		m.add("operand", writeScalar(p.operands[0]))
	}
	return m.node
}

// write encodes the target group's file.
func (g *targetGroup) write() ([]byte, error) {
	m := newMapping()
	m.add("type", plainNode("target-group"))
	m.addString("name", g.name)
	m.addString("description", g.description)
	if g.matchAny {
		m.add("operator", plainNode("or"))
	}
	list := sequenceNodeOf()
	for _, t := range g.tests {
		if t.nested == nil {
			list.Content = append(list.Content, t.predicate.write("property"))
			continue
		}
		one, group := newMapping(), newMapping()
		operator := map[string]string{anyGroup: "any-groups", allGroups: "all-groups", noGroup: noGroup}[t.nested.gate]
		group.add("name", stringSequence(t.nested.names))
		group.add("operator", plainNode(operator))
		one.add("group", group.node)
		list.Content = append(list.Content, one.node)
	}
	m.add("conditions", list)
	return encodeMapping(m)
}
