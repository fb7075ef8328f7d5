package evaluator

// Kind tells a feature flag from a remote configuration value.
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

// Flag is one flag as people write it: the manifest, the log record and the snapshot record all have this shape. Compile
// turns it into what Evaluate reads.
//
// This one serves "on" to the plan pro and to a tenth of everybody else:
//
//	{"key": "checkout", "type": "boolean", "enabled": true, "off": "off",
//	 "variants": [{"key": "on", "value": true}, {"key": "off", "value": false}],
//	 "rules": [{"id": "pro", "if": [{"attribute": "plan", "operator": "in", "values": ["pro"]}], "then": {"variant": "on"}}],
//	 "default": {"split": {"weights": [{"variant": "on", "weight": 10000}, {"variant": "off", "weight": 90000}]}}}
//
// Off is what everybody gets while the flag is disabled or killed, and whoever does not meet its prerequisites.
type Flag struct {
	Key           string            `json:"key"`
	Kind          Kind              `json:"kind,omitempty"`
	Type          Type              `json:"type"`
	Name          string            `json:"name,omitempty"`
	Description   string            `json:"description,omitempty"`
	Owner         string            `json:"owner,omitempty"`
	Tags          []string          `json:"tags,omitempty"`         // sorted, unique
	Annotations   map[string]string `json:"annotations,omitempty"`  // source facts kept by importers
	Metadata      map[string]Value  `json:"metadata,omitempty"`     // boolean, string, number; sent with every answer
	Temporary     bool              `json:"temporary,omitzero"`     // needs Expires
	Expires       string            `json:"expires,omitempty"`      // RFC 3339 date; never read by Evaluate
	Archived      bool              `json:"archived,omitzero"`      // kept but not served: evaluation answers FLAG_NOT_FOUND
	ClientVisible bool              `json:"clientVisible,omitzero"` // client tokens (browser, mobile) may evaluate it too
	Value         *Value            `json:"value,omitzero"`         // KindConfig only
	Enabled       bool              `json:"enabled,omitzero"`       // false, as for a new flag: everybody gets Off
	Variants      []Variant         `json:"variants,omitempty"`
	Off           string            `json:"off,omitempty"` // variant served when off; empty means no value
	Prerequisites []Prerequisite    `json:"prerequisites,omitempty"`
	Rules         []Rule            `json:"rules,omitempty"`  // the first match wins
	Default       *Serve            `json:"default,omitzero"` // served when no rule matches
}

// Variant is one named value of a flag. Without a Value the caller's own default is meant.
type Variant struct {
	Key   string `json:"key"`
	Value *Value `json:"value,omitzero"`
}

// Prerequisite demands that another flag is enabled and serves one of Variants. Where it does not, this flag serves Off.
type Prerequisite struct {
	Flag     string   `json:"flag"`
	Variants []string `json:"variants"`
}

// Rule serves Then to contexts for which every clause of If is true. An empty If always matches.
type Rule struct {
	ID          string   `json:"id"` // unique in the flag; results name the rule that decided by it
	Description string   `json:"description,omitempty"`
	If          []Clause `json:"if,omitempty"`
	Then        Serve    `json:"then"`
}

// Serve names a variant or a Split, exactly one of the two.
//
// Label is for the kill switch, rollouts, schedules and experiments. While one of them controls a place of the flag, what is
// served there has its label, so that a result tells who decided.
type Serve struct {
	Variant string `json:"variant,omitempty"`
	Split   *Split `json:"split,omitzero"`
	Label   string `json:"label,omitempty"` // copied to Result; the evaluator itself knows only LabelKill
}

// Split divides the bucketing keys between variants. Salt and key are hashed, and the variant whose range holds the hash is
// served.
//
// Weights say how much each variant is to have, Ranges who has it. Because the ranges are stored, a change of weights moves
// only as many people as it must; see Reallocate.
type Split struct {
	By      string   `json:"by,omitempty"`      // attribute holding the bucketing key; empty means targetingKey
	Salt    string   `json:"salt,omitempty"`    // stored at the first commit, then never derived again
	Hash    string   `json:"hash,omitempty"`    // empty means murmur3-32
	Missing string   `json:"missing,omitempty"` // variant for contexts without a bucketing key
	Weights []Weight `json:"weights"`
	Ranges  []Range  `json:"ranges,omitempty"` // who owns which hashes, filled in by Settle; the newest piece is the last, because it is given back first
}

// Weight is a variant's share in thousandths of a percent; the weights of a split sum to 100000. In a rule, one share may have no
// variant: whoever is in it goes on to the next rule.
type Weight struct {
	Variant string `json:"variant,omitempty"`
	Weight  int    `json:"weight"`
}

// Range is the half-open piece [From, To) of the 2^32 hash space that a variant owns.
type Range struct {
	Variant string `json:"variant,omitempty"`
	From    uint64 `json:"from"`
	To      uint64 `json:"to"`
	Down    bool   `json:"down,omitzero"` // filled from its upper end downwards, so it is given back from its lower end
}

// Clause compares one attribute of the context with Values. One of them that matches is enough, and so is one element of an
// attribute that is a list.
type Clause struct {
	Attribute  string  `json:"attribute,omitempty"` // a name or a JSON pointer; of OpPrerequisite: the key of the other flag
	Operator   string  `json:"operator"`
	Values     []Value `json:"values,omitempty"`
	Negate     bool    `json:"negate,omitzero"`     // turns the result of a comparison around; IfMissing stays as it is
	IfMissing  bool    `json:"ifMissing,omitzero"`  // the result when the attribute is missing or unusable
	Coerce     bool    `json:"coerce,omitzero"`     // accept other spellings of the operator's type
	IgnoreCase bool    `json:"ignoreCase,omitzero"` // string operators only
	Salt       string  `json:"salt,omitempty"`      // OpShare only: decides who is drawn. With the same salt it is the same people

	Hash    string   `json:"hash,omitempty"`    // OpShare only: as Split.Hash
	As      string   `json:"as,omitempty"`      // another way to read the attribute, such as AsSize
	Scalar  bool     `json:"scalar,omitzero"`   // a list is unusable; its elements are not tried
	Clauses []Clause `json:"clauses,omitempty"` // of OpAny, OpAll and OpSome
}

// Segment is a named audience: two lists of keys, then rules of which one must match.
// Who is in a list is decided by it, whatever the rules say.
type Segment struct {
	Key         string            `json:"key"`
	Name        string            `json:"name,omitempty"`
	Description string            `json:"description,omitempty"`
	Annotations map[string]string `json:"annotations,omitempty"` // source facts kept by importers
	By          string            `json:"by,omitempty"`          // attribute looked up in the lists; empty means targetingKey
	Include     []string          `json:"include,omitempty"`
	Exclude     []string          `json:"exclude,omitempty"`
	Rules       []SegmentRule     `json:"rules,omitempty"`
}

// SegmentRule matches when every clause of If is true.
type SegmentRule struct {
	If []Clause `json:"if"`
}
