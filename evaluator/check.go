package evaluator

import (
	"maps"
	"regexp/syntax"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/hoistflags/hoist/evaluator/pattern"
)

// Limits of a single definition. The state machine validates everything that involves other flags: dangling references, cycles, depth and
// counts.
//
// The limits on regular expressions are the tightest, because matching costs instructions × input length on every evaluation.
const (
	maxKey           = 128
	maxVariants      = 64
	maxVariantBytes  = 64 << 10
	maxSchemaBytes   = 32 << 10
	maxClauseValues  = 10_000
	maxValueBytes    = 1 << 10
	maxPrerequisites = 16
	maxMembers       = 1_000_000 // keys in both lists of a segment together
	maxPatternsCost  = 1024      // instructions of all patterns of one definition
)

// Limits that are exported because generators of definitions, such as importers, can restructure their output to meet them.
const (
	MaxRules        = 64  // per flag or segment
	MaxClauses      = 32  // per rule
	MaxPatterns     = 4   // regular expressions in one flag or segment that every schema version accepts
	MaxPatternBytes = 256 // per regular expression
	MaxMemberBytes  = 512 // per key in the lists of a segment

	MaxSegmentKeys      = maxMembers // in both lists of a segment together
	MaxExtendedPatterns = 32         // regular expressions in one flag or segment of the newest schema version
)

// patternLimits are the limits on regular expressions that depend on the schema version.
type patternLimits struct {
	count int // patterns in one definition
	cost  int // instructions of one compiled pattern
}

func patternLimitsOf(schemaVersion int) patternLimits {
	if schemaVersion < schemaVersionPatterns {
		return patternLimits{count: MaxPatterns, cost: 256}
	}
	return patternLimits{count: MaxExtendedPatterns, cost: maxPatternsCost}
}

// Check validates the flag in isolation and returns all problems, not only the first. A flag without problems compiles.
func (f *Flag) Check() Problems {
	c := checker{owner: "flag", problems: f.CheckCompilable(NewestSchemaVersion)}
	c.checkTargetDates(f)
	return c.problems
}

// CheckCompilable validates an effective flag, whose overrides may have replaced the rules that list its dated keys. It applies the limits
// on patterns of a schema version.
func (f *Flag) CheckCompilable(schemaVersion int) Problems {
	c := checker{owner: "flag", limits: patternLimitsOf(schemaVersion)}
	root := fieldPath{}
	c.checkKey(root.at("key"), f.Key)
	c.checkCommonFields(&root, f)
	if f.Kind == KindConfig {
		c.checkConfig(&root, f)
		return c.problems
	}
	if f.Kind != "" && f.Kind != KindFlag {
		c.add(root.at("kind"), "kind", "invalid kind %q: expected flag or config", f.Kind)
	}
	if f.Value != nil {
		c.add(root.at("value"), "value", "only a config has a value field; a flag serves variants")
	}
	c.checkVariants(&root, f)
	if f.Off != "" {
		c.checkVariantKey(root.at("off"), f.Off)
	}
	c.checkPrerequisites(&root, f)
	c.checkRules(&root, f)
	if f.Default == nil {
		c.add(root.at("default"), "default.missing", "a flag needs a default, which is served when no rule matches")
	} else {
		c.checkServe(root.at("default"), f.Default)
	}
	return c.problems
}

// checker collects the problems of one flag or segment.
type checker struct {
	problems Problems
	limits   patternLimits
	owner    string    // "flag" or "segment", the first part of every code
	variants []Variant // the flag's variants, for validating references to them
	patterns int       // patterns seen so far
	parsed   int       // the same, including invalid ones
	cost     int       // total instructions of those patterns
	inRule   bool      // the current serve belongs to a rule
	inList   bool      // the current clause is nested in the operator some
	depth    int       // nesting depth of the current clause
	nested   int       // nested clauses seen so far
}

func (c *checker) add(field fieldPath, code, format string, args ...any) {
	c.problems.add(field, c.owner+"."+code, format, args...)
}

// ValidKey reports whether key can name a flag, segment, variant or rule: ^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$.
func ValidKey(key string) bool {
	if key == "" || len(key) > maxKey {
		return false
	}
	for i := 0; i < len(key); i++ {
		c := key[i]
		switch {
		case c >= 'a' && c <= 'z', c >= 'A' && c <= 'Z', c >= '0' && c <= '9':
		case i > 0 && (c == '.' || c == '_' || c == '-'):
		default:
			return false
		}
	}
	return true
}

func (c *checker) checkKey(at fieldPath, key string) {
	if !ValidKey(key) {
		c.add(at, "key", "invalid key %.140q: expected 1 to 128 letters, digits, '.', '_' or '-', starting with a letter or digit", key)
	}
}

// checkLine validates single-line text, which may not contain control or bidirectional formatting characters.
func (c *checker) checkLine(at fieldPath, text string) { c.checkText(at, text, "") }

// checkText validates free text. allowed lists the permitted control characters.
func (c *checker) checkText(at fieldPath, text, allowed string) {
	if !utf8.ValidString(text) {
		c.add(at, "text", "the text is not valid UTF-8")
		return
	}
	for _, r := range text {
		if (unicode.IsControl(r) && !strings.ContainsRune(allowed, r)) || unicode.Is(unicode.Bidi_Control, r) {
			c.add(at, "text", "the text contains the control character %U; remove it", r)
			return
		}
	}
}

func (c *checker) checkAnnotations(at fieldPath, annotations map[string]string) {
	if len(annotations) == 0 {
		return
	}
	for _, name := range slices.Sorted(maps.Keys(annotations)) {
		c.checkLine(at.at(name), name)
		c.checkText(at.at(name), annotations[name], "\n\r\t")
	}
}

// checkCommonFields validates the fields that flags and configs share, except the key.
func (c *checker) checkCommonFields(root *fieldPath, f *Flag) {
	c.checkLine(root.at("name"), f.Name)
	c.checkText(root.at("description"), f.Description, "\n\r\t")
	c.checkLine(root.at("owner"), f.Owner)
	tags := root.at("tags")
	for i, tag := range f.Tags {
		c.checkLine(tags.nth(i), tag)
	}
	c.checkAnnotations(root.at("annotations"), f.Annotations)
	if f.Schema != nil {
		c.checkSchema(root.at("schema"), *f.Schema)
	}
	metadata := root.at("metadata")
	for _, m := range sortedMetadata(f.Metadata) {
		c.checkMetadata(metadata.at(m.Name), m)
	}
	if f.Temporary && f.Expires == "" {
		c.add(root.at("expires"), "expires.missing", "a temporary flag needs an expiry date")
	}
	if f.Expires != "" {
		if _, err := time.Parse(time.DateOnly, f.Expires); err != nil {
			c.add(root.at("expires"), "expires", "invalid date %q: expected YYYY-MM-DD, such as 2026-12-31", f.Expires)
		}
	}
	switch f.Type {
	case TypeBoolean, TypeString, TypeNumber, TypeObject:
	default:
		c.add(root.at("type"), "type", "invalid type %q: expected boolean, string, number or object", f.Type)
	}
}

// checkSchema checks only that the schema can be stored. Its keywords are interpreted outside the state machine, by a library whose
// results may differ between releases.
func (c *checker) checkSchema(at fieldPath, schema Value) {
	switch {
	case schema.kind != KindObject:
		c.add(at, "schema.type", `invalid schema: expected a JSON Schema object, such as {"type": "number", "minimum": 1}`)
	case !schema.exact():
		c.checkExact(at, schema)
	case schema.depth() >= maxDepth:
		c.add(at, "schema.depth", "a schema nests at most %d levels; move inner schemas to $defs", maxDepth-1)
	case len(schema.AppendJSON(nil)) > maxSchemaBytes:
		c.add(at, "schema.size", "a schema is at most %d bytes of JSON", maxSchemaBytes)
	}
}

// checkExact reports the first number inside v that float64 does not hold exactly, at its own path.
func (c *checker) checkExact(at fieldPath, v Value) {
	before := len(c.problems)
	c.add(at, "value.number", "the number cannot be represented exactly in JSON; integers are limited to ±9007199254740991")
	for len(c.problems) > before && v.ref != nil {
		var step string
		if i := slices.IndexFunc(v.Fields(), func(m Attribute) bool { return !m.Value.exact() }); i >= 0 {
			step, v = escapeStep.Replace(v.Fields()[i].Name), v.Fields()[i].Value
		} else {
			i = slices.IndexFunc(v.Elems(), func(e Value) bool { return !e.exact() })
			step, v = strconv.Itoa(i), v.Elems()[i]
		}
		c.problems[before].Field += "/" + step
	}
}

func (c *checker) checkMetadata(at fieldPath, m Attribute) {
	c.checkLine(at, m.Name)
	if strings.HasPrefix(m.Name, "hoist.") {
		c.add(at, "metadata.reserved", "the prefix hoist. is reserved; choose another name")
	}
	switch {
	case m.Value.kind != KindBool && m.Value.kind != KindString && m.Value.kind != KindNumber && m.Value.kind != KindUnusable:
		c.add(at, "metadata.type", "invalid metadata value: expected a boolean, string or number")
	case !m.Value.exact():
		c.add(at, "value.number", "the number cannot be represented exactly in JSON; integers are limited to ±9007199254740991")
	}
}

// checkConfig validates the value of a config and rejects the fields that only flags have.
func (c *checker) checkConfig(root *fieldPath, f *Flag) {
	if f.Value == nil {
		c.add(root.at("value"), "value.missing", "a config needs a value")
	} else {
		c.checkValue(root.at("value"), f.Type, *f.Value)
	}
	for _, given := range []struct {
		name string
		is   bool
	}{
		{"enabled", f.Enabled}, {"variants", len(f.Variants) > 0}, {"off", f.Off != ""},
		{"prerequisites", len(f.Prerequisites) > 0}, {"rules", len(f.Rules) > 0}, {"default", f.Default != nil},
	} {
		if given.is {
			c.add(root.at(given.name), "config", "a config has only a value; use kind flag for variants and rules")
		}
	}
}

// checkValue validates the value of a variant or config.
func (c *checker) checkValue(at fieldPath, want Type, v Value) {
	switch kind, known := want.kind(); {
	case v.kind == KindUnusable, !v.exact():
		c.checkExact(at, v)
	case known && v.kind == KindList:
		c.add(at, "value.type", `a list is not a value of type %s; use the type object and wrap the list, as in {"items": [...]}`, want)
	case known && v.kind != kind:
		c.add(at, "value.type", "the value is not of the flag's type %s", want)
	case v.depth() > maxDepth:
		c.add(at, "value.depth", "objects nest at most %d levels", maxDepth)
	case (v.kind == KindString || v.kind == KindObject) && len(v.AppendJSON(nil)) > maxVariantBytes:
		c.add(at, "value.size", "a value is at most %d bytes of JSON", maxVariantBytes)
	}
}

// kind returns the ValueKind of the type's values, or false for an unknown type.
func (t Type) kind() (ValueKind, bool) {
	switch t {
	case TypeBoolean:
		return KindBool, true
	case TypeString:
		return KindString, true
	case TypeNumber:
		return KindNumber, true
	case TypeObject:
		return KindObject, true
	}
	return 0, false
}

// checkVariants validates the variants and stores them, so that later checks can resolve references to them.
func (c *checker) checkVariants(root *fieldPath, f *Flag) {
	at := root.at("variants")
	c.variants = f.Variants
	if len(f.Variants) == 0 {
		c.add(at, "variants.missing", "a flag needs variants")
	}
	if len(f.Variants) > maxVariants {
		c.add(at, "variants.many", "a flag has at most %d variants", maxVariants)
	}
	truths := [2]int{} // how many variants are false, and how many are true
	for i, v := range f.Variants[:min(len(f.Variants), maxVariants)] {
		one := at.nth(i)
		c.checkKey(one.at("key"), v.Key)
		if slices.ContainsFunc(f.Variants[:i], func(other Variant) bool { return other.Key == v.Key }) {
			c.add(one.at("key"), "variants.duplicate", "variant %q is listed twice", v.Key)
		}
		if v.Value == nil {
			continue
		}
		c.checkValue(one.at("value"), f.Type, *v.Value)
		if v.Value.kind == KindBool {
			truths[int(v.Value.num)]++
		}
	}
	if f.Type == TypeBoolean && len(f.Variants) > 0 && truths != [2]int{1, 1} {
		c.add(at, "variants.boolean", "a boolean flag has exactly one variant that is true and one that is false")
	}
}

func (c *checker) checkVariantKey(at fieldPath, key string) {
	if !slices.ContainsFunc(c.variants, func(v Variant) bool { return v.Key == key }) {
		c.add(at, "variant.unknown", "variant %.140q not found", key)
	}
}

func (c *checker) checkPrerequisites(root *fieldPath, f *Flag) {
	at := root.at("prerequisites")
	if len(f.Prerequisites) > maxPrerequisites {
		c.add(at, "prerequisites.many", "a flag has at most %d prerequisites", maxPrerequisites)
	}
	for i, p := range f.Prerequisites {
		one := at.nth(i)
		c.checkKey(one.at("flag"), p.Flag)
		if p.Flag == f.Key {
			c.add(one.at("flag"), "prerequisites.self", "a flag cannot be its own prerequisite")
		}
		if len(p.Variants) == 0 {
			c.add(one.at("variants"), "prerequisites.variants", "name the variants of %q that meet the prerequisite", p.Flag)
		}
		variants := one.at("variants")
		for j, v := range p.Variants {
			c.checkKey(variants.nth(j), v)
		}
	}
}

func (c *checker) checkRules(root *fieldPath, f *Flag) {
	at := root.at("rules")
	if len(f.Rules) > MaxRules {
		c.add(at, "rules.many", "a flag has at most %d rules", MaxRules)
	}
	for i := range f.Rules[:min(len(f.Rules), MaxRules)] {
		r, one := &f.Rules[i], at.nth(i)
		c.checkRuleID(one.at("id"), r, f.Rules[:i])
		c.checkText(one.at("description"), r.Description, "\n\r\t")
		c.checkClauses(one.at("if"), r.If)
		c.inRule = true
		c.checkServe(one.at("then"), &r.Then)
		c.inRule = false
	}
}

// checkRuleID validates the ID of a rule. A missing ID has the same codes as an invalid one, because problem codes are hashed.
func (c *checker) checkRuleID(at fieldPath, r *Rule, earlier []Rule) {
	if r.ID == "" {
		c.add(at, "key", "the rule needs an id, such as beta-users%.0s", r.ID) // the hashed wording quotes the ID
	} else {
		c.checkKey(at, r.ID)
	}
	switch other := slices.IndexFunc(earlier, func(other Rule) bool { return other.ID == r.ID }); {
	case other < 0:
	case r.ID == "":
		c.add(at, "rules.duplicate", "rule %[2]d has no id either; each rule needs its own", r.ID, other+1)
	default:
		c.add(at, "rules.duplicate", "rule id %q is used twice", r.ID)
	}
}

// checkPattern validates a regular expression and adds its cost to the definition's total.
func (c *checker) checkPattern(at fieldPath, text string, ignoreCase bool) {
	c.parsed++
	if c.parsed > 4*c.limits.count { // the definition has a problem already, and parsing one more can take milliseconds
		return
	}
	if len(text) > MaxPatternBytes {
		c.add(at, "pattern.long", "a pattern is at most %d bytes", MaxPatternBytes)
		return
	}
	parsed, err := pattern.Parse(patternText(text, ignoreCase))
	if err != nil {
		c.add(at, "pattern", "invalid RE2 pattern (%v); look-around and back-references are not supported", err)
		return
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil || len(program.Inst) > c.limits.cost {
		c.add(at, "pattern.cost",
			"the pattern is too complex: it compiles to more than %d instructions; use + or * instead of a large count such as {1,200}",
			c.limits.cost)
		return
	}
	// The limits on the sum are reported once, at the pattern that breaks them.
	before := c.patterns <= c.limits.count && c.cost <= maxPatternsCost
	c.patterns++
	c.cost += len(program.Inst)
	if before && (c.patterns > c.limits.count || c.cost > maxPatternsCost) {
		c.add(at, "patterns", "too many patterns: at most %d, with %d instructions in total", c.limits.count, maxPatternsCost)
	}
}

// Check validates the segment in isolation and returns all problems.
func (s *Segment) Check() Problems { return s.CheckCompilable(NewestSchemaVersion) }

// CheckCompilable is Check with the limits on patterns of a schema version.
func (s *Segment) CheckCompilable(schemaVersion int) Problems {
	c := checker{owner: "segment", limits: patternLimitsOf(schemaVersion)}
	root := fieldPath{}
	c.checkKey(root.at("key"), s.Key)
	c.checkLine(root.at("name"), s.Name)
	c.checkText(root.at("description"), s.Description, "\n\r\t")
	c.checkLine(root.at("owner"), s.Owner)
	c.checkAnnotations(root.at("annotations"), s.Annotations)
	if s.By != "" {
		c.checkAttribute(root.at("by"), s.By)
	}
	if len(s.Include)+len(s.Exclude) > maxMembers {
		c.add(root.at("include"), "members.many", "a segment lists at most %d keys", maxMembers)
	}
	c.checkMembers(root.at("include"), s.Include)
	c.checkMembers(root.at("exclude"), s.Exclude)
	c.checkEndDates(s.Until, s.Include, s.Exclude)
	exclude := root.at("exclude")
	included := &stringSet{}
	if len(s.Exclude) > 0 {
		included.fill(s.Include)
	}
	for i, key := range s.Exclude {
		if included.has(key) {
			c.add(exclude.nth(i), "members.both", "%.80q is in both lists; remove it from one", key)
		}
	}
	if len(s.Rules) > MaxRules {
		c.add(root.at("rules"), "rules.many", "a segment has at most %d rules", MaxRules)
	}
	rules := root.at("rules")
	for i, r := range s.Rules {
		one := rules.nth(i)
		c.checkClauses(one.at("if"), r.If)
	}
	return c.problems
}

func (c *checker) checkMembers(at fieldPath, keys []string) {
	for i, key := range keys {
		if key == "" || len(key) > MaxMemberBytes {
			c.add(at.nth(i), "members.key", "a key is 1 to %d bytes", MaxMemberBytes)
		}
	}
}
