package flagd

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/transport/bridge"
)

// Protocol translates flags into flagd's flag definition format.
var Protocol = bridge.Protocol{
	Name: "flagd", Flag: translate,
	Capacity: 4<<20 - 256<<10, // gRPC clients accept messages of up to 4 MiB
	Document: func(flags map[string]json.RawMessage, leftOut map[string]string) any {
		return map[string]any{"flags": flags, "hoistLeftOut": leftOut}
	},
}

// definition is a flagd flag definition. Providers reject the whole document if one flag has no variants.
type definition struct {
	State          string                     `json:"state"`
	Variants       map[string]json.RawMessage `json:"variants"`
	DefaultVariant any                        `json:"defaultVariant"` // served when targeting returns null; nil selects the code default
	Targeting      logic                      `json:"targeting,omitempty"`
	Metadata       map[string]evaluator.Value `json:"metadata,omitempty"`
}

// noValue is not a valid variant key. When targeting returns it, providers report an error and use the code default.
const noValue = "(no value)"

type translator struct {
	bridge.Translation
	key    string // key of the flag being translated
	inList bool   // attributes are read from the element of a list
}

// translate converts a flag into one JSONLogic "if". A killed or disabled flag is sent as ENABLED with its off variant, because DISABLED
// would make providers use the code default.
func translate(s *evaluator.Snapshot, flag *evaluator.Compiled) (any, error) {
	f, err := evaluator.FlagOf(flag.Record())
	if err != nil {
		return nil, err
	}
	d := definition{State: "ENABLED", Variants: map[string]json.RawMessage{}, Metadata: f.Metadata}
	outcomes, constant := flag.Outcomes(), bridge.Constant(s, flag)
	if constant != nil {
		outcomes = []*evaluator.Result{constant}
	}
	for _, r := range outcomes {
		if key := cmp.Or(r.Variant, bridge.ConfigVariant); r.HasValue {
			d.Variants[key], d.DefaultVariant = flag.AppendValue(nil, r), key
		}
	}
	if len(d.Variants) == 0 {
		d.State, d.Variants[noValue], d.DefaultVariant = "DISABLED", json.RawMessage("false"), noValue
	}
	if constant != nil || d.State == "DISABLED" {
		return d, nil
	}
	var none logic = noValue
	if rest := cmp.Or(f.Default.Variant, missingOf(f.Default.Split)); rest != "" && d.Variants[rest] == nil {
		d.DefaultVariant, none = nil, nil
	} else if rest != "" {
		d.DefaultVariant = rest
	}
	t := &translator{Translation: bridge.Translation{Snapshot: s}, key: f.Key}
	branches := t.branches(f, func(variant string) logic {
		if d.Variants[variant] == nil {
			return none
		}
		return variant
	})
	if last := len(branches) - 1; branches[last] == d.DefaultVariant {
		branches[last] = nil // so that the reason is DEFAULT
	}
	d.Targeting = op("if", branches...)
	return d, t.Err
}

func missingOf(s *evaluator.Split) string {
	if s == nil {
		return ""
	}
	return s.Missing
}

// branches returns the operands of an "if" that is equivalent to the flag. result maps a variant key, or "" for no variant, to its operand.
func (t *translator) branches(f *evaluator.Flag, result func(variant string) logic) (all []logic) {
	defer func(outer string) { t.Where = outer }(t.Where)
	at := func(part string) {
		t.Where = part
		if f.Key != t.key {
			t.Where += fmt.Sprintf(" of its prerequisite %q", f.Key)
		}
	}
	add := func(when logic, serve evaluator.Serve) {
		if serve.Split == nil {
			all = append(all, when, result(serve.Variant))
			return
		}
		split, pieces := serve.Split, bridge.Pieces(serve.Split)
		keyed := t.hasKey(split.By)
		if split.Missing != "" {
			all = append(all, and(when, not(keyed)), result(split.Missing))
		}
		if slices.ContainsFunc(pieces, func(p evaluator.Range) bool { return p.Variant == "" }) {
			keyed = and(keyed, t.inAssignedRange(split, pieces))
		}
		all = append(all, and(when, keyed), t.fractional(split, pieces, result))
	}
	at("prerequisites")
	for _, p := range f.Prerequisites {
		add(not(t.serves(p.Flag, func(v evaluator.Variant) bool { return slices.Contains(p.Variants, v.Key) })),
			evaluator.Serve{Variant: f.Off})
	}
	for _, r := range f.Rules {
		at(fmt.Sprintf("rule %q", r.ID))
		add(and(t.clauses(r.If)...), r.Then)
	}
	if at("the default"); f.Default.Split != nil {
		add(true, *f.Default)
	}
	return append(all, result(f.Default.Variant))
}

// serves returns a condition that is true if another flag serves an accepted variant. flagd has no references between flags, so that flag's
// rules are inlined.
func (t *translator) serves(key string, accept func(evaluator.Variant) bool) logic {
	flag := bridge.Active(t.Snapshot, key)
	if flag == nil || !t.Charge(1) {
		return false
	}
	f, err := evaluator.FlagOf(flag.Record())
	if err != nil {
		t.Reject("%v", err)
		return false
	}
	keys := []string{}
	for _, v := range f.Variants {
		if accept(v) {
			keys = append(keys, v.Key)
		}
	}
	if r := bridge.Constant(t.Snapshot, flag); r != nil {
		return slices.Contains(keys, r.Variant)
	}
	return op("in", op("if", t.branches(f, variantOrNone)...), keys)
}

func variantOrNone(variant string) logic { return cmp.Or(variant, noValue) }

// hasKey returns a condition that is true if the attribute can be used as a bucketing key.
func (t *translator) hasKey(by string) logic {
	if by == "" || by == bridge.TargetingKey {
		return op("!!", variable(bridge.TargetingKey))
	}
	x := t.attribute(by)
	return and(isScalar(x), op("!==", x, ""))
}

// inAssignedRange returns a condition that is true if the key hashes into a range that has a variant.
func (t *translator) inAssignedRange(split *evaluator.Split, pieces []evaluator.Range) logic {
	return op("!==", t.fractional(split, pieces, variantOrNone), noValue)
}

// fractional returns an expression for the result of the range that contains the key's hash.
func (t *translator) fractional(split *evaluator.Split, pieces []evaluator.Range, result func(string) logic) logic {
	prefix, suffix := bridge.Salt(split.Salt)
	by, pair := cmp.Or(split.By, bridge.TargetingKey), split.Hash == evaluator.HashFlagdV3 && prefix == split.Salt
	var args []logic
	switch {
	case len(pieces) == 1:
		return result(pieces[0].Variant)
	case !strings.HasPrefix(split.Hash, "flagd-"):
		t.Reject("flagd cannot compute the hash %s", cmp.Or(split.Hash, evaluator.HashMurmur3))
		return nil
	case by == bridge.TargetingKey && prefix == t.key && suffix == "" && (pair || split.Hash != evaluator.HashFlagdV3):
		// This is the default hash input of fractional, so it needs no argument.
	case pair || t.inList:
		t.Reject("flagd cannot hash %s with the salt %q here", by, split.Salt)
	default:
		args = append(args, op("cat", prefix, t.attribute(by), suffix))
	}
	total := totalWeight(pieces)
	if total == 0 {
		t.Reject("flagd needs integer weights, and none reproduce the ranges of this split")
	}
	for _, p := range pieces {
		if weight := p.To*total/bridge.HashSpace - p.From*total/bridge.HashSpace; weight > 0 {
			args = append(args, []logic{result(p.Variant), weight})
		}
	}
	return op("fractional", args...)
}

// totalWeight returns a bucket count whose boundaries include all range boundaries, or 0 if there is none up to one million.
func totalWeight(pieces []evaluator.Range) uint64 {
	fits := func(total uint64) bool {
		return !slices.ContainsFunc(pieces, func(p evaluator.Range) bool { return p.To*total%bridge.HashSpace >= total })
	}
	if fits(100) { // the oldest providers accept only percentages
		return 100
	}
	for total := uint64(1); total <= 1_000_000; total++ {
		if fits(total) {
			return total
		}
	}
	return 0
}
