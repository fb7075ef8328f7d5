// This file reads the CloudBees Unify format, in which a flag has one definition file and one configuration file per environment. The two
// are merged into an experiment, so that all later steps are shared with the older format.

package cloudbees

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/internal/manifest"
)

// The folders of the Unify format.
const (
	unifyRoot           = ".cloudbees/casc/feature-management"
	unifyFlags          = "flags"
	unifyConfigurations = "flag-configurations"
	unifyGroups         = "target-groups"
	unifyProperties     = "properties"
)

// UnifyRoot returns the root folder of a Unify tree. tree may start at any ancestor within the standard path. The older format takes
// precedence.
func UnifyRoot(tree fs.FS) (root string, found bool) {
	has := func(name string) bool {
		info, err := fs.Stat(tree, name)
		return err == nil && info.IsDir()
	}
	if has(experimentsFolder) || has(groupsFolder) {
		return "", false
	}
	for root := unifyRoot; root != ""; _, root, _ = strings.Cut(root, "/") {
		if has(root) {
			return root, true
		}
	}
	return ".", has(unifyConfigurations) || has(unifyFlags) && has(unifyProperties)
}

// importUnify imports the environment in the options. If none is set, it returns the findings of all environments.
func importUnify(tree fs.FS, root string, o Options) (*Imported, error) {
	folder := path.Join(root, unifyConfigurations)
	entries, err := fs.ReadDir(tree, folder)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	var all, chosen []string
	for _, entry := range entries {
		if name := entry.Name(); !entry.Type().IsRegular() {
			if all = append(all, name); o.Environment == "" || strings.EqualFold(toKey(name), toKey(o.Environment)) {
				chosen = append(chosen, name)
			}
		}
	}
	switch {
	case len(all) == 0 || slices.Contains(all, o.Environment):
		chosen = []string{o.Environment}
	case o.Environment != "" && len(chosen) != 1: // continuing would disable every flag
		s := &sourceTree{failed: map[string]bool{}}
		s.report(folder, position{}, manifest.SeverityError, "tree",
			fmt.Sprintf("there is no folder for the environment %q (choose one of %q with --from-env)", o.Environment, all))
		return s.build(o, false), nil
	}
	var out *Imported
	var findings manifest.Findings
	for _, environment := range chosen {
		u := &unifyReader{
			sourceTree: &sourceTree{failed: map[string]bool{}},
			tree:       tree,
			root:       root,
			declared:   map[string]*experiment{},
			seen:       map[string]string{},
		}
		if err := u.read(environment); err != nil {
			return nil, err
		}
		out = u.build(o, false)
		findings = append(findings, out.Findings...)
	}
	reported := map[manifest.Finding]bool{}
	out.Findings = slices.DeleteFunc(findings, func(f manifest.Finding) (again bool) {
		again, reported[f] = reported[f], true
		return again
	})
	out.Findings.Sort()
	return out, nil
}

// unifyReader holds the state for reading one environment of a Unify tree.
type unifyReader struct {
	*sourceTree
	tree     fs.FS
	root     string
	declared map[string]*experiment // by name
	seen     map[string]string      // file of each configuration and property, by kind and name
}

func (u *unifyReader) read(environment string) error {
	configurations := path.Join(unifyConfigurations, environment)
	err := errors.Join(
		u.readFolder(unifyProperties, "flag-properties", u.readProperty),
		u.readFolder(unifyGroups, "target-group", u.readGroup),
		u.readFolder(unifyFlags, "flag", u.readFlag),
		u.readFolder(configurations, "flag-configuration", u.readConfiguration))
	u.skipUnconfigured(path.Join(u.root, configurations))
	u.checkReferences()
	return err
}

// readFolder calls read for each document under a folder.
func (u *unifyReader) readFolder(folder, kind string, read func(*document, node)) error {
	return fs.WalkDir(u.tree, path.Join(u.root, folder), func(name string, entry fs.DirEntry, err error) error {
		switch ext := path.Ext(name); {
		case entry == nil && errors.Is(err, fs.ErrNotExist): // Git does not track empty folders
		case err != nil || entry.IsDir():
			return err
		case !entry.Type().IsRegular():
			u.report(name, position{}, manifest.SeverityError, "file", notPlain)
		case ext == ".yml" || ext == ".yaml":
			return u.readFile(u.tree, name, func(d *document, data []byte) {
				n, ok := d.parse(data)
				if !ok {
					u.unreadable++
				} else if declaredKind := d.optionalString(n, "kind"); declaredKind != "" && declaredKind != kind {
					d.reject(n.get("kind").at, "type", "kind %q does not belong in this folder (write %s, or move the file)",
						declaredKind, kind)
				} else {
					read(d, n)
				}
			})
		}
		return nil
	})
}

// checkUnique rejects a second file that defines the same object.
func (u *unifyReader) checkUnique(d *document, at position, what, name string) {
	if first, twice := u.seen[what+name]; twice && name != "" {
		d.reject(at, "duplicate", "%s %q is also described in %s (keep one of the two files)", what, name, first)
	}
	u.seen[what+name] = d.file
}

const configurationOf = "the configuration of flag"

// skipUnconfigured handles a configuration too broken to name its flag. It skips all flags without a configuration, because it may belong
// to any of them, and importing that flag would disable it.
func (u *unifyReader) skipUnconfigured(folder string) {
	for _, file := range sortedNames(u.failed) {
		if !u.failed[file] || !strings.HasPrefix(file, folder+"/") ||
			slices.ContainsFunc(u.experiments, func(x *experiment) bool { return x.file == file }) {
			continue
		}
		for _, x := range u.experiments {
			if u.seen[configurationOf+x.flag] == "" {
				x.hasErrors, u.failed[x.file] = true, true
			}
		}
	}
}

// checkReferences rejects references to flags and groups that are not in the tree. In the older format they are only warnings.
func (u *unifyReader) checkReferences() {
	groups := map[string]bool{}
	for _, g := range u.groups {
		groups[g.name] = true
	}
	check := func(file string, broken *bool) func(*condition) {
		return func(c *condition) {
			const lacks = "%s %q is not in the tree (add it, or correct the name)"
			if to := c.group; to != nil && !*broken && !groups[to.names[0]] {
				u.report(file, to.at, manifest.SeverityError, "group-unknown", fmt.Sprintf(lacks, "target group", to.names[0]))
				*broken = true
			}
			if to := c.dependency; to != nil && !*broken && u.declared[to.flag] == nil {
				u.report(file, to.at, manifest.SeverityError, "dependency-unknown", fmt.Sprintf(lacks, "flag", to.flag))
				*broken = true
			}
		}
	}
	for _, g := range u.groups {
		g.formula.visitTests(check(g.file, &g.hasErrors))
	}
	for _, x := range u.experiments {
		x.visitConditions(check(x.file, &x.hasErrors))
	}
}
