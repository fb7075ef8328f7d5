package manifest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
)

// Files reads one file, or every *.yaml, *.yml and *.json file under a directory, in lexical order. It skips names that start with a dot.
// An unreadable file becomes a Source with Err set, which Parse reports as a finding.
func Files(tree fs.FS, root string) ([]Source, error) {
	var sources []Source
	err := fs.WalkDir(tree, root, func(name string, entry fs.DirEntry, err error) error {
		switch hidden := name != root && strings.HasPrefix(entry.Name(), "."); {
		case err != nil && name == root:
			return err
		case err != nil: // a subdirectory
			sources = append(sources, Source{Name: name, Err: withoutPath(err)})
			return fs.SkipDir
		case entry.IsDir() && hidden:
			return fs.SkipDir
		case entry.IsDir() || hidden:
			return nil
		case name != root && entry.Type()&fs.ModeSymlink != 0 && mayBeFolder(tree, name):
			// skipping it silently would make --prune delete its flags
			sources = append(sources, Source{
				Name: name,
				Err:  errors.New("symbolic links to a directory or outside this directory are not followed; put the files here instead"),
			})
			return nil
		case name != root && !slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(path.Ext(name))):
			return nil
		}
		data, err := readFile(tree, name)
		if err != nil && entry.Type()&fs.ModeSymlink != 0 {
			err = fmt.Errorf("%w; links are followed within the folder only", withoutPath(err))
		}
		sources = append(sources, Source{Name: name, Data: data, Err: withoutPath(err)})
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("manifest: read %s: %w", root, err)
	}
	if len(sources) == 0 {
		return nil, fmt.Errorf("manifest: %s contains no *.yaml, *.yml or *.json file", root)
	}
	return sources, nil
}

// mayBeFolder reports whether a symbolic link may point to a directory. For a target outside the tree it guesses from the link's name.
func mayBeFolder(tree fs.FS, link string) bool {
	info, err := fs.Stat(tree, link)
	return err == nil && info.IsDir() || err != nil && path.Ext(link) == ""
}

// readFile reads at most MaxFile+1 bytes, which is enough to detect an oversized file.
func readFile(tree fs.FS, name string) (data []byte, err error) {
	f, err := tree.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // read only: nothing can be lost
	return io.ReadAll(io.LimitReader(f, MaxFile+1))
}

// withoutPath strips the file name from an error, because the finding already has it.
func withoutPath(err error) error {
	var pathErr *fs.PathError
	if errors.As(err, &pathErr) {
		return pathErr.Err
	}
	return err
}
