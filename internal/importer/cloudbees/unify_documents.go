package cloudbees

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/manifest"
)

// unifyKeys reports unknown top-level keys in a Unify document.
func (d *document) unifyKeys(n node, severity manifest.Severity, known ...string) {
	d.checkKeys(n, severity, append(known, "apiVersion", "kind", "type", "version")...)
}

// oneOf parses a required, case-insensitive enum value.
func (d *document) oneOf(n node, key string, words ...string) string {
	remedy := "write one of " + strings.Join(words, ", ")
	word := strings.ToLower(d.requiredString(n, key, remedy))
	if word != "" && !slices.Contains(words, word) {
		d.reject(n.get(key).at, "type", "unknown %s %q (%s)", key, word, remedy)
	}
	return word
}

// parseBoolean parses an optional boolean.
func (d *document) parseBoolean(n node, key string) bool {
	v := n.get(key)
	if !v.isMissing() && v.scalar.kind != boolScalar {
		d.reject(v.at, "shape", "%s must be true or false", key)
	}
	return v.scalar.isTrue()
}

// readProperty only validates the document, because hoist does not declare attributes.
func (u *unifyReader) readProperty(d *document, n node) {
	d.unifyKeys(n, manifest.SeverityWarning, "name", "description")
	d.oneOf(n, "type", "boolean", "string", "semver", "number", "datetime")
	u.checkUnique(d, n.get("name").at, "property", d.requiredString(n, "name", "name the property"))
}

func (u *unifyReader) readGroup(d *document, n node) {
	d.unifyKeys(n, manifest.SeverityWarning, "name", "description", "conditions")
	g := &targetGroup{
		file:        d.file,
		nameAt:      n.get("name").at,
		name:        d.requiredString(n, "name", "name the target group"),
		description: d.optionalString(n, "description"),
	}
	if c := n.get("conditions"); c.isMissing() {
		d.reject(c.at, "group-empty", "the target group has no conditions (add conditions, or delete the file)")
	} else {
		g.formula = d.parseFormula(c)
	}
	g.hasErrors = d.errors > 0
	u.groups = append(u.groups, g)
}

// readFlag parses a flag's environment-independent definition. The flag is disabled unless a configuration enables it.
func (u *unifyReader) readFlag(d *document, n node) {
	d.unifyKeys(n, manifest.SeverityWarning, "flag", "flagType", "description", "labels", "availableValues", "isPermanent")
	x := &experiment{
		file:        d.file,
		flag:        d.requiredString(n, "flag", "name the flag"),
		flagAt:      n.get("flag").at,
		description: d.optionalString(n, "description"),
		kind:        evaluator.Type(d.oneOf(n, "flagType", "boolean", "string", "number")),
		labels:      d.parseLabels(n.get("labels")),
	}
	d.parseBoolean(n, "isPermanent") // only validated: in hoist a flag is permanent unless it has an expiry date
	if list := n.get("availableValues"); !list.isMissing() && (list.kind != sequenceNode || len(list.items) > 0) {
		values, _ := d.parseAvailableValues(list)
		for i := range values {
			if x.kind == evaluator.TypeNumber {
				values[i] = plainScalar(values[i].text)
			}
			typeChecker{d, x}.checkValue(&values[i], list.at)
		}
		x.availableValues = values
	}
	x.hasErrors = d.errors > 0
	u.experiments, u.declared[x.flag] = append(u.experiments, x), x
}

// readConfiguration adds a flag's targeting for one environment.
func (u *unifyReader) readConfiguration(d *document, n node) {
	// Unknown keys are errors, because a misspelled "conditions" would serve the default to all users.
	d.unifyKeys(n, manifest.SeverityError, "flag", "enabled", "defaultValue", "conditions", "stickinessProperty", "seed", "variantsEnabled")
	name, at := d.requiredString(n, "flag", "name the flag"), n.get("flag").at
	if name == "" {
		return
	}
	x := u.declared[name]
	if x == nil {
		d.reject(at, "reference-invalid", "flag %q has no readable file in %s (add it, or correct the name)", name, unifyFlags)
		return
	}
	u.checkUnique(d, at, configurationOf, name)
	x.file, x.flagAt, x.enabled = d.file, at, d.parseBoolean(n, "enabled")
	x.stickiness, x.seed = d.parseStickiness(n), d.optionalString(n, "seed")
	x.root = branch{value: d.requiredValue(n, "defaultValue")}
	list := n.get("conditions")
	if !list.isMissing() && list.kind != sequenceNode {
		d.reject(list.at, "shape", "conditions is not a list (begin each condition with a dash)")
	}
	for _, item := range list.items {
		x.root.conditions = append(x.root.conditions, condition{
			at:      item.at,
			formula: d.parseFormula(item, "flagValue"),
			value:   d.requiredValue(item, "flagValue"),
		})
	}
	if !x.hasErrors {
		typeChecker{d, x}.check()
	}
	x.hasErrors = x.hasErrors || d.errors > 0
}

// requiredValue parses a required value. Unlike in the older format, its percentages must add up to 100.
func (d *document) requiredValue(n node, key string) value {
	if n = n.get(key); n.isMissing() {
		d.reject(n.at, "key-missing", "%s is missing (write a value, percentages, or {valueWrittenInCode: true})", key)
	}
	for _, item := range n.items {
		for i, e := range item.entries {
			if e.key == "option" && item.get("from").isMissing() {
				item.entries[i].value = writtenInCode(e.value)
			}
		}
	}
	v, sum := d.parseValue(writtenInCode(n)), 0
	for _, s := range v.splitEntries {
		sum += s.percentage
	}
	if v.kind == splitValue && !v.hasErrors && sum < hundredPercent-percentageTolerance {
		v.hasErrors = true
		d.reject(v.at, "split-sum", "the percentages add up to %s %%, not 100 %%", formatPercent(sum))
	}
	return v
}

// writtenInCode converts {valueWrittenInCode: true} to a scalar.
func writtenInCode(n node) node {
	if len(n.entries) == 1 && n.get("valueWrittenInCode").scalar.isTrue() {
		return node{kind: scalarNode, scalar: scalar{kind: codeScalar}, at: n.at}
	}
	return n
}
