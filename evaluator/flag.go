package evaluator

import "slices"

// Kind distinguishes a feature flag from a remote configuration value.
type Kind string

// The kinds of a flag. An empty Kind means KindFlag.
const (
	KindFlag   Kind = "flag"
	KindConfig Kind = "config"
)

// Type is the type of every value a flag can serve. It never changes once the flag exists.
type Type string

// The value types.
const (
	TypeBoolean Type = "boolean"
	TypeString  Type = "string"
	TypeNumber  Type = "number"
	TypeObject  Type = "object"
)

// Flag is the definition of a flag. Manifests, log entries and snapshots all use this shape. Compile converts it to the form that Evaluate
// reads.
//
// This flag serves "on" to users on the pro plan and to 10% of the other users:
//
//	{"key": "checkout", "type": "boolean", "enabled": true, "off": "off",
//	 "variants": [{"key": "on", "value": true}, {"key": "off", "value": false}],
//	 "rules": [{"id": "pro", "if": [{"attribute": "plan", "operator": "in", "values": ["pro"]}], "then": {"variant": "on"}}],
//	 "default": {"split": {"weights": [{"variant": "on", "weight": 10000}, {"variant": "off", "weight": 90000}]}}}
//
// The Off variant is served to all users while the flag is disabled or killed, and to users who do not meet its prerequisites.
type Flag struct {
	// Unique in the environment: 1 to 128 letters, digits, '.', '_' or '-'.
	Key         string            `json:"key"`
	Kind        Kind              `json:"kind,omitempty"`        // A flag (the default) has variants and rules; a config has one value.
	Type        Type              `json:"type"`                  // Type of all values. It cannot be changed later.
	Name        string            `json:"name,omitempty"`        // Display name.
	Description string            `json:"description,omitempty"` // What the flag does.
	Owner       string            `json:"owner,omitempty"`       // Responsible team.
	Tags        []string          `json:"tags,omitempty"`        // Labels to filter lists by. Stored sorted and without duplicates.
	Annotations map[string]string `json:"annotations,omitempty"` // Facts about the source, written by importers.
	Schema      *Value            `json:"schema,omitzero"`       // JSON Schema that every value must match. SDKs do not receive it.
	// End dates of individual targets, by key, in RFC 3339. A write keeps the dates that it omits, and "none" removes one.
	Until map[string]string `json:"until,omitempty"`
	// Booleans, strings and numbers that are returned with every evaluation.
	Metadata      map[string]Value `json:"metadata,omitempty"`
	Temporary     bool             `json:"temporary,omitzero"`     // The flag is meant to be removed. Requires expires.
	Expires       string           `json:"expires,omitempty"`      // Removal date, such as 2026-12-31. It does not affect evaluation.
	Archived      bool             `json:"archived,omitzero"`      // The flag is kept, but evaluations return FLAG_NOT_FOUND.
	ClientVisible bool             `json:"clientVisible,omitzero"` // Client tokens (browser, mobile) may evaluate the flag.
	Value         *Value           `json:"value,omitzero"`         // Value of a config.
	Enabled       bool             `json:"enabled,omitzero"`       // If false (the default), all users get the off variant.
	Variants      []Variant        `json:"variants,omitempty"`     // Named values that the flag can serve.
	// Variant served while disabled or killed. Empty: the caller's default.
	Off           string         `json:"off,omitempty"`
	Prerequisites []Prerequisite `json:"prerequisites,omitempty"` // If one is not met, the off variant is served.
	Rules         []Rule         `json:"rules,omitempty"`         // Targeting rules. The first match decides.
	Default       *Serve         `json:"default,omitzero"`        // Served when no rule matches.
}

// WithoutDisabledRules returns the flag with only the rules that evaluations use. The result shares its other fields with f, and is f
// itself if f is nil or has no disabled rule.
func (f *Flag) WithoutDisabledRules() *Flag {
	isDisabled := func(r Rule) bool { return r.Disabled }
	if f == nil || !slices.ContainsFunc(f.Rules, isDisabled) {
		return f
	}
	active := *f
	if active.Rules = slices.DeleteFunc(slices.Clone(f.Rules), isDisabled); len(active.Rules) == 0 {
		active.Rules = nil // as in a decoded flag
	}
	return &active
}

// Variant is a named value of a flag. A variant without a Value serves the caller's default.
type Variant struct {
	Key   string `json:"key"`            // Unique in the flag.
	Value *Value `json:"value,omitzero"` // Absent: the caller's default.
}

// Prerequisite requires another flag to be enabled and to serve one of Variants. Otherwise the dependent flag serves its off variant.
type Prerequisite struct {
	Flag     string   `json:"flag"`     // Key of a flag that must be enabled.
	Variants []string `json:"variants"` // That flag must serve one of these variants.
}

// Rule serves Then to contexts for which every clause of If is true. An empty If always matches.
type Rule struct {
	ID          string   `json:"id"`                    // Unique in the flag. Evaluation results report it.
	Description string   `json:"description,omitempty"` // What the rule is for.
	Disabled    bool     `json:"disabled,omitzero"`     // The rule is kept, but evaluations skip it.
	If          []Clause `json:"if,omitempty"`          // Clauses that must all match. Empty: the rule matches all users.
	Then        Serve    `json:"then"`                  // Served when the rule matches.
}

// Serve specifies either a variant or a Split.
//
// The kill switch, rollouts, schedules and experiments set Label on the serve that they control, so that an evaluation result identifies
// its source.
type Serve struct {
	Variant string `json:"variant,omitempty"` // Key of the variant to serve. Excludes split.
	Split   *Split `json:"split,omitzero"`    // Divides users between variants by percentage.
	Label   string `json:"label,omitempty"`   // Copied to evaluation results. Overrides use it to identify themselves.
}

// Split allocates users to variants. It hashes the salt and the bucketing key, and serves the variant whose range contains the hash.
//
// Weights give the size of each allocation, and Ranges its position in the hash space. Because the ranges are stored, changing the weights
// reassigns as few users as possible; see Reallocate.
type Split struct {
	By      string   `json:"by,omitempty"`      // Attribute to bucket by. Default: targetingKey.
	Salt    string   `json:"salt,omitempty"`    // Hash salt. Default: derived from the flag key and rule id, then kept.
	Hash    string   `json:"hash,omitempty"`    // Hash profile. Default: murmur3-32.
	Missing string   `json:"missing,omitempty"` // Variant for contexts without the bucketing attribute.
	Weights []Weight `json:"weights"`           // Allocation of each variant. The sum is 100%.
	Ranges  []Range  `json:"ranges,omitempty"`  // Hash ranges in allocation order. Omit them: hoist maintains them.
}

// Weight is a variant's allocation in thousandths of a percent; the weights of a split sum to 100000. In a rule, one weight may omit the
// variant. Its users continue with the next rule.
type Weight struct {
	Variant string `json:"variant,omitempty"` // In a rule, users of a weight without a variant continue with the next rule.
	Weight  int    `json:"weight"`            // Thousandths of a percent: 50000 is 50%.
}

// Range is a half-open interval [From, To) of the 2^32 hash space that is allocated to a variant.
type Range struct {
	Variant string `json:"variant,omitempty"`
	From    uint64 `json:"from"`
	To      uint64 `json:"to"`
	Down    bool   `json:"down,omitzero"` // The range grew from its upper end, so it shrinks from its lower end.
}

// Clause compares one attribute of the context with Values. It matches if any value matches. For a list attribute, it matches if any
// element does.
type Clause struct {
	Attribute  string  `json:"attribute,omitempty"` // Attribute name or JSON pointer. For prerequisite: the key of the other flag.
	Operator   string  `json:"operator"`            // How the attribute is compared with the values.
	Values     []Value `json:"values,omitempty"`    // The clause matches if any one value does.
	Negate     bool    `json:"negate,omitzero"`     // Inverts the comparison. It does not affect ifMissing.
	IfMissing  bool    `json:"ifMissing,omitzero"`  // Result when the attribute is missing or unusable.
	Coerce     bool    `json:"coerce,omitzero"`     // Converts the attribute to the operator's type, such as "5" to 5.
	IgnoreCase bool    `json:"ignoreCase,omitzero"` // Case-insensitive comparison, for string operators.
	Salt       string  `json:"salt,omitempty"`      // For share: the same salt selects the same users.

	Hash    string   `json:"hash,omitempty"`    // For share: hash profile. Default: murmur3-32.
	As      string   `json:"as,omitempty"`      // Another way to read the attribute, such as the size of a list.
	Scalar  bool     `json:"scalar,omitzero"`   // Treats a list as missing instead of trying its elements.
	Clauses []Clause `json:"clauses,omitempty"` // Nested clauses of any, all and some.
}

// Segment is a named set of users, defined by include and exclude lists and by rules. The lists take precedence over the rules.
type Segment struct {
	Key         string            `json:"key"`                   // Unique in the environment.
	Name        string            `json:"name,omitempty"`        // Display name.
	Description string            `json:"description,omitempty"` // What the segment is for.
	Owner       string            `json:"owner,omitempty"`       // Responsible team.
	Annotations map[string]string `json:"annotations,omitempty"` // Facts about the source, written by importers.
	By          string            `json:"by,omitempty"`          // Attribute that is looked up in the lists. Default: targetingKey.
	Include     []string          `json:"include,omitempty"`     // Keys that are members, regardless of the rules.
	Exclude     []string          `json:"exclude,omitempty"`     // Keys that are not members, regardless of the rules.
	Rules       []SegmentRule     `json:"rules,omitempty"`       // Other users are members if any one rule matches.
	// End dates of listed keys, by key, in RFC 3339. A write keeps the dates that it omits, and "none" removes one.
	Until map[string]string `json:"until,omitempty"`
}

// SegmentRule matches when every clause of If is true.
type SegmentRule struct {
	If []Clause `json:"if"` // Clauses that must all match.
}
