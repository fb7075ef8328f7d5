package cloudbees

import (
	"fmt"
	"maps"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
)

// Annotations preserve source details that a definition cannot otherwise hold.
const (
	annotationName     = "cloudbees.name"               // the original name, if it is not a valid key
	annotationPlatform = "cloudbees.platformFlag."      // + platform prefix: the platform's flag name
	annotationAliasOf  = "cloudbees.platformFlagOf"     // on the flag with such a name: the key of the flag that it follows
	annotationUnknown  = "cloudbees.unknown."           // + rule ID: references that the clauses cannot hold; see unknown
	annotationRegex    = "cloudbees.regex."             // + rule ID and clause: a pattern that is not valid RE2
	annotationRenamed  = "cloudbees.attribute."         // + attribute: its original name
	annotationText     = "cloudbees.text."              // + variant: the original spelling of its number
	annotationSticky   = "cloudbees.stickinessProperty" // for a flag that has no split to store it in
	annotationSeed     = "cloudbees.seed"               // likewise
)

// Keys of the variants that do not correspond to a listed value.
const (
	trueVariant  = "true"
	falseVariant = "false"
	inCode       = "in-code"
)

// flagBuilder turns one experiment into a flag and its schedules.
type flagBuilder struct {
	*importer
	experiment *experiment
	flag       *evaluator.Flag
	schedules  []*model.Schedule
	variants   map[string]string // variant key by value
	inCode     bool              // the flag serves the default in code, which needs a variant without a value
	salted     bool              // a split or schedule carries stickiness and seed
}

// buildFlag builds the definition of one flag. Platform rules come first, followed by the root branch's conditions.
func (im *importer) buildFlag(x *experiment) {
	b := &flagBuilder{importer: im, experiment: x, variants: map[string]string{}, flag: &evaluator.Flag{
		Key: im.keys[x], Type: x.kind, Name: x.name, Description: x.description, Tags: x.labels,
		Enabled: x.enabled, Archived: x.archived, Annotations: map[string]string{}}}
	if b.flag.Key != x.flag {
		b.annotate(annotationName, x.flag)
		im.report(x.file, x.flagAt, manifest.SeverityInfo,
			"renamed", fmt.Sprintf("%q is not a valid key; the flag is renamed to %s", x.flag, b.flag.Key))
	}
	b.declareVariants()
	b.addPlatforms()
	b.addBranch("", nil, x.root)
	serve := b.convertServe(x.root.value, "")
	b.flag.Default = &serve
	b.finishFlag()
	if im.failed[x.file] {
		return
	}
	if problems := b.flag.Check(); len(problems) > 0 {
		for _, p := range problems {
			im.report(x.file, position{}, manifest.SeverityError,
				"limit", fmt.Sprintf("the flag cannot be stored: %s: %s", p.Field, p.Message))
		}
		return
	}
	im.out.Content.Flags = append(im.out.Content.Flags, b.flag)
	im.out.Content.Schedules = append(im.out.Content.Schedules, b.schedules...)
	im.out.Paths["flag/"+b.flag.Key] = x.file
}

func (b *flagBuilder) annotate(name, text string) { b.flag.Annotations[name] = text }

// declareVariants creates the variants: the available values first, then other values in use.
func (b *flagBuilder) declareVariants() {
	if b.experiment.kind == evaluator.TypeBoolean {
		yes, no := evaluator.Bool(true), evaluator.Bool(false)
		b.flag.Variants = []evaluator.Variant{{Key: trueVariant, Value: &yes}, {Key: falseVariant, Value: &no}}
		return
	}
	for _, s := range b.experiment.availableValues {
		b.variantFor(s)
	}
	b.experiment.visitValues(func(v *value) {
		for _, s := range v.options() {
			b.variantFor(s)
		}
	})
}

// variantFor returns the key of the variant for a value, creating it if necessary.
func (b *flagBuilder) variantFor(s scalar) string {
	if s.kind == codeScalar {
		b.inCode = true
		return inCode
	}
	if b.experiment.kind == evaluator.TypeBoolean {
		if s.isTrue() {
			return trueVariant
		}
		return falseVariant
	}
	if key, ok := b.variants[s.text]; ok {
		return key
	}
	key := "v" + strconv.Itoa(len(b.variants)+1)
	b.variants[s.text] = key
	value := evaluator.String(s.text)
	if b.experiment.kind == evaluator.TypeNumber {
		value = evaluator.Number(s.number)
		if numberText(s.number) != s.text {
			b.annotate(annotationText+key, s.text)
		}
	}
	b.flag.Variants = append(b.flag.Variants, evaluator.Variant{Key: key, Value: &value})
	return key
}

func numberText(f float64) string { return strconv.FormatFloat(f, 'f', -1, 64) }

// fallbackVariant returns what a branch without a value serves: false, or the default in code.
func (b *flagBuilder) fallbackVariant() string {
	if b.experiment.kind == evaluator.TypeBoolean {
		return falseVariant
	}
	b.inCode = true
	return inCode
}

// addPlatforms adds the rules of every platform.
func (b *flagBuilder) addPlatforms() {
	taken := &keyAllocator{taken: map[string]bool{}}
	for _, p := range b.experiment.platforms {
		prefix := taken.reserve(toKey(p.name)[:min(len(toKey(p.name)), 100)])
		if p.flag != "" {
			b.annotate(annotationPlatform+prefix, p.flag)
		}
		only := evaluator.Clause{Attribute: b.attributeName(platformName, b.annotate), Operator: evaluator.OpIn,
			Values: []evaluator.Value{evaluator.String(p.name)}}
		b.addBranch(prefix+".", []evaluator.Clause{only}, p.branch)
		// This catch-all ends the platform's branch, so that later rules apply only to other platforms.
		id := prefix + ".value"
		b.flag.Rules = append(b.flag.Rules, evaluator.Rule{ID: id, If: []evaluator.Clause{only}, Then: b.convertServe(p.branch.value, id)})
	}
}

// addBranch adds one rule for each alternative of each condition. Export uses the IDs, such as c1, c1.2 and web.c1, to regroup the rules
// into conditions.
//
//	conditions:
//	  - group: {name: beta}                                  # rule c1:   segment beta
//	    property: {name: plan, operator: eq, operand: pro}   # rule c1.2: plan is pro
//	    acrossTypesLogicGate: or
//	    value: true                                          # both serve true
func (b *flagBuilder) addBranch(prefix string, extra []evaluator.Clause, from branch) {
	for i, c := range from.conditions {
		id := prefix + "c" + strconv.Itoa(i+1)
		for n, clauses := range b.expandRules(c, id, len(extra)) {
			one := nthRule(id, n)
			b.flag.Rules = append(b.flag.Rules, evaluator.Rule{
				ID:   one,
				If:   append(extra[:len(extra):len(extra)], clauses...),
				Then: b.convertServe(c.value, one),
			})
		}
	}
}

// expandRules returns the clauses of each rule that a condition expands to. offset is the number of preceding clauses.
func (b *flagBuilder) expandRules(c condition, id string, offset int) (all [][]evaluator.Clause) {
	if c.formula != nil {
		return b.rulesOf(c.formula, b.experiment.file, b.annotate)
	}
	for n, alternative := range b.expandAlternatives(c) {
		all = append(all, b.convertClauses(alternative, nthRule(id, n), offset))
	}
	return all
}

func nthRule(condition string, n int) string {
	if n == 0 {
		return condition
	}
	return condition + "." + strconv.Itoa(n+1)
}

// expandAlternatives expands a condition into conjunctions, at least one of which must match. Rules have no "or", which CloudBees allows in
// two places:
//
//	version or group                   version; group
//	group and (plan or country)        group and plan; group and country
func (b *flagBuilder) expandAlternatives(c condition) []condition {
	var out []condition
	switch {
	case c.matchAny:
		if c.version != nil {
			out = append(out, condition{version: c.version})
		}
		if c.dependency != nil {
			out = append(out, condition{dependency: c.dependency})
		}
		if c.group != nil {
			out = append(out, condition{group: c.group})
		}
		if c.property != nil {
			out = append(out, b.expandAlternatives(condition{property: c.property})...)
		}
	case c.property != nil && c.property.matchAny:
		for _, p := range c.property.list {
			one := c
			one.property = &properties{list: []predicate{p}}
			out = append(out, one)
		}
	}
	if len(out) == 0 {
		out = []condition{c}
	}
	return out
}

// convertServe converts a branch's value. Timed levels become a schedule, and the flag itself serves the value that applies before the
// first level.
func (b *flagBuilder) convertServe(v value, rule string) evaluator.Serve {
	switch v.kind {
	case oneValue:
		return evaluator.Serve{Variant: b.variantFor(v.single)}
	case splitValue:
		split := b.newSplit()
		split.Weights = b.convertWeights(v)
		return evaluator.Serve{Split: split}
	case levelValue:
		split, base := b.newSplit(), falseVariant
		if !v.option.isTrue() {
			base = trueVariant
		}
		s := &model.Schedule{Flag: b.flag.Key, Rule: rule, Variant: b.variantFor(v.option), Base: base,
			By: split.By, Salt: split.Salt, Hash: split.Hash}
		for _, l := range v.levels {
			s.Levels = append(s.Levels, model.Level{At: l.from.UTC().Format(model.InstantLayout), Weight: l.percentage})
		}
		b.schedules = append(b.schedules, s)
		return evaluator.Serve{Variant: base}
	}
	return evaluator.Serve{Variant: b.fallbackVariant()}
}

// newSplit returns a split without weights. All splits of a flag share one salt, so a user has the same bucket in each.
func (b *flagBuilder) newSplit() *evaluator.Split {
	b.salted = true
	s := &evaluator.Split{Salt: b.flag.Key}
	if b.experiment.seed != "" {
		s.Salt, s.Hash = b.experiment.seed, b.options.Hash
	}
	if by := b.stickyAttribute(); by != targetingKey {
		s.By = by
	}
	return s
}

func (b *flagBuilder) stickyAttribute() string {
	if b.experiment.stickiness == "" {
		return targetingKey
	}
	return b.attributeName(b.experiment.stickiness, b.annotate)
}

// convertWeights converts percentages to weights. For a boolean flag the remainder goes to the other variant, or to false if both are
// listed. For other flags it goes to the default in code.
func (b *flagBuilder) convertWeights(v value) []evaluator.Weight {
	var out []evaluator.Weight
	for _, s := range v.splitEntries {
		out = append(out, evaluator.Weight{Variant: b.variantFor(s.option), Weight: s.percentage})
	}
	switch {
	case b.experiment.kind == evaluator.TypeBoolean && len(v.splitEntries) == 1:
		other := falseVariant
		if out[0].Variant == falseVariant {
			other = trueVariant
		}
		out = append(out, evaluator.Weight{Variant: other, Weight: v.remainder})
	case v.remainder > 0 && b.experiment.kind == evaluator.TypeBoolean:
		for i := range out {
			if out[i].Variant == falseVariant {
				out[i].Weight += v.remainder
			}
		}
	case v.remainder > 0:
		out = append(out, evaluator.Weight{Variant: b.fallbackVariant(), Weight: v.remainder})
	}
	return out
}

// finishFlag adds the variants and annotations that depend on the whole flag.
func (b *flagBuilder) finishFlag() {
	if b.inCode {
		b.flag.Variants = append(b.flag.Variants, evaluator.Variant{Key: inCode})
	}
	if len(b.flag.Variants) == 0 { // Check requires at least one variant
		b.flag.Variants = []evaluator.Variant{{Key: inCode}}
	}
	if !b.salted {
		if b.experiment.stickiness != "" && b.experiment.stickiness != distinctID {
			b.annotate(annotationSticky, b.experiment.stickiness)
		}
		if b.experiment.seed != "" {
			b.annotate(annotationSeed, b.experiment.seed)
		}
	}
	if len(b.flag.Annotations) == 0 {
		b.flag.Annotations = nil
	}
}

// attributeName returns the hoist name of a property, and records a rename in an annotation for Export.
func (im *importer) attributeName(property string, note func(name, text string)) string {
	if property == distinctID {
		return targetingKey
	}
	if to, ok := im.options.Attributes[property]; ok {
		note(annotationRenamed+to, property)
		return to
	}
	if strings.HasPrefix(property, "/") { // escape the name, or it would be read as a JSON pointer
		return "/" + strings.NewReplacer("~", "~0", "/", "~1").Replace(property)
	}
	return property
}

// buildSegment builds the definition of one target group: one rule per test for "or", or a single rule for "and".
func (im *importer) buildSegment(g *targetGroup) {
	s := &evaluator.Segment{Key: im.groups[g.name], Description: g.description}
	notes := map[string]string{}
	note := func(name, text string) { notes[name] = text }
	if s.Key != g.name {
		s.Name = g.name
		note(annotationName, g.name)
	}
	if g.formula != nil {
		for _, clauses := range im.rulesOf(g.formula, g.file, note) {
			s.Rules = append(s.Rules, evaluator.SegmentRule{If: clauses})
		}
		if im.failed[g.file] {
			return
		}
	}
	for i, t := range g.tests {
		id := "r1"
		if g.matchAny || i == 0 {
			s.Rules = append(s.Rules, evaluator.SegmentRule{})
			id = "r" + strconv.Itoa(len(s.Rules))
		}
		rule := &s.Rules[len(s.Rules)-1]
		if t.nested != nil {
			u := unknown{}
			clauses := im.convertMembership(t.nested, g.file, true, &u)
			if u.Group != nil {
				note(annotationUnknown+id+"."+strconv.Itoa(len(rule.If)+1), u.text())
			}
			rule.If = append(rule.If, clauses...)
			continue
		}
		rule.If = append(rule.If, im.convertPredicate(t.predicate, id, len(rule.If), note)...)
	}
	if len(notes) > 0 {
		s.Annotations = maps.Clone(notes)
	}
	if problems := s.Check(); len(problems) > 0 {
		for _, p := range problems {
			im.report(g.file, position{}, manifest.SeverityError,
				"limit", fmt.Sprintf("the target group cannot be stored: %s: %s", p.Field, p.Message))
		}
		return
	}
	im.out.Content.Segments = append(im.out.Content.Segments, s)
	im.out.Paths["segment/"+s.Key] = g.file
}
