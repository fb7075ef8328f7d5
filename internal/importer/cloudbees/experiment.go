package cloudbees

import (
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/format/spelling"
	"github.com/hoistflags/hoist/internal/manifest"
)

// experiment is the CloudBees model of one flag, with defaults filled in. Import converts it to an evaluator.Flag, and Export converts
// back. Both directions share this type, which keeps them consistent.
//
//	type: experiment
//	flag: checkout
//	conditions:
//	  - group: {name: beta}
//	    value: true                               # rule c1: segment beta gets true
//	value: [{percentage: 10, option: true}]       # the default: 10 % get true, the others false
type experiment struct {
	file     string
	archived bool
	flag     string
	flagAt   position

	name, description, stickiness, seed string
	labels                              []string
	enabled                             bool
	availableValues                     []scalar
	listedNone                          bool           // availableValues is present but empty
	kind                                evaluator.Type // inferred from the values by typeChecker
	platforms                           []platform
	root                                branch // for platforms without their own branch
	hasErrors                           bool   // has a finding of severity error
}

// platform replaces the root branch for callers of that platform.
type platform struct {
	name, flag string
	branch     branch
	at         position
}

// branch is a list of conditions, evaluated in order, and the value if none matches.
type branch struct {
	conditions []condition
	value      value
}

// condition matches if all of its tests match, or at least one if any is set. Without tests it always matches.
type condition struct {
	matchAny   bool
	version    *predicate // of the app release
	dependency *dependency
	group      *membership
	property   *properties
	formula    *formula // Unify format only; replaces the tests above
	value      value
	at         position
}

func (c condition) countTests() int {
	n := 0
	for _, present := range []bool{c.version != nil, c.dependency != nil, c.group != nil, c.property != nil} {
		if present {
			n++
		}
	}
	return n
}

// predicate compares one property with operands.
type predicate struct {
	property, operator string
	operands           []scalar
	isList             bool // the operand was written as a list
	at                 position
}

// properties is a list of predicates, all or any of which must match.
type properties struct {
	matchAny bool
	list     []predicate
}

// dependency requires another flag to have a value, compared as a string.
type dependency struct {
	flag, value string
	at          position
}

// membership is a test of target groups by name: gate is anyGroup, allGroups or noGroup.
type membership struct {
	gate  string
	names []string
	at    position
}

const (
	anyGroup  = "or"
	allGroups = "and"
	noGroup   = "not"
)

const (
	targetingKey  = "targetingKey"
	distinctID    = "rox.distinct_id" // the CloudBees name for targetingKey
	platformName  = "rox.platform"
	appRelease    = "rox.app_release" // the property that version tests compare
	formatVersion = "1.0.0"           // supported format version
)

var experimentKeys = []string{"version", "type", "flag", "availableValues", "name", "description", "enabled", "labels",
	"stickinessProperty", "platforms", "conditions", "value", "seed", "deploymentConfiguration"}

// parseExperiment parses a flag document.
func (d *document) parseExperiment(n node, archived bool) *experiment {
	x := &experiment{file: d.file, archived: archived, enabled: true}
	d.checkKeys(n, manifest.SeverityWarning, experimentKeys...)
	d.checkHeader(n)
	x.flag, x.flagAt = d.requiredString(n, "flag", "name the flag"), n.get("flag").at
	x.name, x.description = d.optionalString(n, "name"), d.optionalString(n, "description")
	x.stickiness, x.seed = d.parseStickiness(n), d.optionalString(n, "seed")
	x.labels = d.parseLabels(n.get("labels"))
	if e := n.get("enabled"); !e.isMissing() {
		if e.kind != scalarNode || e.scalar.kind != boolScalar {
			d.reject(e.at, "shape", "enabled must be true or false")
		}
		x.enabled = e.scalar.isTrue()
	}
	if old := n.get("deploymentConfiguration"); old.kind != absentNode {
		d.warn(old.at, "key-unknown", "deploymentConfiguration belongs to an older format and is ignored (write value and conditions)")
	}
	x.availableValues, x.listedNone = d.parseAvailableValues(n.get("availableValues"))
	d.parsePlatforms(x, n.get("platforms"))
	x.root = d.parseBranch(n)
	typeChecker{d, x}.check()
	x.hasErrors = d.errors > 0
	return x
}

// checkHeader checks the format version of a document.
func (d *document) checkHeader(n node) {
	v := n.get("version")
	if v.isMissing() {
		return
	}
	if v.kind != scalarNode || v.scalar.text != "1" && !strings.HasPrefix(v.scalar.text, "1.") {
		d.warn(v.at, "version", "unknown format version %q (hoist reads %s)", v.scalar.text, formatVersion)
	}
}

// checkKeys reports unknown keys and suggests the closest known key.
func (d *document) checkKeys(n node, severity manifest.Severity, known ...string) {
	for _, e := range n.entries {
		if slices.Contains(known, e.key) {
			continue
		}
		hint := "remove it"
		if near := spelling.Nearest(e.key, known); near != "" {
			hint = "did you mean " + near + "?"
		}
		d.report(e.at, severity, "key-unknown", "unknown key %q (%s)", e.key, hint)
	}
}

// requireMapping reports whether n is a mapping, and adds an error if it is not.
func (d *document) requireMapping(n node, what string) bool {
	if n.kind == mappingNode {
		return true
	}
	d.reject(n.at, "shape", "%s is not a mapping of keys to values", what)
	return false
}

// optionalString returns an optional string. Numbers and booleans yield their literal spelling.
func (d *document) optionalString(n node, key string) string {
	v := n.get(key)
	if v.isMissing() {
		return ""
	}
	if v.kind != scalarNode {
		d.reject(v.at, "shape", "%s is not a string", key)
		return ""
	}
	return v.scalar.text
}

// requiredString returns a string, and adds an error with the remedy how if it is missing or empty.
func (d *document) requiredString(n node, key, remedy string) string {
	v := n.get(key)
	if v.isMissing() || v.kind == scalarNode && v.scalar.text == "" {
		d.reject(v.at, "key-missing", "%s is missing (%s)", key, remedy)
		return ""
	}
	return d.optionalString(n, key)
}

func (d *document) parseLabels(n node) []string {
	out := d.stringList(n, "labels")
	slices.Sort(out)
	return slices.Compact(out)
}

// stringList returns a string or a list of strings.
func (d *document) stringList(n node, what string) []string {
	if n.isMissing() {
		return nil
	}
	list := n.items
	if n.kind == scalarNode {
		list = []node{n}
	}
	if n.kind == mappingNode {
		d.reject(n.at, "shape", "%s is not a string or a list of strings", what)
	}
	var out []string
	for _, item := range list {
		if item.kind != scalarNode || item.scalar.kind == nullScalar {
			d.reject(item.at, "shape", "%s contains an item that is not a string", what)
			continue
		}
		out = append(out, item.scalar.text)
	}
	return out
}

// parseAvailableValues parses availableValues. none is true for an empty list, which typeOf treats differently from an absent one.
func (d *document) parseAvailableValues(n node) (list []scalar, none bool) {
	if n.kind == absentNode {
		return nil, false
	}
	if !n.isMissing() && n.kind != sequenceNode {
		d.reject(n.at, "shape", "availableValues is not a list")
		return nil, false
	}
	if len(n.items) == 0 {
		d.warn(n.at, "available-empty",
			"availableValues is empty, so the values in use are taken instead (list them, or remove the key for a boolean flag)")
		return nil, true
	}
	for _, item := range n.items {
		if item.kind != scalarNode || item.scalar.kind == nullScalar {
			d.reject(item.at, "shape", "availableValues contains an item that is not a scalar")
			continue
		}
		list = append(list, item.scalar)
	}
	return list, false
}

// parsePlatforms parses the platform-specific branches, which replace the root branch.
func (d *document) parsePlatforms(x *experiment, n node) {
	if n.isMissing() {
		return
	}
	if n.kind != sequenceNode {
		d.reject(n.at, "shape", "platforms is not a list")
		return
	}
	for _, item := range n.items {
		if !d.requireMapping(item, "a platform") {
			continue
		}
		d.checkKeys(item, manifest.SeverityError, "name", "flag", "conditions", "value")
		p := platform{at: item.at, name: d.optionalString(item, "name"), flag: d.optionalString(item, "flag")}
		if p.name == "" {
			d.reject(item.get("name").at, "platform-name", "a platform without a name (name it, or remove the entry)")
		}
		p.branch = d.parseBranch(item)
		x.platforms = append(x.platforms, p)
	}
}

// visitValues visits every value of the flag, platforms first.
func (e *experiment) visitValues(visit func(*value)) {
	walk := func(b *branch) {
		for i := range b.conditions {
			visit(&b.conditions[i].value)
		}
		visit(&b.value)
	}
	for i := range e.platforms {
		walk(&e.platforms[i].branch)
	}
	walk(&e.root)
}

// visitConditions visits every condition of the flag, platforms first.
func (e *experiment) visitConditions(visit func(*condition)) {
	walk := func(b *branch) {
		for i := range b.conditions {
			visit(&b.conditions[i])
			b.conditions[i].formula.visitTests(visit)
		}
	}
	for i := range e.platforms {
		walk(&e.platforms[i].branch)
	}
	walk(&e.root)
}

// parseStickiness returns the property by which splits assign users. It warns of a misspelling that the format's own documentation has.
func (d *document) parseStickiness(n node) string {
	name := d.optionalString(n, "stickinessProperty")
	if name == "rox.distict_id" {
		d.warn(n.get("stickinessProperty").at, "key-unknown",
			"splits fail for contexts without the attribute rox.distict_id; for the targeting key, write "+distinctID)
	}
	return name
}
