// Package coderefs implements "hoist flag refs". Scan finds flag keys in source files, and Advise joins them with the server's
// cleanup verdicts.
package coderefs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/git-pkgs/gitignore"
)

// Location is a line that mentions a flag.
type Location struct {
	File     string `json:"file"` // begins with the directory as the caller named it
	Line     int    `json:"line"`
	Name     string `json:"name,omitempty"`     // the constant or other name on the line, if it is not the key
	Possible bool   `json:"possible,omitempty"` // the name may mean something else
}

// Unsearched is a path that may hold a reference, but whose content is not available.
type Unsearched struct {
	Path  string
	Cause string // includes the remedy
}

// The causes of Unsearched.
const (
	emptySubmodule = "a submodule that is not checked out; run git submodule update --init --recursive"
	absentFile     = "tracked by git but absent; restore it, commit its deletion, or run git sparse-checkout disable"
	absentLFSFile  = "a Git LFS pointer; run git lfs pull"
	outsideLink    = "a symbolic link whose target was not searched; also name the target's directory"
)

// mediaExtensions are those of files that hold no source code, so that their content is not needed.
var mediaExtensions = strings.Fields(".png .jpg .jpeg .gif .webp .ico .psd .pdf .mp3 .mp4 .mov .wav .ogg .webm .ttf .otf .woff .woff2")

// Result holds the references in the scanned directories.
type Result struct {
	References map[string][]Location // by key; certain ones first, then by file and line
	Files      int                   // text files that were searched
	Unsearched []Unsearched
	Warnings   []string // why files that match .gitignore may be missing
}

// Options select what Scan searches for, and where.
type Options struct {
	Keys        []string
	UnknownKeys []string // evaluated keys that are not flags; only exact matches and their constants are found
	Aliases     []string // KEY=NAME, or a name that contains {key}
	Excludes    []string // in .gitignore syntax, relative to each directory
}

// Scan searches the text files below dirs for flags. It skips untracked files that git ignores, and excluded paths. An unreadable file is
// an error, because it may hold the last reference to a flag.
func Scan(ctx context.Context, dirs []string, o Options) (*Result, error) {
	names, err := newMatcher(o.Keys, o.Aliases)
	if err != nil {
		return nil, err
	}
	for _, key := range o.UnknownKeys {
		names.keys[key] = true
	}
	s := scanner{
		names:       names,
		constants:   constants{},
		excluded:    gitignore.New(""),
		seen:        map[string]bool{},
		evaluations: map[Location]bool{},
		result:      Result{References: map[string][]Location{}},
	}
	for _, pattern := range o.Excludes {
		if s.excluded.AddPatterns([]byte(pattern), ""); len(s.excluded.Errors()) > 0 {
			return nil, fmt.Errorf("invalid --exclude %q: expected a pattern in .gitignore syntax, such as docs/ or *.md", pattern)
		}
	}
	for _, dir := range dirs {
		if err := s.scanDirectory(ctx, dir); err != nil {
			return nil, err
		}
	}
	if err := s.scanConstants(ctx); err != nil {
		return nil, err
	}
	s.checkLinks()
	for key, found := range s.result.References {
		s.result.References[key] = onePerLine(s.doubtCommonWord(key, found))
	}
	s.result.Files = len(s.files)
	return &s.result, nil
}

type scanner struct {
	names       *matcher
	constants   constants
	excluded    *gitignore.Matcher
	seen        map[string]bool // absolute paths of files and directories, so that overlapping directories report each file once
	files       []string        // the text files
	links       []link
	evaluations map[Location]bool // the lines with a key that seem to evaluate it
	result      Result
}

// link is a symbolic link. Links are not followed.
type link struct{ name, absolute string }

func (s *scanner) scanDirectory(ctx context.Context, dir string) error {
	absolute, err := filepath.Abs(dir)
	if err == nil {
		absolute, err = filepath.EvalSymlinks(absolute)
	}
	if err != nil {
		return fmt.Errorf("cannot read %s: %w", dir, err)
	}
	if info, err := os.Stat(absolute); err != nil || !info.IsDir() {
		return fmt.Errorf("%s is not a directory: name the directory that holds the source code", dir)
	}
	// The walk starts at the repository's root, so that the .gitignore files above dir apply too.
	root := repositoryRoot(absolute)
	start, err := filepath.Rel(root, absolute)
	if err != nil {
		return err
	}
	s.seen[absolute] = true
	var repositories []string // relative to dir
	if isRepository(root) {
		repositories = append(repositories, ".")
	}
	unversioned := false // a .gitignore file is outside any repository
	err = gitignore.WalkFrom(root, start, func(path string, entry fs.DirEntry) error {
		full := filepath.Join(root, path)
		relative, err := filepath.Rel(absolute, full)
		if err != nil {
			return err
		}
		if entry.IsDir() && relative != "." && isRepository(full) && !s.excluded.MatchPath(filepath.ToSlash(relative), true) {
			repositories = append(repositories, relative)
		}
		unversioned = unversioned || entry.Name() == ".gitignore" && !isRepository(repositoryRoot(filepath.Dir(full)))
		return cmp.Or(s.visit(dir, absolute, relative, entry.Type()), ctx.Err())
	})
	if err != nil {
		return err
	}
	if unversioned {
		s.result.Warnings = append(s.result.Warnings,
			fmt.Sprintf("files in %s that match .gitignore were skipped, even if they are committed: it is not a git repository", dir))
	}
	for _, repository := range repositories {
		if err := s.scanTracked(ctx, dir, absolute, repository); err != nil {
			return err
		}
	}
	return nil
}

// scanTracked searches the files that git tracks below a subdirectory of dir, because .gitignore does not apply to them.
func (s *scanner) scanTracked(ctx context.Context, dir, absolute, subdirectory string) error {
	var stderr strings.Builder
	// core.fsmonitor can name a program, which a search must not run.
	git := exec.CommandContext(ctx, "git", "-c", "core.fsmonitor=", "ls-files", "-z")
	git.Dir, git.Stderr = filepath.Join(absolute, subdirectory), &stderr
	listed, err := git.Output()
	if err != nil {
		firstLine, _, _ := strings.Cut(stderr.String(), "\n")
		s.skip(filepath.Join(dir, subdirectory),
			"git ls-files failed, so tracked files may be missing: "+cmp.Or(firstLine, err.Error())+"; repair that")
		return ctx.Err()
	}
	for path := range strings.FieldsFuncSeq(string(listed), func(c rune) bool { return c == 0 }) {
		relative := filepath.Join(subdirectory, path)
		full := filepath.Join(absolute, relative)
		info, err := os.Lstat(full)
		switch {
		case s.excluded.MatchPath(filepath.ToSlash(relative), err == nil && info.IsDir()):
			continue
		case errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR):
			s.skip(filepath.Join(dir, relative), absentFile)
			continue
		case err != nil:
			return unreadable(err)
		case !info.IsDir():
			err = s.visit(dir, absolute, relative, info.Mode())
		case !isRepository(full):
			s.skip(filepath.Join(dir, relative), emptySubmodule)
		case !s.seen[full]: // the walk skipped the submodule, because it matches .gitignore
			err = s.scanTracked(ctx, dir, absolute, relative)
		}
		if err := cmp.Or(err, ctx.Err()); err != nil {
			return err
		}
	}
	return nil
}

func unreadable(err error) error {
	return fmt.Errorf("%w; make it readable, or skip it with --exclude", err)
}

// skip records a path that could not be searched.
func (s *scanner) skip(path, cause string) {
	if !slices.Contains(mediaExtensions, strings.ToLower(filepath.Ext(path))) {
		s.result.Unsearched = append(s.result.Unsearched, Unsearched{path, cause})
	}
}

// checkLinks records the links whose targets were not searched.
func (s *scanner) checkLinks() {
	for _, l := range s.links {
		if target, err := filepath.EvalSymlinks(l.absolute); err != nil || !s.seen[target] {
			s.skip(l.name, outsideLink)
		}
	}
}

// visit searches one path below dir, unless it is excluded or was already searched. absolute is the resolved path of dir.
func (s *scanner) visit(dir, absolute, relative string, mode fs.FileMode) error {
	full := filepath.Join(absolute, relative)
	if s.seen[full] || s.excluded.MatchPath(filepath.ToSlash(relative), mode.IsDir()) {
		return nil
	}
	s.seen[full] = true
	name := filepath.Join(dir, relative)
	switch {
	case mode&fs.ModeSymlink != 0:
		s.links = append(s.links, link{name, full})
	case mode.IsRegular():
		return s.scanFile(name)
	}
	return nil
}

func isRepository(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, ".git"))
	return err == nil
}

// repositoryRoot returns the nearest directory at or above dir that contains .git, or dir if there is none.
func repositoryRoot(dir string) string {
	for current := dir; ; current = filepath.Dir(current) {
		if isRepository(current) {
			return current
		}
		if filepath.Dir(current) == current {
			return dir
		}
	}
}

// scanFile records the keys and their other names in a file, and the constants that it declares.
func (s *scanner) scanFile(name string) error {
	kind, err := readWords(name, &keyAlphabet, func(w word) {
		key, exact := s.names.exact(w)
		if exact {
			s.add(key, Location{File: name, Line: w.line})
		}
		if exact && followsEvaluation(w) {
			s.evaluations[Location{File: name, Line: w.line}] = true
		}
		if exact && isLiteral(w) {
			s.constants.add(w, name)
		}
		// A word that spells one key can still name another, as flags.darkMode does for darkMode.
		s.names.possible(w, func(key string, as []byte) { s.add(key, Location{name, w.line, string(as), true}) })
	})
	switch {
	case err != nil:
		return unreadable(err)
	case kind == textContent:
		s.files = append(s.files, name)
	case kind == lfsPointer:
		s.skip(name, absentLFSFile)
	}
	return nil
}

// scanConstants reads the files again for the uses of constants, which can precede their declarations.
func (s *scanner) scanConstants(ctx context.Context) error {
	if len(s.constants) == 0 {
		return nil
	}
	for _, name := range s.files {
		_, err := readWords(name, &identifierAlphabet, func(w word) {
			s.constants.match(w, name, func(key string, certain bool) { s.add(key, Location{name, w.line, string(w.text), !certain}) })
		})
		if err != nil {
			return unreadable(err)
		}
		if err := ctx.Err(); err != nil {
			return err
		}
	}
	return nil
}

func (s *scanner) add(key string, at Location) {
	if found := s.result.References[key]; len(found) == 0 || found[len(found)-1] != at {
		s.result.References[key] = append(found, at)
	}
}

// doubtCommonWord handles a key of one word that the code has in many places, and so probably uses for other things too. Its references
// become possible uses, except those that seem to evaluate it. It modifies found.
func (s *scanner) doubtCommonWord(key string, found []Location) []Location {
	const maxReferences = 10
	references := 0
	for _, at := range found {
		if !at.Possible && at.Name == "" {
			references++
		}
	}
	if references <= maxReferences || strings.ContainsAny(key, "-._") || strings.ToLower(key) != key {
		return found
	}
	for i, at := range found {
		if !s.evaluations[at] {
			found[i].Name, found[i].Possible = cmp.Or(at.Name, key), true
		}
	}
	return found
}

// onePerLine keeps the most certain location of each line, and sorts the certain locations first.
func onePerLine(found []Location) []Location {
	byCertainty := func(a, b Location) int {
		switch {
		case a.Possible == b.Possible:
			return 0
		case a.Possible:
			return 1
		}
		return -1
	}
	slices.SortFunc(found, func(a, b Location) int {
		return cmp.Or(strings.Compare(a.File, b.File), cmp.Compare(a.Line, b.Line), byCertainty(a, b), strings.Compare(a.Name, b.Name))
	})
	found = slices.CompactFunc(found, func(a, b Location) bool { return a.File == b.File && a.Line == b.Line })
	slices.SortStableFunc(found, byCertainty)
	return found
}
