// Package growthbook translates what GrowthBook serves to its SDKs (/api/features/KEY).
package growthbook

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

// System is GrowthBook. Its dialects are the major versions of its JavaScript SDK. Attributes are not renamed, because id may be a number.
var System = &importer.System{Name: "growthbook", Dialects: []string{"v1", "v2"}, Header: "Authorization", Translate: translate,
	Reads: "the payload of an SDK connection, from /api/features/CLIENT_KEY",
	Limits: []string{"--dialect v1 (the default) converts types as GrowthBook's JavaScript SDK 1 does; v2 is strict, as SDK 2.",
		"Sticky bucket assignments are not imported: every user is assigned by the current hash.",
		"Comparisons do not coerce lists, objects or hexadecimal strings as JavaScript does."}}

type document struct {
	Features                                map[string]importer.Raw
	SavedGroups                             map[string]importer.Value
	Experiments                             []importer.Raw
	EncryptedFeatures, EncryptedSavedGroups string
}

type feature struct {
	DefaultValue importer.Value
	Rules        []rule

	out *importer.Flag
}

// hashRange is a range [from, to) within 0 to 1.
type hashRange = [2]float64

type rule struct {
	ID, Key, Seed    string
	Condition        importer.Value
	ParentConditions []parent
	Force            importer.Raw // null is a valid value
	Variations       []importer.Value
	Meta             []struct{ Passthrough bool } // by variation; passthrough continues with the next rule

	HashAttribute, FallbackAttribute string
	HashVersion                      int
	Coverage                         *float64 // fraction of users, 0 to 1; nil means all
	Range                            *hashRange
	Ranges                           []hashRange
	Weights                          []float64
	Namespace                        []importer.Value // [name, from, to]; ignored when there are Filters
	Filters                          []struct {
		Attribute, Seed string
		HashVersion     int
		Ranges          []hashRange
	}
	ContextualBanditRef string
}

type parent struct {
	ID        string
	Condition importer.Value
	Gate      bool // if unmet, the whole feature has no value; otherwise only this rule is skipped
}

// translator translates one feature.
type translator struct {
	*importer.Flag
	name           string
	strict         bool // dialect v2: no type coercion
	features       map[string]*feature
	groups         map[string]importer.Value
	groupStack     []string // stack of saved groups being expanded
	expandedGroups int      // number of saved groups expanded so far
}

func translate(b *importer.Builder, data []byte) error {
	var d document
	into := any(&d)
	if onlyFeatures(data) {
		into = &d.Features
	}
	if err := importer.Decode(data, into); err != nil {
		return err
	}
	if len(d.Experiments) > 0 {
		b.Limit("Visual and redirect experiments are not imported, because they are not features.")
	}
	if d.EncryptedFeatures+d.EncryptedSavedGroups != "" {
		return errors.New("it is encrypted; import from an SDK connection with a plain payload")
	}
	features := map[string]*feature{}
	for name, raw := range d.Features {
		f := &feature{out: b.Flag(name)}
		if features[name] = f; f.out.Decode(raw, f) {
			f.declareVariants()
		}
	}
	for _, name := range importer.Sorted(features) {
		t := translator{Flag: features[name].out, name: name, strict: b.Dialect == "v2", features: features, groups: d.SavedGroups}
		for i, r := range features[name].Rules {
			t.translateRule(cmp.Or(r.ID, fmt.Sprint("rule-", i+1)), r)
		}
	}
	return nil
}

// onlyFeatures reports whether data is a bare feature map, as applications pass to an SDK, without the surrounding payload.
func onlyFeatures(data []byte) bool {
	var features map[string]struct{ DefaultValue, Rules importer.Raw }
	if importer.Decode(data, &features) != nil {
		return false
	}
	for _, f := range features {
		if f.DefaultValue == nil && f.Rules.Kind() != '[' {
			return false
		}
	}
	return true
}

// declareVariants creates the variants. It runs for all features before any rule is translated, because parent needs the values of the
// other feature.
func (f *feature) declareVariants() {
	f.out.Default(f.out.Serve(f.DefaultValue))
	f.out.Def.Off = f.out.Def.Default.Variant
	if f.DefaultValue.Kind() == evaluator.KindBool {
		f.out.Def.Off = f.out.Variant(evaluator.Bool(false)) // a kill must serve false
	}
	for _, r := range f.Rules {
		if r.Force != nil {
			r.forcedServe(f.out)
		}
		for _, v := range r.Variations {
			f.out.Variant(v)
		}
	}
}

func (r rule) forcedServe(out *importer.Flag) evaluator.Serve {
	var value importer.Value
	out.Decode(r.Force, &value)
	return out.Serve(value)
}

func (t *translator) translateRule(id string, r rule) {
	when := importer.Bool(true)
	for _, p := range r.ParentConditions {
		if p.Gate {
			t.Rule("needs-"+p.ID, importer.And(when, importer.Not(t.translateParent(p))), t.Serve(importer.Value{}))
		} else {
			when = importer.And(when, t.translateParent(p))
		}
	}
	for _, f := range r.Filters {
		when = importer.And(when, t.newBucketing(f.Attribute, f.Seed, cmp.Or(f.HashVersion, 2)).withinRanges(f.Ranges...))
	}
	when = importer.And(when, t.translateCondition("", r.Condition))
	if r.FallbackAttribute != "" {
		t.Differs("the fallback attribute %s belongs to sticky bucketing and is not used", r.FallbackAttribute)
	}
	switch {
	case r.ContextualBanditRef != "":
		t.Exclude("hoist has no contextual bandits; end the bandit in GrowthBook, then import again")
	case r.Force != nil:
		t.Rule(id, importer.And(when, t.translateRollout(r)), r.forcedServe(t.Flag))
	case len(r.Variations) > 1:
		if n := r.Namespace; r.Filters == nil && len(n) == 3 {
			when = importer.And(when,
				t.newBucketing(r.HashAttribute, "__"+n[0].AsString(), 1).withinRanges(hashRange{n[1].AsNumber(), n[2].AsNumber()}))
		}
		d := t.newBucketing(r.HashAttribute, cmp.Or(r.Seed, r.Key, t.name), r.HashVersion)
		t.Rule(id, importer.And(when, d.hashable), t.translateExperiment(d, r))
	}
}

// translateParent translates a prerequisite. GrowthBook tests the parent's value and hoist its variant, so the condition is evaluated for
// each variant at import time.
func (t *translator) translateParent(p parent) importer.Condition {
	about := *t
	if !t.strict {
		about.groups = nil // SDK 1 does not resolve saved groups here
	}
	c := t.Accepts(about.translateCondition("", p.Condition))
	withoutValue := importer.Holds(c)
	other := t.features[p.ID]
	if other == nil {
		return importer.Bool(withoutValue)
	}
	serves := importer.Condition{Attribute: other.out.Key, Operator: evaluator.OpPrerequisite, IfMissing: withoutValue}
	for _, v := range other.out.Def.Variants {
		if v.Value != nil && importer.Holds(c, evaluator.Attribute{Name: "value", Value: *v.Value}) {
			serves.Values = append(serves.Values, evaluator.String(v.Key))
		}
	}
	return serves
}

func (t *translator) translateRollout(r rule) importer.Condition {
	d := t.newBucketing(r.HashAttribute, cmp.Or(r.Seed, t.name), r.HashVersion)
	switch {
	case r.Range != nil:
		return d.withinRanges(*r.Range)
	case r.Coverage == nil:
		return importer.Bool(true)
	case t.strict || *r.Coverage == 0:
		return d.withinRanges(hashRange{0, *r.Coverage})
	}
	return d.Share(0, d.bucketBoundary(func(n float64) bool { return n > *r.Coverage })) // SDK 1 includes the boundary bucket
}

// translateExperiment splits the hash space at both ends of every range. Users in a gap or in a passthrough variation fall through to the
// next rule.
func (t *translator) translateExperiment(d bucketing, r rule) evaluator.Serve {
	ranges := r.ranges()
	var ends []uint64
	for _, s := range ranges {
		ends = append(ends, d.firstBucketFrom(s[0]), d.firstBucketFrom(s[1]))
	}
	slices.Sort(ends)
	pieces := make([]importer.Piece, len(ends))
	for n, end := range ends {
		// If ranges overlap, the first wins.
		i := slices.IndexFunc(ranges, func(s hashRange) bool { return d.firstBucketFrom(s[0]) < end && end <= d.firstBucketFrom(s[1]) })
		pieces[n].End = end
		if i >= 0 && i < len(r.Variations) && (i >= len(r.Meta) || !r.Meta[i].Passthrough) {
			pieces[n].Variant = t.Variant(r.Variations[i])
		}
	}
	return d.Split("", pieces...)
}

// ranges starts each variation where it would start at full coverage. Invalid weights are replaced by equal weights.
func (r rule) ranges() (ranges []hashRange) {
	if r.Ranges != nil {
		return r.Ranges
	}
	coverage, sum := 1.0, 0.0
	if r.Coverage != nil {
		coverage = min(max(*r.Coverage, 0), 1)
	}
	for _, w := range r.Weights {
		sum += w
	}
	if n := len(r.Variations); len(r.Weights) != n || sum < 0.99 || sum > 1.01 {
		r.Weights = slices.Repeat([]float64{1 / float64(n)}, n)
	}
	from := 0.0
	for _, w := range r.Weights {
		ranges = append(ranges, hashRange{from, from + float64(coverage*w)}) // the conversion prevents a fused multiply-add
		from += w
	}
	return ranges
}

// bucketing is a bucketing configuration and its number of buckets. An unknown hash version has no buckets and never matches.
type bucketing struct {
	importer.Bucketing
	buckets  int
	hashable importer.Condition // SDK 2 does not hash booleans
}

func (t *translator) newBucketing(attribute, seed string, version int) bucketing {
	by := importer.Attribute(cmp.Or(attribute, "id"))
	hashable := importer.Or(importer.Bool(!t.strict || by == "id"), importer.HasType(by, "string", "number"))
	switch version {
	case 0, 1:
		if strings.Contains(seed, evaluator.KeyPlaceholder) {
			t.Exclude("a seed cannot hold %s; choose another", evaluator.KeyPlaceholder)
		}
		return bucketing{
			importer.Bucketing{By: by, Hash: evaluator.HashGrowthBookV1, Salt: evaluator.KeyPlaceholder + seed},
			1000,
			hashable,
		}
	case 2:
		return bucketing{
			importer.Bucketing{By: by, Hash: evaluator.HashGrowthBookV2, Salt: seed + evaluator.KeyPlaceholder},
			10_000,
			hashable,
		}
	}
	t.Differs("hash version %d is unknown and never matches", version)
	return bucketing{hashable: hashable}
}

// bucketBoundary returns the boundary before the first bucket for which beyond is true. It uses GrowthBook's floating-point arithmetic, in
// which 0.1 + 0.2 exceeds 0.3.
func (b bucketing) bucketBoundary(beyond func(n float64) bool) uint64 {
	return importer.Border(sort.Search(b.buckets, func(k int) bool { return beyond(float64(k) / float64(b.buckets)) }), max(b.buckets, 1))
}

func (b bucketing) firstBucketFrom(x float64) uint64 {
	return b.bucketBoundary(func(n float64) bool { return n >= x })
}

func (b bucketing) withinRanges(spans ...hashRange) importer.Condition {
	var shares []importer.Condition
	for _, s := range spans {
		shares = append(shares, b.Share(b.firstBucketFrom(s[0]), b.firstBucketFrom(s[1])))
	}
	return importer.And(b.hashable, importer.Or(shares...))
}
