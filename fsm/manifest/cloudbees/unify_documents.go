package cloudbees

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/manifest"
)

// unifyKeys reports unknown keys at the top of a document of the newer form.
func (d *document) unifyKeys(n node, severity manifest.Severity, known ...string) {
	d.keys(n, severity, append(known, "apiVersion", "kind", "type", "version")...)
}

// oneOf reads a required word in any case.
func (d *document) oneOf(n node, key string, words ...string) string {
	how := "write one of " + strings.Join(words, ", ")
	word := strings.ToLower(d.required(n, key, how))
	if word != "" && !slices.Contains(words, word) {
		d.refuse(n.get(key).at, "type", "%s %q is not known (%s)", key, word, how)
	}
	return word
}

// truth reads an optional true or false.
func (d *document) truth(n node, key string) bool {
	v := n.get(key)
	if !v.missing() && v.scalar.kind != boolScalar {
		d.refuse(v.at, "shape", "%s must be true or false", key)
	}
	return v.scalar.isTrue()
}

// property only checks: attributes are not declared in hoist.
func (u *unify) property(d *document, n node) {
	d.unifyKeys(n, manifest.SeverityWarning, "name", "description")
	d.oneOf(n, "type", "boolean", "string", "semver", "number", "datetime")
	u.once(d, n.get("name").at, "property", d.required(n, "name", "name the property"))
}

func (u *unify) group(d *document, n node) {
	d.unifyKeys(n, manifest.SeverityWarning, "name", "description", "conditions")
	g := &targetGroup{file: d.file, nameAt: n.get("name").at, name: d.required(n, "name", "name the target group"), description: d.text(n, "description")}
	if c := n.get("conditions"); c.missing() {
		d.refuse(c.at, "group-empty", "a target group that states no test (add conditions, or delete the file)")
	} else {
		g.formula = d.formula(c)
	}
	g.broken = d.errors > 0
	u.groups = append(u.groups, g)
}

// flag reads what a flag is in all environments. Until a configuration says more, it is disabled.
func (u *unify) flag(d *document, n node) {
	d.unifyKeys(n, manifest.SeverityWarning, "flag", "flagType", "description", "labels", "availableValues", "isPermanent")
	x := &experiment{file: d.file, flag: d.required(n, "flag", "name the flag"), flagAt: n.get("flag").at, description: d.text(n, "description"),
		kind: evaluator.Type(d.oneOf(n, "flagType", "boolean", "string", "number")), labels: d.labels(n.get("labels"))}
	d.truth(n, "isPermanent") // only checked: in hoist a flag is permanent unless it has a date to expire
	if list := n.get("availableValues"); !list.missing() && (list.kind != sequenceNode || len(list.items) > 0) {
		values, _ := d.available(list)
		for i := range values {
			if x.kind == evaluator.TypeNumber {
				values[i] = plainScalar(values[i].text)
			}
			typeChecker{d, x}.fits(&values[i], list.at)
		}
		x.available = values
	}
	x.broken = d.errors > 0
	u.experiments, u.declared[x.flag] = append(u.experiments, x), x
}

// configuration adds to a flag what it serves in one environment.
func (u *unify) configuration(d *document, n node) {
	// Errors: without its misspelt conditions a flag would serve the default to everybody.
	d.unifyKeys(n, manifest.SeverityError, "flag", "enabled", "defaultValue", "conditions", "stickinessProperty", "seed", "variantsEnabled")
	name, at := d.required(n, "flag", "name the flag"), n.get("flag").at
	if name == "" {
		return
	}
	x := u.declared[name]
	if x == nil {
		d.refuse(at, "reference-invalid", "flag %q has no readable file in %s (add it, or correct the name)", name, unifyFlags)
		return
	}
	u.once(d, at, configurationOf, name)
	x.file, x.flagAt, x.enabled = d.file, at, d.truth(n, "enabled")
	x.sticky, x.seed = d.text(n, "stickinessProperty"), d.text(n, "seed")
	x.root = branch{value: d.served(n, "defaultValue")}
	list := n.get("conditions")
	if !list.missing() && list.kind != sequenceNode {
		d.refuse(list.at, "shape", "conditions is not a list (begin each condition with a dash)")
	}
	for _, item := range list.items {
		x.root.conditions = append(x.root.conditions, condition{at: item.at, formula: d.formula(item, "flagValue"), value: d.served(item, "flagValue")})
	}
	if !x.broken {
		typeChecker{d, x}.check()
	}
	x.broken = x.broken || d.errors > 0
}

// served reads a required value. Unlike in the older form, its shares must add up.
func (d *document) served(n node, key string) value {
	if n = n.get(key); n.missing() {
		d.refuse(n.at, "key-missing", "%s is missing (write a value, shares, or {valueWrittenInCode: true})", key)
	}
	for _, item := range n.items {
		for i, e := range item.entries {
			if e.key == "option" && item.get("from").missing() {
				item.entries[i].value = writtenInCode(e.value)
			}
		}
	}
	v, sum := d.value(writtenInCode(n)), 0
	for _, s := range v.shares {
		sum += s.percentage
	}
	if v.kind == shareValue && !v.faulty && sum < whole-tolerance {
		v.faulty = true
		d.refuse(v.at, "split-sum", "the shares add up to %s %%, not 100 %%", percent(sum))
	}
	return v
}

// writtenInCode makes a single value of {valueWrittenInCode: true}.
func writtenInCode(n node) node {
	if len(n.entries) == 1 && n.get("valueWrittenInCode").scalar.isTrue() {
		return node{kind: scalarNode, scalar: scalar{kind: codeScalar}, at: n.at}
	}
	return n
}
