// Package importer is the shared core of the translators for other flag systems: conditions, percentage bucketing, and the import report.
// Each system has a subpackage. All are pure functions from a document to definitions.
package importer

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// System is a product that flags can be imported from.
type System struct {
	Name     string   // value of --from
	Reads    string   // describes the expected input, for error messages
	Dialects []string // engine generations that evaluate differently, the default first
	Header   string   // the HTTP header that carries its token
	Paged    string   // the list in its document that is paginated with Link headers; empty if none
	Limits   []string // differences that apply to every flag, even if it is imported exactly

	NamesVariants bool   // its variants have names, which are preserved
	Suffix        string // key suffix of a feature's second flag; empty if there is none

	// Schema is set for a system that decodes YAML directly into Go types. It decides how scalars are read; see manifest.ValueFor.
	Schema reflect.Type
	// Translate adds the flags and segments of a JSON document. It returns only errors that concern the whole document.
	Translate func(b *Builder, document []byte) error
	// Context converts a context of the system's SDKs to the context that imported flags expect.
	Context func(foreign map[string]any) map[string]any
}

// Options selects what to import from a document, and how.
type Options struct {
	Dialect     string // one of System.Dialects; empty selects the first
	Environment string // for a document with several environments
	Project     string // only flags of this project; empty: all
	// of a Kubernetes manifest: [NAMESPACE/]NAME[/FILE], or FILE; empty: all FeatureFlag resources, or the only ConfigMap file
	Resource string
	Now      time.Time // time at which the source system's clock-based rules are evaluated
}

// Status is the outcome of importing an item.
type Status string

// The statuses.
const (
	Exact     Status = "exact"
	Different Status = "different"
	LeftOut   Status = "left out"
)

// AnnotationSource is set on every imported definition. Its value is the system, a slash, and the original name.
const AnnotationSource = "import.source"

// Item is the import report of one flag or segment.
type Item struct {
	Kind   model.ObjectKind `json:"kind"`            // flag or segment
	Key    string           `json:"key"`             // in hoist
	Status Status           `json:"status"`          // the worst status found
	Notes  []string         `json:"notes,omitempty"` // each difference, or each reason for exclusion with its remedy
}

// Differs records a case in which hoist evaluates the item differently.
func (it *Item) Differs(format string, args ...any) {
	if it.Status != LeftOut {
		it.addNote(Different, fmt.Sprintf(format, args...))
	}
}

// Exclude excludes the item from the import. Translation continues, so that one run reports every reason.
func (it *Item) Exclude(format string, args ...any) {
	it.addNote(LeftOut, fmt.Sprintf(format, args...))
}

// addNote keeps only the notes of the worst status: differences no longer matter once the item is left out.
func (it *Item) addNote(status Status, text string) {
	if it.Status != status {
		it.Status, it.Notes = status, nil
	}
	if !slices.Contains(it.Notes, text) {
		it.Notes = append(it.Notes, text)
	}
}

// Result is a translated document.
type Result struct {
	Content fsm.Content // without excluded items; has no dangling references
	Items   []*Item     // flags, then segments, by key
	Limits  []string    // the system's limits, and notes that apply to many items of this document
}

// Import translates a file of JSON or YAML.
func (s *System) Import(file []byte, o Options) (*Result, error) {
	if o.Dialect != "" && !slices.Contains(s.Dialects, o.Dialect) {
		return nil, fmt.Errorf("%s has no dialect %q; it has %s", s.Name, o.Dialect, cmp.Or(strings.Join(s.Dialects, ", "), "none"))
	}
	if o.Dialect == "" && len(s.Dialects) > 0 {
		o.Dialect = s.Dialects[0]
	}
	sources, err := sourcesIn(file, o.Resource)
	if err != nil {
		return nil, err
	}
	b := &Builder{
		Now:      o.Now,
		Dialect:  o.Dialect,
		system:   s,
		options:  o,
		sources:  sources,
		projects: map[string]bool{},
		limits:   slices.Clone(s.Limits),
	}
	for _, source := range sources {
		if err := source.translate(b); err != nil {
			return nil, err
		}
	}
	switch {
	case o.Project != "" && !b.projects[o.Project]:
		return nil, fmt.Errorf("it has no project %q; it names %s", o.Project, formatNames(b.projects))
	case o.Environment != "" && !b.namesEnvironments:
		return nil, errors.New("it holds a single environment; leave out --source-env")
	case len(b.flags) == 0:
		return nil, &StructureError{"it holds no flags of " + s.Name}
	}
	return b.finish(), nil
}

// FlagKey returns the hoist key for a name in the system. A name with the Suffix refers to a feature's second flag.
func (s *System) FlagKey(name string) string {
	if feature, second := strings.CutSuffix(name, s.Suffix); second {
		return Key(feature) + s.Suffix
	}
	return Key(name)
}

// Builder collects the definitions of one document.
type Builder struct {
	Now     time.Time // from the Options
	Dialect string    // from the Options, or the default

	system            *System
	options           Options
	sources           []flagSource
	namesEnvironments bool            // the document has named environments
	projects          map[string]bool // projects that the document names
	limits            []string
	flags             []*Flag
	segments          []*Segment
}

// Limit adds a note below the report's table, once. Use it for differences that would otherwise repeat in most rows and hide the specific
// ones.
func (b *Builder) Limit(text string) {
	if !slices.Contains(b.limits, text) {
		b.limits = append(b.limits, text)
	}
}

// Environment selects one of a document's environments according to the Options.
func (b *Builder) Environment(names map[string]bool) (string, error) {
	b.namesEnvironments = true
	for name := range names {
		if name == b.options.Environment || b.options.Environment == "" && len(names) == 1 {
			return name, nil
		}
	}
	return "", fmt.Errorf("choose one of its environments with --source-env; it names %s", formatNames(names))
}

// Wants reports whether the flags of a project are to be imported.
func (b *Builder) Wants(project string) bool {
	b.projects[project] = true
	return b.options.Project == "" || b.options.Project == project
}

func formatNames(names map[string]bool) string {
	return cmp.Or(strings.Join(Sorted(names), ", "), "none")
}

// Sorted returns a map's keys in order, so that translation is deterministic.
func Sorted[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// Snapshot compiles content, so that it can be evaluated without a server.
func Snapshot(content fsm.Content) (*evaluator.Snapshot, error) {
	changes := evaluator.Changes{Revision: 1}
	for _, f := range content.Flags {
		compiled, err := evaluator.Compile(f)
		if err != nil {
			return nil, fmt.Errorf("flag %q: %w", f.Key, err)
		}
		changes.Flags = append(changes.Flags, compiled)
	}
	for _, s := range content.Segments {
		compiled, err := evaluator.CompileSegment(s)
		if err != nil {
			return nil, fmt.Errorf("segment %q: %w", s.Key, err)
		}
		changes.Segments = append(changes.Segments, compiled)
	}
	return evaluator.EmptySnapshot("import").With(changes), nil
}
