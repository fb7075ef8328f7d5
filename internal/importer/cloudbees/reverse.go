package cloudbees

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// inexpressibleError names a field of a definition that the CloudBees format cannot express.
type inexpressibleError struct{ field, why string }

func (e *inexpressibleError) Error() string { return e.field + ": " + e.why }

func newInexpressibleError(field, format string, args ...any) error {
	return &inexpressibleError{field: field, why: fmt.Sprintf(format, args...)}
}

// reverseConverter is the inverse of flagBuilder: it converts hoist definitions to the CloudBees model. It may be lossy, because Export
// re-imports each file and rejects those that differ.
type reverseConverter struct {
	options    Options
	attributes map[string]string // source name by hoist name
	flags      map[string]*evaluator.Flag
	groups     map[string]string                     // name by key
	schedules  map[string]map[string]*model.Schedule // by flag and rule
}

func newReverseConverter(content fsm.Content, o Options) *reverseConverter {
	l := &reverseConverter{options: o, attributes: map[string]string{}, flags: map[string]*evaluator.Flag{}, groups: map[string]string{},
		schedules: map[string]map[string]*model.Schedule{}}
	// if two names map to one attribute, the first always wins
	for _, from := range slices.Backward(slices.Sorted(maps.Keys(o.Attributes))) {
		l.attributes[o.Attributes[from]] = from
	}
	for _, f := range content.Flags {
		l.flags[f.Key] = f
	}
	for _, s := range content.Segments {
		l.groups[s.Key] = groupName(s)
	}
	for _, s := range content.Schedules {
		if l.schedules[s.Flag] == nil {
			l.schedules[s.Flag] = map[string]*model.Schedule{}
		}
		l.schedules[s.Flag][s.Rule] = s
	}
	return l
}

// flagReverseConverter holds the state for lifting one flag.
type flagReverseConverter struct {
	*reverseConverter
	flag            *evaluator.Flag
	experiment      *experiment
	stickyAttribute string // attribute of all splits
	salt            string
	hasSplit        bool // a split has been seen
}

// convertFlag converts a flag. It first rejects features that CloudBees lacks, naming the field.
func (c *reverseConverter) convertFlag(f *evaluator.Flag) (*experiment, error) {
	switch {
	case f.Kind == evaluator.KindConfig:
		return nil, newInexpressibleError("/kind", "CloudBees has no configs")
	case f.Type == evaluator.TypeObject:
		return nil, newInexpressibleError("/type", "CloudBees has no object values")
	case f.Off != "":
		return nil, newInexpressibleError("/off", "CloudBees has no off variant: a disabled flag serves the default in code")
	case len(f.Prerequisites) > 0:
		return nil, newInexpressibleError("/prerequisites", "CloudBees has no prerequisites; test the other flag in a rule instead")
	case f.Default == nil:
		return nil, newInexpressibleError("/default", "it has no default")
	}
	w := &flagReverseConverter{
		reverseConverter: c,
		flag:             f,
		experiment: &experiment{flag: flagName(f), name: f.Name, description: f.Description, labels: f.Tags,
			enabled: f.Enabled, archived: f.Archived, kind: f.Type, stickiness: f.Annotations[annotationSticky],
			seed: f.Annotations[annotationSeed]},
	}
	w.availableValues()
	if err := w.convertRules(); err != nil {
		return nil, err
	}
	var err error
	w.experiment.root.value, err = w.convertValue("/default", "", *f.Default)
	if err != nil {
		return nil, err
	}
	if w.hasSplit {
		if w.stickyAttribute != "" {
			w.experiment.stickiness = w.propertyName(w.stickyAttribute)
		}
		if w.salt != f.Key || w.options.Hash != "" {
			w.experiment.seed = w.salt
		}
	}
	return w.experiment, nil
}

// availableValues lists the values of a flag that is not boolean.
func (f *flagReverseConverter) availableValues() {
	for _, v := range f.flag.Variants {
		if v.Value != nil && f.experiment.kind != evaluator.TypeBoolean {
			f.experiment.availableValues = append(f.experiment.availableValues, f.convertScalar(v))
		}
	}
}

func (f *flagReverseConverter) convertScalar(v evaluator.Variant) scalar {
	text := variantText(f.flag, v)
	switch f.experiment.kind {
	case evaluator.TypeBoolean:
		return scalar{kind: boolScalar, text: text}
	case evaluator.TypeNumber:
		return scalar{kind: numberScalar, text: text, number: v.Value.AsNumber()}
	}
	return scalar{kind: textScalar, text: text}
}

// ruleID parses the IDs that builder assigns: platform prefix, condition number, alternative number, or "value" for a platform's catch-all.
var ruleID = regexp.MustCompile(`^(?:(.+)\.)?(?:c([1-9][0-9]*)(?:\.([1-9][0-9]*))?|(value))$`)

// convertRules groups the rules into platforms and conditions by their IDs, which reverses the expansion.
func (f *flagReverseConverter) convertRules() error {
	list := f.flag.Rules
	for len(list) > 0 {
		first := list[0]
		id := ruleID.FindStringSubmatch(first.ID)
		if id == nil {
			return newInexpressibleError("/rules/"+first.ID, "CloudBees has no rule ids; name the rules c1, c2 and so on")
		}
		n := 1
		// c1.2 and c1.3 are further alternatives of condition c1.
		for id[2] != "" && n < len(list) && strings.HasPrefix(list[n].ID, prefixOf(id)+"c"+id[2]+".") {
			n++
		}
		if err := f.convertRule(id, list[:n]); err != nil {
			return err
		}
		list = list[n:]
	}
	return nil
}

func prefixOf(id []string) string {
	if id[1] == "" {
		return ""
	}
	return id[1] + "."
}

// convertRule adds the rules of one condition, or a platform's catch-all, to its branch. id is the ruleID match for the first rule: id[1]
// is the platform prefix, and id[4] is set for a catch-all.
func (f *flagReverseConverter) convertRule(id []string, rules []evaluator.Rule) error {
	at := "/rules/" + rules[0].ID
	to, skip := &f.experiment.root, 0
	if id[1] != "" {
		p, err := f.findOrAddPlatform(id[1], rules[0])
		if err != nil {
			return err
		}
		to, skip = &p.branch, 1
	} else if id[4] != "" {
		return newInexpressibleError(at, "CloudBees has no rule ids; name the rules c1, c2 and so on")
	}
	value, err := f.convertValue(at+"/then", rules[0].ID, rules[0].Then)
	if err != nil {
		return err
	}
	if id[4] != "" {
		to.value = value
		return nil
	}
	c, err := f.convertCondition(rules, skip)
	if err != nil {
		return err
	}
	c.value = value
	to.conditions = append(to.conditions, c)
	return nil
}

// findOrAddPlatform finds or adds the platform whose rules have the prefix.
func (f *flagReverseConverter) findOrAddPlatform(prefix string, r evaluator.Rule) (*platform, error) {
	if len(r.If) == 0 || r.If[0].Operator != evaluator.OpIn ||
		f.propertyName(r.If[0].Attribute) != platformName || len(r.If[0].Values) != 1 {
		return nil, newInexpressibleError("/rules/"+r.ID+"/if", "a rule whose id has a platform prefix must test the platform first")
	}
	name := r.If[0].Values[0].AsString()
	if n := len(f.experiment.platforms); n > 0 && f.experiment.platforms[n-1].name == name {
		return &f.experiment.platforms[n-1], nil
	}
	f.experiment.platforms = append(f.experiment.platforms, platform{name: name, flag: f.flag.Annotations[annotationPlatform+prefix]})
	return &f.experiment.platforms[len(f.experiment.platforms)-1], nil
}

// convertValue converts a serve together with its schedule, if it has one.
func (f *flagReverseConverter) convertValue(at, rule string, s evaluator.Serve) (value, error) {
	if levels := f.schedules[f.flag.Key][rule]; levels != nil {
		return f.convertLevels(at, s, levels)
	}
	if s.Split != nil {
		return f.convertSplit(at, s.Split)
	}
	option, ok := f.variantValue(s.Variant)
	if !ok {
		return value{}, nil
	}
	return value{kind: oneValue, single: option}, nil
}

// variantValue returns a variant's value. It returns false for the default in code.
func (f *flagReverseConverter) variantValue(key string) (scalar, bool) {
	for _, v := range f.flag.Variants {
		if v.Key == key && v.Value != nil {
			return f.convertScalar(v), true
		}
	}
	return scalar{}, false
}

// setBucketing records the stickiness property and the salt. CloudBees has one of each per flag, so it rejects a different second pair.
func (f *flagReverseConverter) setBucketing(at, by, salt string) error {
	if by == "" {
		by = targetingKey
	}
	if f.hasSplit && (f.stickyAttribute != by || f.salt != salt) {
		return newInexpressibleError(at, "in CloudBees all splits of a flag have the same stickiness property and seed")
	}
	f.hasSplit, f.stickyAttribute, f.salt = true, by, salt
	return nil
}

// convertSplit converts a split. The default in code has no entry, because it receives the remainder.
func (f *flagReverseConverter) convertSplit(at string, s *evaluator.Split) (value, error) {
	if s.Missing != "" {
		return value{}, newInexpressibleError(at+"/split/missing", "CloudBees has no value for users without the stickiness property")
	}
	if err := f.setBucketing(at+"/split", s.By, s.Salt); err != nil {
		return value{}, err
	}
	v := value{kind: splitValue}
	for _, weight := range s.Weights {
		if weight.Variant == "" {
			return value{}, newInexpressibleError(at+"/split", "in CloudBees a split cannot fall through to the next rule")
		}
		option, ok := f.variantValue(weight.Variant)
		if !ok {
			v.remainder += weight.Weight
			continue
		}
		v.splitEntries = append(v.splitEntries, splitEntry{percentage: weight.Weight, option: option})
	}
	if f.experiment.kind == evaluator.TypeBoolean && len(v.splitEntries) == 2 {
		v.remainder, v.splitEntries = v.splitEntries[1].percentage, v.splitEntries[:1]
	}
	if len(v.splitEntries) == 0 {
		return value{}, newInexpressibleError(at+"/split", "the split serves no variant with a value")
	}
	return v, nil
}

// convertLevels converts a schedule. CloudBees has no separate base value, so the flag must serve the schedule's base variant.
func (f *flagReverseConverter) convertLevels(at string, s evaluator.Serve, from *model.Schedule) (value, error) {
	if s.Variant != from.Base {
		return value{}, newInexpressibleError(at, "in CloudBees the flag must serve %s before its schedule starts", from.Base)
	}
	if err := f.setBucketing(at, from.By, from.Salt); err != nil {
		return value{}, err
	}
	v := value{kind: levelValue}
	v.option, _ = f.variantValue(from.Variant)
	for _, l := range from.Levels {
		moment, ok := parseDate(scalar{kind: textScalar, text: l.At})
		if !ok {
			return value{}, newInexpressibleError(at, "%q is not a date", l.At)
		}
		v.levels = append(v.levels, scheduleLevel{from: moment, percentage: l.Weight})
	}
	return v, nil
}

// propertyName returns the CloudBees name of an attribute.
func (c *reverseConverter) propertyName(attribute string) string {
	if from, ok := c.attributes[attribute]; ok {
		return from
	}
	if attribute == targetingKey {
		return distinctID
	}
	if rest, ok := strings.CutPrefix(attribute, "/~1"); ok && !strings.Contains(rest, "/") {
		return "/" + strings.NewReplacer("~1", "/", "~0", "~").Replace(rest)
	}
	return attribute
}

// convertSegment converts a segment. It rejects member lists, because a target group has only tests.
func (c *reverseConverter) convertSegment(s *evaluator.Segment) (*targetGroup, error) {
	switch {
	case len(s.Include)+len(s.Exclude) > 0:
		return nil, newInexpressibleError("/include", "CloudBees has no member lists; use a rule instead")
	case s.By != "":
		return nil, newInexpressibleError("/by", "CloudBees has no member lists; use a rule instead")
	case len(s.Rules) == 0:
		return nil, newInexpressibleError("/rules", "a target group needs a test")
	}
	g := &targetGroup{name: groupName(s), description: s.Description, matchAny: len(s.Rules) > 1}
	for i, r := range s.Rules {
		at := "/rules/" + strconv.Itoa(i)
		w := &clauseReader{reverseConverter: c, at: at, rule: "r" + strconv.Itoa(i+1), notes: s.Annotations}
		tests, err := w.convertTests(r.If)
		if err != nil {
			return nil, err
		}
		if g.matchAny && len(tests) != 1 {
			return nil, newInexpressibleError(at, "a CloudBees target group cannot mix 'and' with 'or'")
		}
		g.tests = append(g.tests, tests...)
	}
	return g, nil
}

// decodeUnknownAnnotation decodes an annotation of unknown references.
func decodeUnknownAnnotation(text string) (unknown, error) {
	var u unknown
	if text == "" {
		return u, nil
	}
	err := json.Unmarshal([]byte(text), &u)
	return u, err
}
