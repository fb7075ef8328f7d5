// Package launchdarkly translates what LaunchDarkly serves to its SDKs (/sdk/latest-all), the files of its SDKs, and its flag API.
package launchdarkly

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

// System is LaunchDarkly.
var System = &importer.System{Name: "launchdarkly", Header: "Authorization", Translate: translate, Context: flattenContext,
	Reads:  "the response of /sdk/latest-all",
	Limits: []string{"Send the user's key as targetingKey, and each other kind of context as an object under the name of its kind."}}

// totalWeight is the sum of the weights of a rollout.
const totalWeight = 100_000

type flag struct {
	On, Deleted, ClientSide bool
	ClientSideAvailability  struct{ UsingEnvironmentID, UsingMobileKey bool }
	Salt                    string
	Variations              []importer.Value
	OffVariation            *int // index into Variations; nil: the default in the caller's code
	Prerequisites           []struct {
		Key       string
		Variation int
	}
	Targets, ContextTargets []target
	Rules                   []rule
	Fallthrough             rule

	out      *importer.Flag
	variants []string // keys of the Variations
}

type target struct {
	ContextKind string
	Values      []string
	Variation   int
}

type rule struct {
	ID        string
	Disabled  bool // only in the flag API
	Clauses   []clause
	Variation *int // nil: Rollout decides
	Rollout   struct {
		Kind, ContextKind, BucketBy string
		Seed                        *int64 // replaces flag key and salt in the hash
		Variations                  []struct{ Variation, Weight int }
		ExperimentAllocation        *struct{} // only in the flag API
	}
}

// listedFlag is a flag in the flag API's format.
type listedFlag struct {
	Key, Name, Description string
	Tags                   []string
	Archived               bool
	ClientSideAvailability struct{ UsingEnvironmentID, UsingMobileKey bool }
	Variations             []struct{ Value importer.Value }
	Environments           map[string]importer.Raw
}

// document is the SDK payload (Flags, Segments), a file data source (also FlagValues), or a response of the flag API (Items, TotalCount).
type document struct {
	Flags      map[string]importer.Raw
	Segments   map[string]*segment
	FlagValues map[string]importer.Value // flags with one value for all users
	Items      []listedFlag
	TotalCount int

	flags map[string]*flag
}

// isComplete reports whether the document contains all flags and segments, so that a missing one does not exist.
func (d *document) isComplete() bool { return len(d.Items) == 0 }

// translate creates the variants of all flags before any rules, because a prerequisite names a variation of another flag by its index.
func translate(b *importer.Builder, data []byte) error {
	var message struct{ Data importer.Raw } // the event "put" of the stream wraps the SDK payload
	if importer.Decode(data, &message) == nil && message.Data.Kind() == '{' {
		data = message.Data
	}
	d := &document{flags: map[string]*flag{}}
	if err := importer.Decode(data, d); err != nil {
		return err
	}
	if one := (listedFlag{}); importer.Decode(data, &one) == nil && one.Environments != nil {
		d.Items = append(d.Items, one)
	}
	if err := d.readList(b); err != nil {
		return err
	}
	for key, value := range d.FlagValues {
		d.flags[key] = &flag{out: b.Flag(key), On: true, Variations: []importer.Value{value}, Fallthrough: rule{Variation: new(0)}}
	}
	for key, raw := range d.Flags {
		if f := new(flag); importer.Decode(raw, f) != nil {
			d.flags[key] = &flag{out: b.Flag(key)}
			d.flags[key].out.Decode(raw, f) // records the error on the item
		} else if !f.Deleted {
			f.out, d.flags[key] = b.Flag(key), f
		}
	}
	for _, f := range d.flags {
		if len(f.Variations) == 0 && f.out.Status != importer.LeftOut {
			f.out.Exclude("it has no variations; import the response of /sdk/latest-all")
		}
		for _, value := range f.Variations {
			f.variants = append(f.variants, f.out.Variant(value))
		}
	}
	for key, f := range d.flags {
		if f.out.Status != importer.LeftOut {
			d.translateFlag(b, key, f)
		}
	}
	for key, s := range d.Segments {
		if s != nil && !s.Deleted {
			d.translateSegment(b.Segment(key), key, s)
		}
	}
	return nil
}

// readList reads one environment from the flag API. It rejects a partial page, which would otherwise be mistaken for the whole project.
func (d *document) readList(b *importer.Builder) error {
	if d.isComplete() {
		return nil
	}
	if d.TotalCount > len(d.Items) {
		return fmt.Errorf("it is one page, with %d of %d flags; import /sdk/latest-all", len(d.Items), d.TotalCount)
	}
	names := map[string]bool{}
	for _, item := range d.Items {
		for name := range item.Environments {
			names[name] = true
		}
	}
	environment, err := b.Environment(names)
	if err != nil {
		return err
	}
	for _, item := range d.Items {
		f := &flag{out: b.Flag(item.Key), ClientSideAvailability: item.ClientSideAvailability}
		if raw := item.Environments[environment]; raw == nil || f.out.Decode(raw, f) && f.Rules == nil {
			f.out.Exclude("the list has no rules for %s; request it with summary=0", environment)
		}
		for _, v := range item.Variations {
			f.Variations = append(f.Variations, v.Value)
		}
		def := &f.out.Def
		def.Name, def.Description, def.Tags, def.Archived = item.Name, item.Description, item.Tags, item.Archived
		d.flags[item.Key] = f
	}
	return nil
}

func (d *document) translateFlag(b *importer.Builder, key string, f *flag) {
	def := &f.out.Def
	def.Enabled = f.On
	def.ClientVisible = f.ClientSide || f.ClientSideAvailability.UsingEnvironmentID
	if !def.ClientVisible && f.ClientSideAvailability.UsingMobileKey {
		b.Limit(
			"Flags for mobile apps but not for browsers stay hidden from client tokens: hoist has one switch for both. Set clientVisible.")
	}
	if f.OffVariation != nil {
		def.Off = f.variantKey(*f.OffVariation)
	}
	d.translatePrerequisites(f)
	for _, t := range f.orderedTargets() {
		variant := f.variantKey(t.Variation)
		f.out.Rule("targets-"+variant, t.condition(), evaluator.Serve{Variant: variant})
	}
	for i, r := range f.Rules {
		f.out.Rules(r.Disabled, func() {
			f.out.Rule(cmp.Or(r.ID, fmt.Sprint("rule-", i+1)), d.translateClauses(f.out.Item, r.Clauses), f.translateServe(key, r))
		})
	}
	f.out.Default(f.translateServe(key, f.Fallthrough))
}

// translatePrerequisites translates a flag's prerequisites. In LaunchDarkly, a prerequisite on a nonexistent flag or variation always
// fails. hoist rejects such a reference, so it becomes a first rule that serves the off variant.
func (d *document) translatePrerequisites(f *flag) {
	for _, p := range f.Prerequisites {
		other := d.flags[p.Key]
		switch {
		case other == nil && !d.isComplete(), other != nil && other.variants == nil:
			f.out.Exclude("its prerequisite %q is not in this import; import that too", p.Key)
		case other == nil || p.Variation < 0 || p.Variation >= len(other.variants):
			off := evaluator.Serve{Variant: f.out.Def.Off}
			if off.Variant == "" {
				off = f.out.Serve(importer.Value{})
			}
			f.out.Rule("prerequisite-missing", importer.Bool(true), off)
		default:
			variant := other.variants[p.Variation]
			if slices.Contains(other.variants[slices.Index(other.variants, variant)+1:], variant) {
				f.out.Differs("variations of %q with the same value are one variant, and each of them meets the prerequisite", p.Key)
			}
			f.out.Def.Prerequisites = append(f.out.Def.Prerequisites,
				evaluator.Prerequisite{Flag: other.out.Key, Variants: []string{variant}})
		}
	}
}

// variantKey returns the key of a variation. For an invalid index LaunchDarkly returns an error, so the caller gets its own default.
func (f *flag) variantKey(index int) string {
	if index >= 0 && index < len(f.variants) {
		return f.variants[index]
	}
	f.out.Differs("it serves a variation that it does not have; in hoist callers get their own default, without an error")
	return f.out.Variant(importer.Value{})
}

// orderedTargets returns the targets in the order of ContextTargets, where an entry for users is only a placeholder for an entry in
// Targets.
func (f *flag) orderedTargets() []target {
	if len(f.ContextTargets) == 0 {
		return f.Targets
	}
	all := slices.Clone(f.ContextTargets)
	for i, t := range all {
		at := slices.IndexFunc(f.Targets, func(users target) bool { return users.Variation == t.Variation })
		if isUser(t.ContextKind) && len(t.Values) == 0 && at >= 0 {
			all[i] = f.Targets[at]
		}
	}
	return all
}

func (t target) condition() importer.Condition {
	return importer.In(keyOf(t.ContextKind), importer.Strings(t.Values...)...)
}

// translateServe translates a fixed variation or a rollout. Experiments ignore bucketBy and always hash the key.
func (f *flag) translateServe(key string, r rule) evaluator.Serve {
	rollout := r.Rollout
	if r.Variation != nil {
		return evaluator.Serve{Variant: f.variantKey(*r.Variation)}
	}
	if len(rollout.Variations) == 0 {
		return evaluator.Serve{Variant: f.variantKey(-1)}
	}
	if rollout.ExperimentAllocation != nil {
		f.out.Exclude("the flag API may not show the buckets of an experiment or managed rollout as SDKs get them; import /sdk/latest-all")
	}
	salt := key + "." + f.Salt
	if rollout.Seed != nil {
		salt = strconv.FormatInt(*rollout.Seed, 10)
	}
	if rollout.Kind == "experiment" {
		rollout.BucketBy = ""
	}
	var pieces []importer.Piece
	sum := 0
	for _, v := range rollout.Variations {
		sum += v.Weight
		pieces = append(pieces, importer.Piece{Variant: f.variantKey(v.Variation), End: importer.Fraction(sum, totalWeight)})
	}
	// The last variation gets the remainder, and contexts without a key are in bucket 0.
	pieces[len(pieces)-1].End = importer.Space
	first := pieces[slices.IndexFunc(pieces, func(p importer.Piece) bool { return p.End > 0 })]
	return newBucketing(rollout.ContextKind, rollout.BucketBy, salt).Split(first.Variant, pieces...)
}

func newBucketing(kind, by, salt string) importer.Bucketing {
	return importer.Bucketing{
		By:   attributeName(kind, cmp.Or(by, "key")),
		Hash: evaluator.HashLaunchDarkly,
		Salt: salt + "." + evaluator.KeyPlaceholder,
	}
}
