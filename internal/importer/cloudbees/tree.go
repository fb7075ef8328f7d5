package cloudbees

import (
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/internal/manifest"
)

// The folders of a tree.
const (
	experimentsFolder = "experiments"
	groupsFolder      = "target_groups"
	archivedFolder    = "archived"
)

const notPlain = "not a plain file (links are not followed; put the file itself here)"

// sourceTree holds the parsed files of a tree, before references between them are resolved.
type sourceTree struct {
	experiments []*experiment
	groups      []*targetGroup
	findings    manifest.Findings
	unreadable  int             // files that are not YAML mappings
	files       []string        // files that were read, sorted
	failed      map[string]bool // files with an error
	progress    func(done, total int)
}

func (s *sourceTree) report(file string, at position, severity manifest.Severity, rule, message string) {
	s.findings = append(s.findings, manifest.Finding{File: file, Line: at.line, Column: at.column, Path: at.path,
		Severity: severity, Rule: rule, Message: message})
	if severity == manifest.SeverityError {
		s.failed[file] = true
	}
}

// readTree walks the tree and ignores files outside its two folders.
func readTree(tree fs.FS, progress func(done, total int)) (*sourceTree, error) {
	s := &sourceTree{failed: map[string]bool{}, progress: progress}
	found := 0
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		folder, _, inside := strings.Cut(name, "/")
		ours := folder == experimentsFolder || folder == groupsFolder
		if entry.IsDir() {
			if name != "." && !ours {
				return fs.SkipDir
			}
			if ours && !inside {
				found++
			}
			return nil
		}
		if !ours {
			return nil
		}
		if entry.Type()&fs.ModeSymlink != 0 || !entry.Type().IsRegular() {
			s.report(name, position{}, manifest.SeverityError, "file", notPlain)
			return nil
		}
		if ext := path.Ext(name); ext == ".yml" || ext == ".yaml" {
			s.files = append(s.files, name)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if found == 0 && len(s.findings) == 0 {
		s.report(".", position{}, manifest.SeverityError, "tree",
			"not a CloudBees tree: there is neither "+experimentsFolder+" nor "+groupsFolder+
				" nor "+unifyRoot+" (name the folder above them)")
	}
	return s, s.readFiles(tree)
}

func (s *sourceTree) readFiles(tree fs.FS) error {
	slices.Sort(s.files)
	for i, name := range s.files {
		if err := s.readFile(tree, name, s.parseDocument); err != nil {
			return err
		}
		if s.progress != nil {
			s.progress(i+1, len(s.files))
		}
	}
	return nil
}

func (s *sourceTree) readFile(tree fs.FS, name string, read func(*document, []byte)) error {
	f, err := tree.Open(name)
	if err != nil {
		return err
	}
	defer f.Close() //nolint:errcheck // read only: nothing can be lost
	data, err := io.ReadAll(io.LimitReader(f, MaxFile+1))
	if err != nil {
		return err
	}
	d := &document{file: name}
	if len(data) > MaxFile {
		d.reject(position{}, "size", "the file is larger than %d KiB (one file describes one flag or group)", MaxFile>>10)
	} else {
		read(d, data)
	}
	s.findings = append(s.findings, d.findings...)
	s.failed[name] = s.failed[name] || d.errors > 0
	return nil
}

// parseDocument parses a file according to its type field, which must match its folder.
func (s *sourceTree) parseDocument(d *document, data []byte) {
	n, ok := d.parse(data)
	if !ok {
		s.unreadable++
		return
	}
	dirs := strings.Split(path.Dir(d.file), "/")
	kind := n.get("type")
	switch text := kind.scalar.text; {
	case kind.isMissing() && !n.get("kind").isMissing():
		d.reject(n.get("kind").at, "type", "a file in the Unify format must be imported with its tree (name the folder above %s)",
			unifyRoot)
	case kind.isMissing() || kind.kind != scalarNode:
		d.reject(kind.at, "type", "type is missing (write experiment or target-group)")
	case text == "experiment" && !slices.Contains(dirs, groupsFolder):
		s.experiments = append(s.experiments, d.parseExperiment(n, Archived(d.file)))
	case text == "target-group" && !slices.Contains(dirs, experimentsFolder):
		s.groups = append(s.groups, d.parseTargetGroup(n))
	case text == "experiment" || text == "target-group":
		d.reject(kind.at, "type", "%s does not belong in this folder (move it, or correct the type)", text)
	default:
		d.reject(kind.at, "type", "unknown type %q (write experiment or target-group)", text)
	}
}

// Archived reports whether a file path is in the archive folder of its tree.
func Archived(name string) bool {
	dirs := strings.Split(path.Dir(name), "/")
	return slices.Contains(dirs[max(slices.Index(dirs, experimentsFolder), 0):], archivedFolder)
}

// HasTree reports whether a folder has any of the folders of a tree in the older format.
func HasTree(tree fs.FS) bool {
	return slices.ContainsFunc([]string{experimentsFolder, groupsFolder, archivedFolder}, func(name string) bool {
		_, err := fs.Stat(tree, name)
		return err == nil
	})
}
