// Package merge applies an edit of a flag or segment to a definition that other writes have changed since.
//
// A definition is divided into parts, each with a path such as "default", "rules/staff/then" or "targets/acme". An edit consists of the
// parts that its author changed or named. It conflicts with a write that has set one of those parts to something else.
//
// The package is pure, but its results may change between releases. The state machine therefore never calls it while it applies an entry:
// the leader merges, and logs the result.
package merge

import (
	"maps"
	"slices"
	"strings"
)

// Edit is what an author did to a flag or segment. The functions of this package do not modify the definitions, and their results share
// memory with them.
type Edit[T any] struct {
	Base   *T       // the definition that the author saw
	Edited *T       // the definition that the author wrote
	Named  []string // paths that belong to the edit even if they are unchanged
	Yields []string // paths that keep their stored value, which is how an author resolves a conflict in favour of the other write

	// IsRevert is set for the reverse edit of a guarded write. The value of a config is then one part, and so are all variants together,
	// because an automatic revert must not produce a value that no author has written. No rule moves ahead of newer rules either.
	IsRevert bool

	// HasStableRuleIDs makes new rules with the same ID one rule, as in flag files. Otherwise the rule of the edit gets another ID.
	// It also keeps the targets that the files never had ahead of their rules.
	HasStableRuleIDs bool
}

// Write is a version that was stored after the base of an edit.
type Write[T any] struct {
	Definition *T
	// IsEarlierStage is set if both the write and the edit are scheduled requests, and the write was due first. The edit may then replace
	// its switches, results and memberships. An edit that names nothing, and changes nothing but what such writes have set, sets back
	// the rest of their changes.
	IsEarlierStage bool
	// IsFirstStep is set if the edit has a start time, and the write is a request that was opened before the edit and applied at once. The
	// edit may replace the same parts as after an earlier stage, but sets back only values.
	IsFirstStep bool
	IsNewer     bool // the request of the write was opened after the edit
	IsExpiry    bool // the write only removed keys whose end dates had passed
}

// Conflict is a part that both the edit and a write have set, to different values.
type Conflict struct {
	Path   string
	Label  string // names the part in a sentence, such as `the result of rule "staff"`
	Edited string // JSON of the part in the edit; empty if it is absent
	Stored string // JSON of the part after the last write; empty if it is absent
}

// CanBeNamed reports whether a command that sets the part again also names it. Rules and maps are edited as a whole definition instead.
func (c Conflict) CanBeNamed() bool {
	root, _, _ := strings.Cut(c.Path, "/")
	return slices.Contains(
		[]string{PathEnabled, PathArchived, PathValue, PathDefault, pathVariants, "targets", "keys", "name", "description",
			"owner", "tags", "off", "schema", pathEndDates},
		root,
	) &&
		c.Path != "keys"
}

// part is a unit that is merged as a whole. The zero value stands for an absent part.
type part struct {
	value  string // JSON that is equal for equivalent parts
	ranges string // the bucket ranges of a split, if specified; changing them is an edit, but they alone cause no conflict
	label  string
	isStep bool // a later stage may replace the part
}

// parts is a definition by path.
type parts map[string]part

// changedPaths returns the paths whose parts differ between two definitions.
func changedPaths(before, after parts) (paths []string) {
	for path, p := range after {
		if old := before[path]; old.value != p.value || p.ranges != "" && old.ranges != p.ranges {
			paths = append(paths, path)
		}
	}
	for path := range before {
		if _, kept := after[path]; !kept {
			paths = append(paths, path)
		}
	}
	return paths
}

// comparison is the result of comparing an edit with the writes since its base.
type comparison struct {
	edited    map[string]bool // the paths that take their value from the edit
	yields    map[string]bool
	conflicts map[string]Conflict
}

// compare finds the parts of an edit and their conflicts. divide must divide all definitions along the same paths.
func compare[T any](edit Edit[T], writes []Write[T], divide func(*T) parts) comparison {
	own, history := divide(edit.Edited), []parts{divide(edit.Base)}
	for _, w := range writes {
		history = append(history, divide(w.Definition))
	}
	c := comparison{edited: map[string]bool{}, yields: setOf(edit.Yields), conflicts: map[string]Conflict{}}
	for _, path := range changedPaths(history[0], own) {
		c.edited[path] = true
	}
	ownChanges := maps.Clone(c.edited)
	for i, w := range writes {
		maps.DeleteFunc(ownChanges,
			func(path string, _ bool) bool { return w.IsEarlierStage && history[i+1][path].value == own[path].value })
	}
	named, isUnchanged := setOf(edit.Named), len(c.edited) == 0
	setsBack := func(w Write[T], path string) bool {
		if !IsValuePath(path) {
			return w.IsEarlierStage && len(ownChanges) == 0 && len(named) == 0
		}
		// An unchanged value can have no other purpose, but its author cannot have meant the fields of a newer request.
		isMeant := w.IsFirstStep || w.IsEarlierStage && (!w.IsNewer || path == PathValue && own[path].isStep)
		isNamedField := path != PathValue && isNamed(named, path) && own[path].value == history[0][path].value
		return isMeant && (isNamedField || isUnchanged && coversWholeValues(edit.Named))
	}
	for i, w := range writes {
		for _, path := range changedPaths(history[i], history[i+1]) {
			c.edited[path] = c.edited[path] || isNamed(named, path) || setsBack(w, path)
		}
	}
	for i, w := range writes {
		for _, path := range changedPaths(history[i], history[i+1]) {
			before, after := history[i][path], history[i+1][path]
			if !c.edited[path] || after.value == own[path].value || after.value == before.value {
				continue
			}
			if after.value == "" {
				after = before
			}
			mayReplace := (w.IsEarlierStage || w.IsFirstStep) && after.isStep || setsBack(w, path)
			if !mayReplace {
				c.conflicts[path] = Conflict{path, after.label, own[path].value, history[len(writes)][path].value}
			}
		}
	}
	for _, path := range edit.Yields {
		delete(c.edited, path)
	}
	return c
}

// PathsOf returns the paths of one item from a list in which each path follows the node of its item, such as "flag/search/default".
func PathsOf(named []string, node string) (paths []string) {
	for _, value := range named {
		if path, ok := strings.CutPrefix(value, node+"/"); ok {
			paths = append(paths, path)
		}
	}
	return paths
}

// Unresolved returns the conflicts that are neither at one of the paths nor below one. It reuses the slice.
func Unresolved(conflicts []Conflict, paths []string) []Conflict {
	resolved := setOf(paths)
	return slices.DeleteFunc(conflicts, func(c Conflict) bool {
		root, _, _ := strings.Cut(c.Path, "/")
		return resolved[root] || isNamed(resolved, c.Path)
	})
}

// escape returns a key as one element of a path, as in a JSON pointer.
func escape(key string) string {
	return strings.ReplaceAll(strings.ReplaceAll(key, "~", "~0"), "/", "~1")
}

// isNamed reports whether a path or one of its ancestors is named. Clients send values as a whole, so naming the value or the variants
// does not name what is in them.
func isNamed(named map[string]bool, path string) bool {
	for !named[path] {
		at := strings.LastIndexByte(path, '/')
		if at < 0 || path[:at] == PathValue || path[:at] == pathVariants {
			return false
		}
		path = path[:at]
	}
	return true
}

func (c comparison) sortedConflicts() []Conflict {
	return slices.SortedFunc(maps.Values(c.conflicts), func(a, b Conflict) int { return strings.Compare(a.Path, b.Path) })
}

// pick returns own if the path belongs to the edit, and otherwise stored.
func pick[T any](c comparison, path string, own, stored T) T {
	if c.edited[path] {
		return own
	}
	return stored
}

// mergeSet returns the stored members that the edit leaves in place, followed by those that it adds.
func mergeSet[T any](c comparison, own, stored []T, pathOf func(T) string) (members []T) {
	isOwn, isPresent := map[string]bool{}, map[string]bool{}
	for _, m := range own {
		if path := pathOf(m); c.edited[path] {
			isOwn[path] = true
		}
	}
	for _, m := range stored {
		if path := pathOf(m); !c.edited[path] {
			members = append(members, m)
		} else if isOwn[path] {
			members, isPresent[path] = append(members, m), true
		}
	}
	for _, m := range own {
		if path := pathOf(m); c.edited[path] && !isPresent[path] {
			members, isPresent[path] = append(members, m), true
		}
	}
	return members
}

func setOf(list []string) map[string]bool {
	set := make(map[string]bool, len(list))
	for _, member := range list {
		set[member] = true
	}
	return set
}

// definitions returns the edited definition, the base and the definitions of the writes. The last one is the stored definition.
func (e Edit[T]) definitions(writes []Write[T]) []*T {
	all := []*T{e.Edited, e.Base}
	for _, w := range writes {
		all = append(all, w.Definition)
	}
	return all
}
