// Package flagsmith translates the environment document of Flagsmith (/api/v1/environment-document/).
//
// A feature becomes a boolean flag. A feature with values gets a second flag, which serves them even while the feature is off.
package flagsmith

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sort"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/internal/importer"
)

// System is Flagsmith.
var System = &importer.System{Name: "flagsmith", Header: "X-Environment-Key", Translate: translate, Context: flattenContext,
	Reads: "the environment document, from /api/v1/environment-document/", Paged: "identity_overrides", Suffix: ValueSuffix,
	Limits: []string{"Send the identifier as targetingKey and all traits as attributes: hoist stores none.",
		`A string trait counts as a number if it is valid as a JSON number: unlike in Flagsmith, "1e2" does and "05" does not.`}}

// ValueSuffix ends the key of the flag that serves a feature's value.
const ValueSuffix = ".value"

type document struct {
	APIKey, Name                      string
	UseIdentityCompositeKeyForHashing *bool
	FeatureStates                     []featureState
	Project                           struct{ Segments []segment }
	IdentityOverrides                 []struct {
		Identifier       string
		IdentityFeatures []featureState
	}
}

// featureState is a feature's state for the environment, a segment or an identity.
type featureState struct {
	Feature          struct{ Name string }
	Enabled          bool
	Value            importer.Value `json:"feature_state_value"`
	DjangoID         int64          // salt of the multivariate split; if 0, the UUID is used
	FeatureStateUUID string
	FeatureSegment   struct{ Priority *int }
	Options          []multivariateOption `json:"multivariate_feature_state_values"`
}

type multivariateOption struct {
	ID                   int64
	UUID                 string `json:"mv_fs_value_uuid"`
	PercentageAllocation float64
	Option               struct{ Value importer.Value } `json:"multivariate_feature_option"`
}

// override is a state together with the segment or identities that it applies to.
type override struct {
	featureState
	segment     string
	identifiers []string
}

// priority orders overrides, the lowest first: identities, then segments by priority, then segments without one.
func (o override) priority() int {
	switch {
	case o.segment == "":
		return math.MinInt
	case o.FeatureSegment.Priority == nil:
		return math.MaxInt
	}
	return *o.FeatureSegment.Priority
}

func translate(b *importer.Builder, data []byte) error {
	var d document
	if err := importer.Decode(data, &d); err != nil {
		return err
	}
	overrides := map[string][]override{}
	for _, identity := range d.IdentityOverrides {
		for _, s := range identity.IdentityFeatures {
			list := overrides[s.Feature.Name]
			at := slices.IndexFunc(list, func(o override) bool { return o.Enabled == s.Enabled && o.Value.Equal(s.Value) })
			if at < 0 {
				at, list = len(list), append(list, override{featureState: featureState{Enabled: s.Enabled, Value: s.Value}})
			}
			list[at].identifiers = append(list[at].identifiers, identity.Identifier)
			overrides[s.Feature.Name] = list
		}
	}
	for _, s := range d.Project.Segments {
		key := d.translateSegment(b, s)
		for _, one := range s.FeatureStates {
			overrides[one.Feature.Name] = append(overrides[one.Feature.Name], override{featureState: one, segment: key})
		}
	}
	for _, s := range d.FeatureStates {
		d.translateFeature(b, s, overrides[s.Feature.Name])
	}
	return nil
}

// translateFeature never disables a flag: in Flagsmith an override can enable a feature that is off for the environment, so "enabled" is a
// value that rules serve.
func (d *document) translateFeature(b *importer.Builder, usual featureState, overrides []override) {
	slices.SortStableFunc(overrides, func(x, y override) int { return cmp.Compare(x.priority(), y.priority()) })
	fill := func(out *importer.Flag, off importer.Value, serve func(featureState) evaluator.Serve) {
		out.Def.Off = out.Variant(off)
		for _, o := range overrides {
			if o.segment != "" {
				out.Rule(o.segment, importer.InSegment(o.segment), serve(o.featureState))
			} else {
				out.Rule("identities", importer.In(importer.TargetingKey, importer.Strings(o.identifiers...)...), serve(o.featureState))
			}
		}
		out.Default(serve(usual))
	}
	enabled := b.Flag(usual.Feature.Name)
	fill(enabled, evaluator.Bool(false), func(s featureState) evaluator.Serve { return enabled.Serve(evaluator.Bool(s.Enabled)) })
	if usual.hasValue() || slices.ContainsFunc(overrides, override.hasValue) {
		values := b.Companion(usual.Feature.Name)
		fill(values, usual.Value, func(s featureState) evaluator.Serve { return d.translateValue(values, s) })
	}
}

func (s featureState) hasValue() bool {
	return s.Value.Kind() != evaluator.KindNull || len(s.Options) > 0
}

// translateValue allocates the options' percentages in ID order, and the remainder to the state's own value.
func (d *document) translateValue(out *importer.Flag, s featureState) evaluator.Serve {
	control := out.Serve(s.Value)
	if len(s.Options) == 0 {
		return control
	}
	slices.SortStableFunc(s.Options, func(x, y multivariateOption) int {
		return cmp.Or(cmp.Compare(cmp.Or(x.ID, math.MaxInt64), cmp.Or(y.ID, math.MaxInt64)), cmp.Compare(x.UUID, y.UUID))
	})
	var pieces []importer.Piece
	sum := 0.0
	for _, o := range s.Options {
		sum += o.PercentageAllocation
		pieces = append(pieces, importer.Piece{
			Variant: out.Variant(o.Option.Value),
			End:     bucketBoundary(func(percent float64) bool { return percent >= sum }),
		})
	}
	id := s.FeatureStateUUID
	if s.DjangoID != 0 {
		id = fmt.Sprint(s.DjangoID)
	}
	return d.byIdentity(out.Item, id).Split(control.Variant,
		append(pieces, importer.Piece{Variant: control.Variant, End: importer.Space})...)
}

// byIdentity hashes "ID,APIKEY_IDENTIFIER", as Flagsmith's local evaluation does. id is that of the segment or feature state.
func (d *document) byIdentity(it *importer.Item, id string) importer.Bucketing {
	if composite := d.UseIdentityCompositeKeyForHashing; composite != nil && !*composite {
		it.Differs(
			"buckets are those of local evaluation; in this environment Flagsmith's API buckets by database IDs, so its results differ")
	}
	return importer.Bucketing{
		By:   importer.TargetingKey,
		Hash: evaluator.HashFlagsmith,
		Salt: id + "," + d.APIKey + "_" + evaluator.KeyPlaceholder,
	}
}

// bucketBoundary returns the boundary before the first bucket for which beyond is true. It uses Flagsmith's floating-point formula, so that
// users at a boundary are rounded to the same side.
func bucketBoundary(beyond func(percent float64) bool) uint64 {
	const buckets = 9998
	return importer.Border(sort.Search(buckets, func(k int) bool { return beyond(float64(k) / buckets * 100) }), buckets)
}

// flattenContext converts an identifier and its traits, given as an object or as the API's list.
func flattenContext(theirs map[string]any) map[string]any {
	ours := importer.WithKey(theirs, "identifier")
	delete(ours, "traits")
	switch traits := theirs["traits"].(type) {
	case map[string]any:
		for name, trait := range traits {
			if described, ok := trait.(map[string]any); ok { // a transient trait
				trait = described["value"]
			}
			ours[name] = trait
		}
	case []any:
		for _, one := range traits {
			if trait, ok := one.(map[string]any); ok {
				ours[fmt.Sprint(trait["trait_key"])] = trait["trait_value"]
			}
		}
	}
	return ours
}
