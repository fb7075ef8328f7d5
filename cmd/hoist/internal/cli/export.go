package cli

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/manifest"
	"github.com/hoistflags/hoist/fsm/manifest/cloudbees"
)

// Export is "hoist export".
func Export(a *command.App) *cobra.Command {
	var src flagfiles.Source
	var prune bool
	c := &cobra.Command{
		Use: "export", Annotations: command.Subject("ENV", "env"), Short: "Print or write all flags of an environment, ready for apply",
		Long: `Print all flags and segments of an environment, or write them to a file or folder. A CloudBees tree is written into a folder, one file per
flag; a flag that has a file there already stays in it. What that format cannot express is an error that names flag and field, and nothing is
written unless --skip-invalid.`,
		Example: "  hoist export > flags.yaml\n  hoist export -e production -o json\n" +
			"  hoist export -f tree --format cloudbees --prune", Args: command.Takes(),
		RunE: func(cmd *cobra.Command, _ []string) error {
			n, err := a.Connect()
			if err != nil {
				return err
			}
			content, err := flagfiles.Declared(cmd.Context(), a, n)
			if err != nil {
				return err
			}
			switch {
			case src.Format == flagfiles.FormatCloudBees && (src.Path == "" || src.Path == "-"):
				return failure.Usage(cmd, "a CloudBees tree is written into a folder: name it with --file")
			case src.Format == flagfiles.FormatCloudBees && a.Output != "yaml":
				return failure.Usage(cmd, "a CloudBees tree is YAML; leave -o out")
			case src.Format == flagfiles.FormatCloudBees:
				return exportTree(a, &src, content, prune)
			case prune || src.SkipInvalid:
				return failure.Usage(cmd, "--prune and --skip-invalid are for a CloudBees tree; one file needs neither")
			}
			return exportNative(a, &src, content)
		},
	}
	src.AddFlags(c)
	c.Flags().Lookup("file").Usage = "file or folder to write; a CloudBees tree needs one"
	c.Flags().BoolVar(&prune, "prune", false, "cloudbees: delete the files of flags and groups that are gone")
	return a.Printing(a.Scoped(c), "yaml", "json")
}

// exportNative prints the content in the shape that apply reads, or writes it to a file.
func exportNative(a *command.App, src *flagfiles.Source, content fsm.Content) error {
	if _, err := src.Options(); err != nil {
		return err
	}
	out, err := nativeText(a, content)
	if err != nil {
		return err
	}
	if src.Path == "" || src.Path == "-" {
		_, err = a.Stdout.Write(out)
		return err
	}
	name := src.Path
	if info, err := os.Stat(name); err == nil && info.IsDir() {
		name = filepath.Join(name, "flags."+a.Output)
	}
	if err := os.WriteFile(name, out, 0o644); err != nil {
		return failure.New("another file", "%v", err)
	}
	fmt.Fprintln(a.Stdout, name)
	return nil
}

// nativeText is a document that apply reads.
func nativeText(a *command.App, content fsm.Content) ([]byte, error) {
	if a.Output == "yaml" {
		return manifest.Export(content)
	}
	document := map[string]any{"flags": content.Flags, "segments": content.Segments}
	if len(content.Flags) == 0 {
		document["flags"] = []any{}
	}
	if len(content.Segments) == 0 {
		document["segments"] = []any{}
	}
	if len(content.Schedules) > 0 {
		document["schedules"] = content.Schedules
	}
	text, err := json.MarshalIndent(document, "", "  ")
	if err != nil {
		return nil, fmt.Errorf("printing an answer: %w", err)
	}
	return append(text, '\n'), nil
}

// exportTree writes a CloudBees tree: over the files that describe the same flags and groups, or into new ones.
func exportTree(a *command.App, src *flagfiles.Source, content fsm.Content, prune bool) error {
	options, err := src.Options()
	if err != nil {
		return err
	}
	if flagfiles.IsUnify(src.Path) {
		return failure.New("an empty folder, which gets the older form", "%s holds the newer CloudBees form, which hoist reads but does not write", src.Path)
	}
	out := cloudbees.Export(content, options)
	flagfiles.TellFindings(a, out.Findings)
	if n := out.Findings.Errors(); n > 0 && !src.SkipInvalid {
		return failure.New("correct the flags named above, or leave them out with --skip-invalid", "%d error(s); nothing was written", n)
	}
	prune = prunes(a, prune, out.Findings)
	if err := os.MkdirAll(src.Path, 0o755); err != nil {
		return failure.New("another folder", "%v", err)
	}
	tree, err := os.OpenRoot(src.Path)
	if err != nil {
		return failure.New("another folder", "%v", err)
	}
	defer tree.Close() //nolint:errcheck // every file is closed, or its error told, before
	placed, gone, err := places(tree.FS(), out, options, prune)
	if err != nil {
		return failure.New("a folder that can be read", "%v", err)
	}
	// First everything is written, then old files are deleted. If the command is interrupted, a flag may be in two files, but never in
	// none.
	for _, name := range slices.Sorted(maps.Keys(placed)) {
		if err := tree.MkdirAll(path.Dir(name), 0o755); err != nil {
			return failure.New("another folder", "%v", err)
		}
		if err := tree.WriteFile(name, placed[name], 0o644); err != nil {
			return failure.New("another folder", "%v", err)
		}
	}
	for _, name := range gone {
		if err := tree.Remove(name); err != nil {
			return failure.New("another folder", "%v", err)
		}
	}
	a.Print("%s: %d file(s) written, %d deleted\n", src.Path, len(placed), len(gone))
	return nil
}

// places decides which file each flag and group is written to: the one that describes it already, if there is one. Archived flags have a
// place of their own in the tree, so one that was archived or brought back gets a new file. gone are the files to delete: the old ones of
// those and, with prune, those of flags and groups that do not exist any more.
func places(tree fs.FS, out *cloudbees.Exported, o cloudbees.Options, prune bool) (placed map[string][]byte, gone []string, err error) {
	there, err := cloudbees.Import(tree, o)
	if err != nil {
		return nil, nil, err
	}
	// A file need not be named after its flag, so the name that a new flag would get may be in use.
	taken := map[string]bool{}
	for object, name := range there.Paths {
		taken[name] = !prune || out.Objects[object] != ""
	}
	placed = map[string][]byte{}
	for object, usual := range out.Objects {
		name, ok := there.Paths[object]
		if !ok || cloudbees.Archived(name) != cloudbees.Archived(usual) {
			name = usual
			for n := 2; taken[name]; n++ {
				name = fmt.Sprintf("%s+%d.yaml", strings.TrimSuffix(usual, ".yaml"), n) // no key has a +
			}
		}
		placed[name] = out.Files[usual]
	}
	for object, name := range there.Paths {
		_, written := placed[name]
		if _, kept := out.Objects[object]; !written && (prune || kept) {
			gone = append(gone, name)
		}
	}
	slices.Sort(gone)
	return placed, gone, nil
}
