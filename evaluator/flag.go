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
	// Identifies the flag, and is unique in the environment. It has 1 to 128 letters, digits, '.', '_' or '-'.
	Key  string `json:"key"`
	Kind Kind   `json:"kind,omitempty"` // A flag (the default) has variants and rules; a config has one value.
	// Type of every value that the flag serves. It cannot be changed after the flag is created.
	Type        Type     `json:"type"`
	Name        string   `json:"name,omitempty"`        // Display name.
	Description string   `json:"description,omitempty"` // What the flag does.
	Owner       string   `json:"owner,omitempty"`       // Responsible team.
	Tags        []string `json:"tags,omitempty"`        // Labels to filter lists by. Stored sorted and without duplicates.
	// Strings by name, in which `hoist import` records details of the original definition in the other flag system.
	Annotations map[string]string `json:"annotations,omitempty"`
	// JSON Schema that the value of each variant, or the value of a config, must match. SDKs do not receive the schema.
	Schema *Value `json:"schema,omitzero"`
	// Maps the key of an individually targeted user to the time (RFC 3339) at which the flag stops targeting that user. If a write omits a
	// user's entry, the stored time is kept. The value "none" removes the time.
	Until map[string]string `json:"until,omitempty"`
	// Booleans, strings and numbers that are returned with every evaluation.
	Metadata map[string]Value `json:"metadata,omitempty"`
	// If true, the flag is meant to be removed after use, and `expires` is required.
	Temporary bool `json:"temporary,omitzero"`
	// Date by which you intend to remove the flag, such as 2026-12-31. It does not affect evaluation.
	Expires string `json:"expires,omitempty"`
	// If true, the flag stays stored, but evaluating it returns the error FLAG_NOT_FOUND.
	Archived bool `json:"archived,omitzero"`
	// If true, client tokens, which browsers and mobile apps use, may evaluate the flag.
	ClientVisible bool `json:"clientVisible,omitzero"`
	// For `kind: config`, the value that all users get.
	Value *Value `json:"value,omitzero"`
	// If false (the default), all users get the variant that `off` names.
	Enabled  bool      `json:"enabled,omitzero"`
	Variants []Variant `json:"variants,omitempty"` // Named values that the flag can serve.
	// Key of the variant that is served while the flag is disabled or killed. If it is empty, applications use the fallback value in their
	// code.
	Off string `json:"off,omitempty"`
	// Other flags that must serve certain variants to a user. If any of them does not, that user gets this flag's `off` variant.
	Prerequisites []Prerequisite `json:"prerequisites,omitempty"`
	// Targeting rules, which are checked in order. The first rule that matches a user determines that user's variant.
	Rules   []Rule `json:"rules,omitempty"`
	Default *Serve `json:"default,omitzero"` // Served when no rule matches.
}

// WithoutDisabledRules returns the flag with only the rules that evaluations use. The result shares its other fields with f, and is f
// itself if f is nil or has no disabled rule.
func (f *Flag) WithoutDisabledRules() *Flag {
	isDisabled := func(r Rule) bool { return r.Disabled }
	if f == nil || !slices.ContainsFunc(f.Rules, isDisabled) {
		return f
	}
	active := *f
	active.Rules = slices.DeleteFunc(slices.Clone(f.Rules), isDisabled)
	if len(active.Rules) == 0 {
		active.Rules = nil // as in a decoded flag
	}
	return &active
}

// Variant is a named value of a flag. A variant without a Value serves the caller's default.
type Variant struct {
	// Name of the variant, which is unique in the flag.
	Key string `json:"key"`
	// Value that applications receive. If it is absent, applications use the fallback value in their code.
	Value *Value `json:"value,omitzero"`
}

// Prerequisite requires another flag to be enabled and to serve one of Variants. Otherwise the dependent flag serves its off variant.
type Prerequisite struct {
	// Key of the flag that this flag depends on. The prerequisite is met only while that flag is enabled.
	Flag string `json:"flag"`
	// The prerequisite is met if the flag named in `flag` serves one of these variants to the user.
	Variants []string `json:"variants"`
}

// Rule serves Then to contexts for which every clause of If is true. An empty If always matches.
type Rule struct {
	// Identifies the rule, and is unique in the flag. An evaluation result reports the ID of the rule that matched.
	ID          string `json:"id"`
	Description string `json:"description,omitempty"` // What the rule is for.
	// If true, the rule stays in the flag, but evaluations skip it.
	Disabled bool `json:"disabled,omitzero"`
	// Clauses that must all match for the rule to apply. With an empty list, the rule matches all users.
	If []Clause `json:"if,omitempty"`
	// The variant or split that is served when the rule matches.
	Then Serve `json:"then"`
}

// Serve specifies either a variant or a Split.
//
// The kill switch, rollouts, schedules and experiments set Label on the serve that they control, so that an evaluation result identifies
// its source.
type Serve struct {
	// Key of the variant to serve. Set either `variant` or `split`, not both.
	Variant string `json:"variant,omitempty"`
	Split   *Split `json:"split,omitzero"` // Divides users between variants by percentage.
	// A string that is copied to evaluation results. Kills, rollouts, schedules and experiments set it, so that a result shows which of
	// them selected the variant.
	Label string `json:"label,omitempty"`
}

// Split allocates users to variants. It hashes the salt and the bucketing key, and serves the variant whose range contains the hash.
//
// Weights give the size of each allocation, and Ranges its position in the hash space. Because the ranges are stored, changing the weights
// reassigns as few users as possible; see Reallocate.
type Split struct {
	// Context attribute whose value is hashed to assign a user to a variant. Default: that of the previous split, or else targetingKey.
	By string `json:"by,omitempty"`
	// String that is hashed together with the attribute `by`, so changing it reassigns users. By default, hoist derives it from the flag
	// key and the rule ID, and keeps it in later edits.
	Salt string `json:"salt,omitempty"`
	// Hashing scheme that assigns users to variants. The default is murmur3-32. The other schemes reproduce the assignments of other flag
	// systems.
	Hash string `json:"hash,omitempty"`
	// Variant that is served if the context lacks the attribute named in `by`.
	Missing string `json:"missing,omitempty"`
	// Percentage of users that each variant gets. The percentages must add up to 100%.
	Weights []Weight `json:"weights"`
	// The ranges of hash values that belong to each variant, in the order in which they were allocated. Omit this field: hoist maintains
	// it, so that a change of weights reassigns as few users as possible.
	Ranges []Range `json:"ranges,omitempty"`
}

// Weight is a variant's allocation in thousandths of a percent; the weights of a split sum to 100000. In a rule, one weight may omit the
// variant. Its users continue with the next rule.
type Weight struct {
	// Key of the variant. In the split of a rule, one weight may omit it. The users in that percentage then continue with the next rule.
	Variant string `json:"variant,omitempty"`
	// Percentage of users who get the variant, in thousandths of a percent: 50000 is 50%.
	Weight int `json:"weight"`
}

// Range is a half-open interval [From, To) of the 2^32 hash space that is allocated to a variant.
type Range struct {
	// Variant for the users whose hash is in this range.
	Variant string `json:"variant,omitempty"`
	// First hash value of the range.
	From uint64 `json:"from"`
	// First hash value after the range, at most 2^32.
	To uint64 `json:"to"`
	// If true, the range was allocated from `to` downwards. When the variant's weight is lowered, hoist therefore raises `from` instead of
	// lowering `to`.
	Down bool `json:"down,omitzero"`
}

// Clause compares one attribute of the context with Values. It matches if any value matches. For a list attribute, it matches if any
// element does.
type Clause struct {
	// Name of the context attribute to test, or a JSON pointer such as /account/plan. With the operator `prerequisite`, it is the key of
	// the flag to test.
	Attribute string `json:"attribute,omitempty"`
	Operator  string `json:"operator"` // How the attribute is compared with the values.
	// Values to compare the attribute with. The clause matches if the comparison succeeds for at least one of them.
	Values []Value `json:"values,omitempty"`
	// If true, the result of the comparison is inverted. The result for a missing attribute, which `ifMissing` sets, is not inverted.
	Negate bool `json:"negate,omitzero"`
	// Whether the clause matches if the attribute is missing, or has a value that the operator cannot read, such as "many" for `gt`.
	// Default: false.
	IfMissing  bool `json:"ifMissing,omitzero"`
	Coerce     bool `json:"coerce,omitzero"`     // Converts the attribute to the operator's type, such as "5" to 5.
	IgnoreCase bool `json:"ignoreCase,omitzero"` // Case-insensitive comparison, for string operators.
	// For the operator `share`, which selects a percentage of users: a string that is hashed with the attribute. Clauses with the same
	// salt, attribute and percentage select the same users.
	Salt string `json:"salt,omitempty"`

	// For the operator `share`: the hashing scheme that selects the percentage of users. Default: murmur3-32.
	Hash string `json:"hash,omitempty"`
	// Converts the attribute before the comparison. For example, `size` compares the number of elements of a list.
	As string `json:"as,omitempty"`
	// If true, an attribute that is a list is treated as missing. By default, the clause matches if any element of the list matches.
	Scalar bool `json:"scalar,omitzero"`
	// The nested clauses that the operators `any`, `all` and `some` combine.
	Clauses []Clause `json:"clauses,omitempty"`
}

// Segment is a named set of users, defined by include and exclude lists and by rules. The lists take precedence over the rules.
type Segment struct {
	// Identifies the segment, and is unique in the environment.
	Key         string `json:"key"`
	Name        string `json:"name,omitempty"`        // Display name.
	Description string `json:"description,omitempty"` // What the segment is for.
	Owner       string `json:"owner,omitempty"`       // Responsible team.
	// Strings by name, in which `hoist import` records details of the original definition in the other flag system.
	Annotations map[string]string `json:"annotations,omitempty"`
	// Context attribute whose value is looked up in `include` and `exclude`. Default: targetingKey.
	By string `json:"by,omitempty"`
	// Keys of users who are members of the segment even if no rule matches.
	Include []string `json:"include,omitempty"`
	// Keys of users who are not members of the segment even if a rule matches.
	Exclude []string `json:"exclude,omitempty"`
	// A user who is in neither `include` nor `exclude` is a member if at least one of these rules matches.
	Rules []SegmentRule `json:"rules,omitempty"`
	// Maps a user key that the segment lists to the time (RFC 3339) at which the key is removed from the list. If a write omits a key's
	// entry, the stored time is kept. The value "none" removes the time.
	Until map[string]string `json:"until,omitempty"`
}

// SegmentRule matches when every clause of If is true.
type SegmentRule struct {
	If []Clause `json:"if"` // Clauses that must all match.
}
