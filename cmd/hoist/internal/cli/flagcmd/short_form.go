// This file writes a flag in the short form of flag files, which internal/format/shortform reads.

package flagcmd

import (
	"cmp"
	"maps"
	"slices"
	"strconv"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/fsm/replay/flagrule"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	"github.com/hoistflags/hoist/internal/manifest"
)

// encodeShortForm returns a flag file with one flag. It omits the ranges of splits, which follow from the weights; see restoreLayout.
func encodeShortForm(flag *evaluator.Flag) ([]byte, error) {
	long, err := manifest.Export(fsm.Content{Flags: []*evaluator.Flag{flag}})
	if err != nil {
		return nil, err
	}
	var document yaml.Node
	if err := yaml.Load(long, &document); err != nil {
		return nil, err
	}
	root := &document
	if root.Kind == yaml.DocumentNode {
		root = root.Content[0]
	}
	node := yamlField(root, "flags").Content[0]
	if hasImplicitVariants(flag) {
		deleteYAMLField(node, "variants")
		deleteYAMLField(node, "off")
	} else if variants := yamlField(node, "variants"); variants != nil {
		listToMapping(variants, "key", "value")
	}
	shortenServe(yamlField(node, "default"))
	if rules := yamlField(node, "rules"); rules != nil {
		for _, rule := range rules.Content {
			shortenServe(yamlField(rule, "then"))
		}
	}
	return yaml.Dump(root, yaml.WithV4Defaults(), yaml.WithIndent(2), yaml.WithLineWidth(-1))
}

// hasImplicitVariants reports whether the flag has the variants and the off variant that the short form gives to a boolean flag.
func hasImplicitVariants(flag *evaluator.Flag) bool {
	is := func(v evaluator.Variant, key string, value bool) bool {
		return v.Key == key && v.Value != nil && v.Value.Equal(evaluator.Bool(value))
	}
	return flag.Off == "off" && len(flag.Variants) == 2 && is(flag.Variants[0], "on", true) && is(flag.Variants[1], "off", false)
}

// shortenServe rewrites the value of default or then, which may be nil.
func shortenServe(serve *yaml.Node) {
	if variant := yamlField(serve, "variant"); variant != nil && len(serve.Content) == 2 {
		*serve = *variant
		return
	}
	split := yamlField(serve, "split")
	if split == nil {
		return
	}
	deleteYAMLField(split, "ranges")
	weights := yamlField(split, "weights")
	if !listToMapping(weights, "variant", "weight") {
		return
	}
	for i := 1; i < len(weights.Content); i += 2 {
		thousandths, _ := strconv.ParseFloat(weights.Content[i].Value, 64) // the export wrote an integer
		weights.Content[i] = &yaml.Node{Kind: yaml.ScalarNode, Value: sentence.PercentCell(thousandths / 1000)}
	}
	weights.Style = yaml.FlowStyle
	if len(split.Content) == 2 && yamlField(weights, "weights") == nil {
		*split = *weights
	}
}

// listToMapping turns a list of pairs into a mapping. It reports false, and changes nothing, if an item lacks one of the two fields.
func listToMapping(list *yaml.Node, keyField, valueField string) bool {
	mapping := yaml.Node{Kind: yaml.MappingNode}
	for _, item := range list.Content {
		key, value := yamlField(item, keyField), yamlField(item, valueField)
		if key == nil || value == nil {
			return false
		}
		mapping.Content = append(mapping.Content, key, value)
	}
	*list = mapping
	return true
}

// yamlField returns the value of a field, or nil if the mapping is nil or lacks the field.
func yamlField(mapping *yaml.Node, name string) *yaml.Node {
	for i := 0; mapping != nil && i+1 < len(mapping.Content); i += 2 {
		if mapping.Content[i].Value == name {
			return mapping.Content[i+1]
		}
	}
	return nil
}

func deleteYAMLField(mapping *yaml.Node, name string) {
	if i := slices.Index(mapping.Content, yamlField(mapping, name)); i > 0 {
		mapping.Content = slices.Delete(mapping.Content, i-1, i+1)
	}
}

// restoreLayout gives an edited flag what the short form does not hold: the order of variants and weights, and the ranges of splits. An
// edit therefore changes only what the user changed, and reassigns as few users as possible.
func restoreLayout(edited, stored *evaluator.Flag) *evaluator.Flag {
	restoreOrder(edited.Variants, stored.Variants, func(v evaluator.Variant) string { return v.Key })
	reweighted := map[string]evaluator.Serve{}
	restoreWeights := func(part string, edited, stored *evaluator.Serve) {
		if edited != nil && stored != nil && edited.Split != nil && stored.Split != nil {
			restoreOrder(edited.Split.Weights, stored.Split.Weights, func(w evaluator.Weight) string { return w.Variant })
		}
		if edited != nil && stored != nil && !maps.Equal(flagrule.WeightsOf(*edited), flagrule.WeightsOf(*stored)) {
			reweighted[part] = *edited
		}
	}
	restoreWeights(model.TargetDefault, edited.Default, stored.Default)
	for i, rule := range edited.Rules {
		if j := ruleIndex(stored, rule.ID); j >= 0 {
			restoreWeights(model.TargetRule+rule.ID, &edited.Rules[i].Then, &stored.Rules[j].Then)
		}
	}
	edited = edited.WithRanges(stored)
	for part, serve := range reweighted { // only the server knows whether they continue the split of a schedule
		edited = model.WithServe(edited, part, serve)
	}
	return edited
}

// restoreOrder orders items as in stored, with new ones last, if they are sorted by key, as those of a mapping are.
func restoreOrder[T any](items, stored []T, key func(T) string) {
	if !slices.IsSortedFunc(items, func(a, b T) int { return cmp.Compare(key(a), key(b)) }) {
		return
	}
	rank := func(item T) int {
		if i := slices.IndexFunc(stored, func(old T) bool { return key(old) == key(item) }); i >= 0 {
			return i
		}
		return len(stored)
	}
	slices.SortStableFunc(items, func(a, b T) int { return cmp.Compare(rank(a), rank(b)) })
}
