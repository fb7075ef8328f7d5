// Package rewrite edits flag files so that they define the content of an environment. It changes only the fields that differ, and keeps
// comments, short forms and the text of all other items.
//
// An item is edited by a three-way merge of YAML nodes: the difference between two exports, that of the file's item and that of the
// environment's, is applied to the item as it is written. The edited files are then parsed again and compared with the environment, so a
// construct that the merge cannot handle causes an error, and never a wrong file.
package rewrite

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/definitions/merge"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
)

// Update is the result of [Files].
type Update struct {
	Changed []manifest.Source // the files that must change, with their new data
	Loaded  *flagfiles.Loaded // all files afterwards, whose findings the caller must check; nil if no file changes
}

// Files returns the update after which sources define exactly target. Items that no source defines go into the file called defaultName,
// which need not exist. contents has what each source defines, without errors.
func Files(sources []manifest.Source, contents []fsm.Content, target fsm.Content, defaultName string) (Update, error) {
	wanted := map[string]item{}
	for _, it := range itemsOf(target) {
		wanted[it.name] = it
	}
	defined, added := make([][]item, len(sources)), maps.Clone(wanted)
	for i, content := range contents {
		defined[i] = itemsOf(content)
		for _, it := range defined[i] {
			delete(added, it.name)
		}
	}
	if len(added) > 0 && !slices.ContainsFunc(sources, func(s manifest.Source) bool { return s.Name == defaultName }) {
		sources, defined = append(slices.Clone(sources), manifest.Source{Name: defaultName, Data: []byte("{}")}), append(defined, nil)
	}
	var changed, unchanged []manifest.Source
	var expected [][]item // of each changed file
	for i, source := range sources {
		var additions []item
		if source.Name == defaultName {
			additions = slices.SortedFunc(maps.Values(added), func(a, b item) int { return cmp.Compare(a.name, b.name) })
		}
		if len(additions) == 0 && !slices.ContainsFunc(defined[i], func(it item) bool { return !it.matches(wanted[it.name]) }) {
			unchanged = append(unchanged, source)
			continue
		}
		data, items, err := editFile(source, defined[i], additions, wanted)
		if err != nil {
			return Update{}, fmt.Errorf("%s: %w", source.Name, err)
		}
		changed, expected = append(changed, manifest.Source{Name: source.Name, Data: data}), append(expected, items)
	}
	return loadUpdate(changed, unchanged, expected)
}

// loadUpdate parses all files, and checks that each changed file defines exactly its expected items.
func loadUpdate(changed, unchanged []manifest.Source, expected [][]item) (Update, error) {
	if len(changed) == 0 {
		return Update{}, nil
	}
	loaded := flagfiles.ParseSources(slices.Concat(unchanged, changed)...)
	for i, content := range loaded.BySource[len(unchanged):] {
		if err := verify(content, expected[i]); err != nil {
			return Update{}, fmt.Errorf("%s: %w", changed[i].Name, err)
		}
	}
	return Update{Changed: changed, Loaded: loaded}, nil
}

// editFile updates or removes the items that a file defines, and appends the additions. expected is what the new data must define.
func editFile(source manifest.Source, defined, additions []item, wanted map[string]item) (data []byte, expected []item, err error) {
	f, err := parseFile(source)
	if err != nil {
		return nil, nil, err
	}
	expected = slices.Clone(additions)
	for _, it := range defined {
		written := f.next(it.list)
		want, exists := wanted[it.name]
		if !exists {
			f.remove(written)
			continue
		}
		if expected = append(expected, want); it.matches(want) {
			continue
		}
		before, err := it.export()
		if err != nil {
			return nil, nil, err
		}
		after, err := want.asUpdateOf(it).inOrderOf(it).export()
		if err != nil {
			return nil, nil, err
		}
		mergeItem := func(n *yaml.Node) {
			hadPlainVariants, hadLongSplit := it.list == "flags" && hasOnlyShortResults(n), slices.ContainsFunc(resultsOf(n), isLongSplit)
			f.mergeNode(it.list, n, before, after)
			if hadPlainVariants {
				shortenVariants(n)
			}
			if !hadLongSplit {
				manifest.ShortenSplits(n)
			}
		}
		if err := f.update(written, mergeItem); err != nil {
			return nil, nil, err
		}
	}
	for _, it := range additions {
		n, err := it.asUpdateOf(item{}).export()
		if err != nil {
			return nil, nil, err
		}
		manifest.ShortenSplits(n)
		f.add(it.list, n)
	}
	data, err = f.encode()
	return data, expected, err
}

// verify returns an error unless the content has exactly the expected items.
func verify(content fsm.Content, expected []item) error {
	got := map[string]item{}
	for _, it := range itemsOf(content) {
		got[it.name] = it
	}
	for _, want := range expected {
		if it, ok := got[want.name]; !ok || !it.matches(want) {
			return fmt.Errorf("cannot update %s as it is written, for example because a merge key supplies a field that must go", want.name)
		}
	}
	if len(got) != len(expected) {
		return errLayout
	}
	return nil
}

// item is one flag, segment, schedule or template.
type item struct {
	list    string      // top-level field of the file, such as "flags"
	name    string      // such as "flag checkout"
	content fsm.Content // holds only this item
}

// itemsOf splits content into items. Those of each list keep their order.
func itemsOf(c fsm.Content) (items []item) {
	for _, f := range c.Flags {
		items = append(items, item{"flags", "flag " + f.Key, fsm.Content{Flags: []*evaluator.Flag{f}}})
	}
	for _, s := range c.Segments {
		items = append(items, item{"segments", "segment " + s.Key, fsm.Content{Segments: []*evaluator.Segment{s}}})
	}
	for _, s := range c.Schedules {
		name := "schedule " + s.Flag + "/" + s.RolloutTarget()
		items = append(items, item{"schedules", name, fsm.Content{Schedules: []*model.Schedule{s}}})
	}
	for _, t := range c.Templates {
		items = append(items, item{"templates", "template " + t.Key, fsm.Content{Templates: []*model.PlanTemplate{t}}})
	}
	return items
}

// inheritFrom returns the item with what an apply keeps of the stored item: the options of splits, and the order of sets.
func (it item) inheritFrom(stored item) item {
	if it.list == "flags" {
		it.content.Flags = []*evaluator.Flag{inheritSplits(it.content.Flags[0], stored.content.Flags[0])}
	}
	return it.inOrderOf(stored)
}

// inOrderOf returns the item with its sets in the order of another item, where they have the same members.
func (it item) inOrderOf(other item) item {
	switch it.list {
	case "flags":
		it.content.Flags = []*evaluator.Flag{merge.FlagInStoredOrder(it.content.Flags[0], other.content.Flags[0])}
	case "segments":
		it.content.Segments = []*evaluator.Segment{merge.SegmentInStoredOrder(it.content.Segments[0], other.content.Segments[0])}
	}
	return it
}

// matches reports whether applying the item would leave the stored item unchanged, and would reproduce it in an empty
// environment. stored may be the zero item, or the item as it is written, whose splits need not be complete.
func (it item) matches(stored item) bool {
	if it.name != stored.name {
		return false
	}
	return bytes.Equal(it.record(), stored.record()) || !it.differsFrom(stored) && it.assignsLike(stored)
}

// differsFrom reports whether the stored item has a value that the item neither specifies nor inherits.
func (it item) differsFrom(stored item) bool {
	return !bytes.Equal(it.inheritFrom(stored).record(), stored.record())
}

// HasDrift reports whether a stored flag differs from the written one in more than what that inherits, such as the salt of a split.
func HasDrift(written, stored *evaluator.Flag) bool {
	items := itemsOf(fsm.Content{Flags: []*evaluator.Flag{written, stored}})
	return items[0].differsFrom(items[1])
}

// record returns the canonical JSON of the item, with variants and weights sorted, because their order is irrelevant.
func (it item) record() []byte {
	switch it.list {
	case "segments":
		return it.content.Segments[0].Canonical()
	case "schedules":
		return it.content.Schedules[0].Record()
	case "templates":
		return it.content.Templates[0].Record()
	}
	f := *it.content.Flags[0]
	f.Variants = slices.SortedFunc(slices.Values(f.Variants), func(a, b evaluator.Variant) int { return cmp.Compare(a.Key, b.Key) })
	f.Rules = slices.Clone(f.Rules)
	for i := range f.Rules {
		f.Rules[i].Then = withSortedWeights(f.Rules[i].Then)
	}
	if f.Default != nil {
		f.Default = new(withSortedWeights(*f.Default))
	}
	return f.Canonical()
}

func withSortedWeights(serve evaluator.Serve) evaluator.Serve {
	if serve.Split != nil {
		serve.Split = new(*serve.Split)
		serve.Split.Weights = slices.SortedStableFunc(slices.Values(serve.Split.Weights),
			func(a, b evaluator.Weight) int { return cmp.Compare(a.Variant, b.Variant) })
	}
	return serve
}

// export returns the item with its splits in the long form.
func (it item) export() (*yaml.Node, error) {
	data, err := manifest.Export(it.content)
	if err != nil {
		return nil, err
	}
	documents, err := loadDocuments(data)
	if err != nil {
		return nil, err
	}
	return field(documents[0].Content[0], it.list).Content[0], nil
}

// resultsOf returns the values of default and then in a flag.
func resultsOf(flag *yaml.Node) []*yaml.Node {
	results := []*yaml.Node{field(flag, "default")}
	if rules := field(flag, "rules"); rules != nil {
		for _, rule := range rules.Content {
			results = append(results, field(rule, "then"))
		}
	}
	return slices.DeleteFunc(results, func(n *yaml.Node) bool { return n == nil })
}

// hasOnlyShortResults reports whether a flag has results, and writes each as a plain variant or as percentages.
func hasOnlyShortResults(flag *yaml.Node) bool {
	isLong := func(result *yaml.Node) bool {
		return result.Kind != yaml.ScalarNode && (field(result, "split") == nil || isLongSplit(result))
	}
	results := resultsOf(flag)
	return len(results) > 0 && !slices.ContainsFunc(results, isLong)
}

func isLongSplit(result *yaml.Node) bool {
	split := field(result, "split")
	return split != nil && !isPercentages(cmp.Or(field(split, "weights"), split))
}

// shortenVariants converts the single variants that a merge has added to a flag to the short form.
func shortenVariants(flag *yaml.Node) {
	for _, result := range resultsOf(flag) {
		if variant := field(result, "variant"); variant != nil && len(result.Content) == 2 {
			replaceNode(result, variant)
		}
	}
}
