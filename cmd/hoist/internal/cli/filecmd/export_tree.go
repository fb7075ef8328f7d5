package filecmd

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/importer/cloudbees"
)

// writeTree writes a CloudBees tree. It overwrites the existing file of each flag and group, or creates a new one.
func (e exporter) writeTree(ctx context.Context, src *flagfiles.Source, content fsm.Content, prune bool) error {
	a := e.app
	options, err := src.Options()
	if err != nil {
		return err
	}
	if flagfiles.IsUnify(src.Path) {
		return failure.New("an empty folder, to export in the older format",
			"%s has the newer CloudBees format, which hoist reads but does not write", src.Path)
	}
	plan, err := e.planTree(ctx, src, content)
	if err != nil {
		return err
	}
	if n := len(content.Templates); n > 0 {
		a.Notef("note: the export omits %s, because a CloudBees tree cannot hold templates", english.Plural(n, "template", ""))
	}
	out := plan.encodeTree(options)
	flagfiles.PrintFindings(a, out.Findings)
	if n := out.Findings.Errors(); n > 0 && !src.SkipInvalid {
		return failure.New(
			"correct the flags named above, or skip them with --skip-invalid",
			"%s; nothing was written",
			english.Plural(n, "error", ""),
		)
	}
	prune = flagfiles.ShouldPrune(a, prune, out.Findings)
	if err := os.MkdirAll(src.Path, 0o755); err != nil {
		return failure.New("another folder", "%v", err)
	}
	tree, err := os.OpenRoot(src.Path)
	if err != nil {
		return failure.New("another folder", "%v", err)
	}
	defer tree.Close() //nolint:errcheck // each file was already closed and checked
	files, obsolete, err := assignFiles(tree.FS(), out, options, prune)
	if err != nil {
		return failure.New("a readable folder", "%v", err)
	}
	if err := replaceTreeFiles(tree, files, obsolete, plan.mark); err != nil {
		return failure.New("another folder", "%v", err)
	}
	plan.printNotes(a)
	a.Print("%s: %s written, %d deleted\n", src.Path, english.Plural(len(files), "file", ""), len(obsolete))
	return nil
}

// planTree is [exporter.plan] for a tree, which may not exist yet.
func (e exporter) planTree(ctx context.Context, src *flagfiles.Source, content fsm.Content) (exportPlan, error) {
	if !cloudbees.HasTree(os.DirFS(src.Path)) {
		return e.plan(ctx, src.Path, nil, content)
	}
	files, err := e.readReplacedFiles(src)
	if err != nil {
		return exportPlan{}, err
	}
	if files != nil {
		flagfiles.Inherit(content, files.Content) // as an apply does
	}
	return e.plan(ctx, src.Path, files, content)
}

// encodeTree returns the files of the items to write. They may refer to the other items.
func (p *exportPlan) encodeTree(options cloudbees.Options) *cloudbees.Exported {
	all := p.own
	all.Flags, all.Segments = slices.Concat(all.Flags, p.others.Flags), slices.Concat(all.Segments, p.others.Segments)
	out := cloudbees.Export(all, options)
	for name := range flagfiles.Definitions(p.others) {
		delete(out.Objects, flagfiles.NodeOf(name))
	}
	return out
}

// replaceTreeFiles writes all files before it deletes any. After an interruption a flag may be in two files, but never in none.
func replaceTreeFiles(tree *os.Root, files map[string][]byte, obsolete []string, mark flagfiles.Mark) error {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		old, _ := tree.ReadFile(name) // a file that cannot be read is replaced
		if mark.IsIn(old) && bytes.Equal(flagfiles.WithoutMark(old), files[name]) {
			continue // a new mark alone would be noise in git
		}
		if err := tree.MkdirAll(path.Dir(name), 0o755); err != nil {
			return err
		}
		if err := tree.WriteFile(name, mark.AddTo(files[name]), 0o644); err != nil {
			return err
		}
	}
	for _, name := range obsolete {
		if err := tree.Remove(name); err != nil {
			return err
		}
	}
	return nil
}

// assignFiles chooses the file of each flag and group, preferring the file that already defines it. Archived flags have their own folder,
// so a flag that was archived or unarchived gets a new file. obsolete lists the files to delete: the old files of such flags and, with
// prune, those of flags and groups that no longer exist.
func assignFiles(
	tree fs.FS, out *cloudbees.Exported, o cloudbees.Options, prune bool,
) (files map[string][]byte, obsolete []string, err error) {
	existing, err := cloudbees.Import(tree, o)
	if err != nil {
		return nil, nil, err
	}
	// A file need not be named after its flag, so the name that a new flag would get may be in use.
	usedPaths := map[string]bool{}
	for object, name := range existing.Paths {
		usedPaths[name] = !prune || out.Objects[object] != ""
	}
	files = map[string][]byte{}
	for object, defaultPath := range out.Objects {
		name, ok := existing.Paths[object]
		if !ok || cloudbees.Archived(name) != cloudbees.Archived(defaultPath) {
			name = defaultPath
			for n := 2; usedPaths[name]; n++ {
				name = fmt.Sprintf("%s+%d.yaml", strings.TrimSuffix(defaultPath, ".yaml"), n) // keys cannot contain +
			}
		}
		files[name] = out.Files[defaultPath]
	}
	for object, name := range existing.Paths {
		_, written := files[name]
		if _, exported := out.Objects[object]; !written && (prune || exported) {
			obsolete = append(obsolete, name)
		}
	}
	slices.Sort(obsolete)
	return files, obsolete, nil
}
