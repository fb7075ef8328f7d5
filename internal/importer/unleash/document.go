package unleash

import (
	"cmp"
	"slices"

	"github.com/hoistflags/hoist/internal/importer"
)

// document is a response of the client API, its delta events, or an export.
type document struct {
	Features []feature
	Segments []segment
	Events   []deltaEvent

	FeatureStrategies   []strategy
	FeatureEnvironments []struct {
		FeatureName, Environment string
		Enabled                  bool
		Variants                 []variant
	}
	StrategySegments []struct {
		SegmentID         int
		FeatureStrategyID string
	} `json:"featureStrategySegments"`
	FeatureTags  []struct{ FeatureName, TagType, TagValue string }
	Dependencies []struct {
		Feature      string
		Dependencies []dependency
	}
}

type feature struct {
	Name, Description, Project string
	Enabled, Archived          bool
	Strategies                 []strategy
	Variants                   []variant
	Dependencies               []dependency
	Environments               []importer.Raw // only in the admin API

	tags []string // only in exports
}

type strategy struct {
	ID, Name    string
	Disabled    bool
	Parameters  map[string]importer.Value
	Constraints []constraint
	Segments    []int
	Variants    []variant

	StrategyName, FeatureName, Environment string // in exports
	SortOrder                              int
}

type variant struct {
	Name, Stickiness string
	Weight           int // relative to the sum of all, usually 1000
	Payload          *struct{ Type, Value importer.Value }
	Overrides        []struct {
		ContextName string
		Values      []string
	}
}

type dependency struct {
	Feature  string
	Enabled  *bool    // nil means true; false: the parent must be off
	Variants []string // the parent must serve one of these; empty means any
}

type segment struct {
	ID          int
	Name        string
	Constraints []constraint
}

type deltaEvent struct {
	Type, FeatureName string
	SegmentID         int
	Feature           feature
	Segment           segment
	Features          []feature
	Segments          []segment
}

// applyEvents applies delta events in their order.
func (d *document) applyEvents() {
	for _, e := range d.Events {
		sameFeature := func(f feature) bool { return f.Name == cmp.Or(e.FeatureName, e.Feature.Name) }
		sameSegment := func(s segment) bool { return s.ID == cmp.Or(e.SegmentID, e.Segment.ID) }
		switch e.Type {
		case "hydration":
			d.Features, d.Segments = e.Features, e.Segments
		case "feature-updated":
			d.Features = append(slices.DeleteFunc(d.Features, sameFeature), e.Feature)
		case "feature-removed":
			d.Features = slices.DeleteFunc(d.Features, sameFeature)
		case "segment-updated":
			d.Segments = append(slices.DeleteFunc(d.Segments, sameSegment), e.Segment)
		case "segment-removed":
			d.Segments = slices.DeleteFunc(d.Segments, sameSegment)
		}
	}
}

func (d *document) isExport() bool { return d.FeatureEnvironments != nil }

// mergeExport merges an export's separate lists for one environment into its features.
func (d *document) mergeExport(b *importer.Builder, features map[string]*feature) error {
	names := map[string]bool{}
	for _, e := range d.FeatureEnvironments {
		names[e.Environment] = true
	}
	environment, err := b.Environment(names)
	if err != nil {
		return err
	}
	for _, e := range d.FeatureEnvironments {
		if f := features[e.FeatureName]; f != nil && e.Environment == environment {
			f.Enabled = e.Enabled
			if e.Variants != nil {
				f.Variants = e.Variants
			}
		}
	}
	slices.SortStableFunc(d.FeatureStrategies, func(x, y strategy) int { return cmp.Compare(x.SortOrder, y.SortOrder) })
	segments := map[string][]int{}
	for _, link := range d.StrategySegments {
		segments[link.FeatureStrategyID] = append(segments[link.FeatureStrategyID], link.SegmentID)
	}
	for _, s := range d.FeatureStrategies {
		if f := features[s.FeatureName]; f != nil && cmp.Or(s.Environment, environment) == environment {
			s.Name, s.Segments = cmp.Or(s.StrategyName, s.Name), append(s.Segments, segments[s.ID]...)
			f.Strategies = append(f.Strategies, s)
		}
	}
	for _, tag := range d.FeatureTags {
		if f := features[tag.FeatureName]; f != nil {
			f.tags = append(f.tags, tagName(tag.TagType, tag.TagValue))
		}
	}
	for _, child := range d.Dependencies {
		if f := features[child.Feature]; f != nil {
			f.Dependencies = child.Dependencies
		}
	}
	return nil
}

// tagName returns a tag as TYPE:VALUE, or its value alone if it has Unleash's default type.
func tagName(tagType, value string) string {
	if tagType == "simple" || tagType == "" {
		return value
	}
	return tagType + ":" + value
}
