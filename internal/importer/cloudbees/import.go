// Package cloudbees reads and writes the CloudBees (Rollout) configuration-as-code format: a tree with one file per experiment, archived
// experiment and target group. It also reads the newer CloudBees Unify format.
//
// Nothing in a tree is dropped silently: it ends up in the imported definitions, in an annotation from which Export restores it, or in a
// finding. Importing the output of Export yields the same definitions.
//
//	imported, err := cloudbees.Import(os.DirFS("flags"), cloudbees.Options{})
//	if imported.Findings.Errors() > 0 { ... }
//	commands := fsm.Diff(scope, environment, imported.Content, false)
//	exported := cloudbees.Export(environment.Content(), cloudbees.Options{})
//	os.WriteFile(name, exported.Files[name], 0o644)
package cloudbees

import (
	"cmp"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/manifest"
)

// Options configures Import and Export. A round trip requires the same options for both.
type Options struct {
	// Attributes renames properties of the source, such as rox.platform to platform.
	Attributes map[string]string
	// Hash is the hash of every split that has a seed; empty is the default hash. Splits without a seed keep the default.
	Hash string
	// Environment selects the configurations of a Unify tree. If it is empty, all are validated and the last is kept.
	Environment string
	// Known holds the definitions that a standalone file may refer to.
	Known *fsm.Content
	// Progress, if not nil, is called with the number of files read and the total.
	Progress func(done, total int)
}

// Imported is the result of an import.
type Imported struct {
	Content  fsm.Content
	Findings manifest.Findings
	Skipped  []string // files skipped because of errors, sorted
	Summary  Summary
	Paths    map[string]string // file of each flag ("flag/"+key) and segment ("segment/"+key)
}

// Summary counts the contents of all files, including skipped ones.
type Summary struct {
	Flags, Groups, Archived, Unparsable, Duplicates, Disabled, Splits, Schedules int
	UnknownGroups, UnknownFlags                                                  []string // referenced by active flags; sorted
}

// Import reads a tree. It returns only I/O errors, and reports invalid files as findings. Files with errors are excluded from Content, and
// the caller decides whether to apply the rest.
func Import(tree fs.FS, o Options) (*Imported, error) {
	if root, found := UnifyRoot(tree); found {
		return importUnify(tree, root, o)
	}
	s, err := readTree(tree, o.Progress)
	if err != nil {
		return nil, err
	}
	return s.build(o, false), nil
}

// ImportFile reads one standalone file. name determines which folder of a tree it belongs to. References are resolved against
// Options.Known, and assumed to be valid if that is nil.
func ImportFile(name string, data []byte, o Options) *Imported {
	s := &sourceTree{failed: map[string]bool{}, files: []string{name}}
	d := &document{file: name}
	if len(data) > MaxFile {
		d.reject(position{}, "size", "the file is larger than %d KiB (one file describes one flag or group)", MaxFile>>10)
	} else {
		s.parseDocument(d, data)
	}
	s.findings, s.failed[name] = d.findings, d.errors > 0
	return s.build(o, true)
}

// importer assigns keys to the files of one tree and converts them to definitions.
type importer struct {
	*sourceTree
	options        Options
	standaloneFile bool                       // importing a standalone file
	groups         map[string]string          // key of each group by name
	flags          map[string]*experiment     // active flags by name
	keys           map[*experiment]string     // key of each flag, active or archived
	known          map[string]*evaluator.Flag // by original name, from Options.Known
	unknown        struct{ groups, flags map[string]bool }
	// a file too broken to tell which flag or group it defines; empty if there is none
	unidentified struct{ buildFlag, group string }
	out          *Imported
}

// build converts the files to definitions. It first determines all keys and all invalid files, because any file may refer to any other.
func (s *sourceTree) build(o Options, single bool) *Imported {
	im := &importer{sourceTree: s, options: o, standaloneFile: single, out: &Imported{Paths: map[string]string{}},
		keys: map[*experiment]string{}, flags: map[string]*experiment{}, known: map[string]*evaluator.Flag{}}
	im.unknown.groups, im.unknown.flags = map[string]bool{}, map[string]bool{}
	im.rejectDuplicates()
	im.assignKeys()
	im.rejectCycles()
	im.skipDependents()
	for _, g := range s.groups {
		if !g.hasErrors {
			im.buildSegment(g)
		}
	}
	for _, x := range s.experiments {
		if !x.hasErrors {
			im.buildFlag(x)
		}
	}
	im.addPlatformFlags()
	return im.finish()
}

// finish sorts the definitions by key, so that file names do not affect the order.
func (im *importer) finish() *Imported {
	out := im.out
	slices.SortFunc(out.Content.Flags, func(a, b *evaluator.Flag) int { return cmp.Compare(a.Key, b.Key) })
	slices.SortFunc(out.Content.Segments, func(a, b *evaluator.Segment) int { return cmp.Compare(a.Key, b.Key) })
	out.Content.StatesSchedules = true
	out.Findings = im.findings
	out.Findings.Sort()
	for file, failed := range im.failed {
		if failed {
			out.Skipped = append(out.Skipped, file)
		}
	}
	slices.Sort(out.Skipped)
	im.summarize()
	return out
}

// summarize counts the parsed files, including those that were rejected later.
func (im *importer) summarize() {
	s := &im.out.Summary
	s.Groups, s.Unparsable = len(im.sourceTree.groups), im.unreadable
	for _, x := range im.experiments {
		if x.archived {
			s.Archived++
			continue
		}
		s.Flags++
		if !x.enabled {
			s.Disabled++
		}
		x.visitValues(func(v *value) {
			switch v.kind {
			case splitValue:
				s.Splits++
			case levelValue:
				s.Schedules++
			}
		})
	}
	s.UnknownGroups, s.UnknownFlags = sortedNames(im.unknown.groups), sortedNames(im.unknown.flags)
}

func sortedNames(set map[string]bool) []string {
	out := make([]string, 0, len(set))
	for name := range set {
		out = append(out, name)
	}
	slices.Sort(out)
	return out
}

// rejectDuplicates rejects all files that define the same name among the active flags, the archived flags or the groups. An active and an
// archived flag with the same name are distinct.
func (im *importer) rejectDuplicates() {
	live, archived := map[string][]*experiment{}, map[string][]*experiment{}
	for _, x := range im.experiments {
		if x.flag == "" {
			continue
		}
		if x.archived {
			archived[x.flag] = append(archived[x.flag], x)
		} else {
			live[x.flag] = append(live[x.flag], x)
		}
	}
	for _, x := range im.experiments {
		set := live
		if x.archived {
			set = archived
			if duplicate := live[x.flag]; len(duplicate) > 0 && x.flag != "" {
				im.report(x.file, position{line: x.flagAt.line, column: x.flagAt.column}, manifest.SeverityWarning, "duplicate",
					fmt.Sprintf("flag %q is live in %s as well; the archived one gets another key", x.flag, duplicate[0].file))
			}
		}
		if duplicates := set[x.flag]; len(duplicates) > 1 {
			im.reportDuplicate(x.file, duplicates[0].file, x.flagAt, "flag", x.flag, x == duplicates[0])
			x.hasErrors = true
		}
	}
	groups := map[string][]*targetGroup{}
	for _, g := range im.sourceTree.groups {
		if g.name != "" {
			groups[g.name] = append(groups[g.name], g)
		}
	}
	for _, g := range im.sourceTree.groups {
		if duplicates := groups[g.name]; len(duplicates) > 1 {
			im.reportDuplicate(g.file, duplicates[0].file, g.nameAt, "target group", g.name, g == duplicates[0])
			g.hasErrors = true
		}
	}
}

// reportDuplicate rejects one of several files with the same name. All but the first count as duplicates.
func (im *importer) reportDuplicate(file, first string, at position, what, name string, isFirst bool) {
	if isFirst {
		im.failed[file] = true // the findings are on the later files and name this one
		return
	}
	im.out.Summary.Duplicates++
	im.report(file, position{line: at.line, column: at.column}, manifest.SeverityError, "duplicate",
		fmt.Sprintf("%s %q is also described in %s (keep one of the two files)", what, name, first))
}

// assignKeys determines all keys up front, so that references can be converted before their targets.
func (im *importer) assignKeys() {
	var names []string
	for _, g := range im.sourceTree.groups {
		if g.name != "" {
			names = append(names, g.name)
		}
	}
	im.groups = newKeyAllocator(names).keys
	names = nil
	for _, x := range im.experiments {
		if x.flag != "" && !x.archived {
			names = append(names, x.flag)
			im.flags[x.flag] = x
		}
	}
	for _, x := range im.experiments {
		if x.flag != "" && x.archived {
			names = append(names, x.flag)
		}
	}
	flags := newKeyAllocator(names)
	for _, x := range im.experiments {
		key := flags.keys[x.flag]
		if live := im.flags[x.flag]; x.archived && live != nil {
			key = flags.reserve(key)
		}
		im.keys[x] = key
	}
	im.rejectCaseClashes()
	if im.options.Known != nil {
		im.addKnown(im.options.Known)
	}
}

// rejectCaseClashes rejects flag keys that differ only in case.
func (im *importer) rejectCaseClashes() {
	folded := map[string]*experiment{}
	for _, x := range im.experiments {
		if x.hasErrors {
			continue
		}
		low := strings.ToLower(im.keys[x])
		if other, taken := folded[low]; taken && im.keys[other] != im.keys[x] {
			x.hasErrors = true
			im.report(x.file, x.flagAt, manifest.SeverityError, "case-clash",
				fmt.Sprintf("flag %q differs from %q in %s only in case (rename one)", x.flag, other.flag, other.file))
			continue
		}
		folded[low] = x
	}
}

// addKnown lets a standalone file refer to an environment's definitions.
func (im *importer) addKnown(known *fsm.Content) {
	for _, s := range known.Segments {
		name := groupName(s)
		if _, present := im.groups[name]; !present {
			im.groups[name] = s.Key
		}
	}
	for _, f := range known.Flags {
		if !f.Archived {
			im.known[flagName(f)] = f
		}
	}
}

func flagName(f *evaluator.Flag) string { return cmp.Or(f.Annotations[annotationName], f.Key) }

func groupName(s *evaluator.Segment) string {
	return cmp.Or(s.Annotations[annotationName], s.Key)
}
