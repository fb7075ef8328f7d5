package main

import (
	"bytes"
	"embed"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// files holds what the module has in addition to the copied packages. The suffix of the names keeps Go's tools from reading them here.
//
//go:embed files
var files embed.FS

// writeModule writes the public packages, everything that they import, and the module's own files.
func writeModule(repository, version, out string) error {
	if err := os.Mkdir(out, 0o755); err != nil {
		return err
	}
	packages := map[string][]*sourceFile{}
	for pending := slices.Collect(maps.Keys(publicFolders)); len(pending) > 0; pending = pending[1:] {
		folder := pending[0]
		if packages[folder] != nil {
			continue
		}
		sources, err := parseFolder(filepath.Join(repository, folder), func(name string) bool { return isCopied(folder, name) })
		if err != nil {
			return err
		}
		packages[folder] = sources
		for _, source := range sources {
			pending = append(pending, source.importedFolders()...)
		}
	}
	for _, name := range replacedFiles {
		data, err := files.ReadFile("files/" + name + ".in")
		if err != nil {
			return err
		}
		source, err := parseFile(name, data)
		if err != nil {
			return err
		}
		packages[clientFolder] = append(packages[clientFolder], source)
	}
	if err := makeRootPackage(packages[clientFolder]); err != nil {
		return err
	}
	for folder, sources := range packages {
		if err := writePackage(filepath.Join(out, targetFolder(folder)), sources); err != nil {
			return err
		}
	}
	return writeOtherFiles(repository, version, out)
}

// writeOtherFiles writes the files that are not Go source.
func writeOtherFiles(repository, version, out string) error {
	license, err := os.ReadFile(filepath.Join(repository, "LICENSE"))
	if err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(out, "LICENSE"), license, 0o644); err != nil {
		return err
	}
	return fs.WalkDir(files, "files", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || strings.HasSuffix(name, ".go.in") {
			return err
		}
		data, err := files.ReadFile(name)
		if err != nil {
			return err
		}
		target := strings.TrimSuffix(strings.TrimPrefix(name, "files/"), ".in")
		return os.WriteFile(filepath.Join(out, target), bytes.ReplaceAll(data, []byte("@VERSION@"), []byte(version)), 0o644)
	})
}

func copyProgram(source, out string) error {
	sources, err := parseFolder(source, func(string) bool { return true })
	if err != nil {
		return err
	}
	return writePackage(out, sources)
}

// parseFolder parses the selected Go files of a package, for all platforms and without its tests.
func parseFolder(dir string, selected func(name string) bool) (sources []*sourceFile, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		name := entry.Name()
		if path.Ext(name) != ".go" || strings.HasSuffix(name, "_test.go") || !selected(name) {
			continue
		}
		data, err := os.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		source, err := parseFile(name, data)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", dir, err)
		}
		sources = append(sources, source)
	}
	if len(sources) == 0 {
		return nil, fmt.Errorf("no Go file of %s is selected: check the folder, and isCopied in tools/gosdk/layout.go", dir)
	}
	return sources, nil
}

func writePackage(dir string, sources []*sourceFile) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, source := range sources {
		source.redirectImports()
		data, err := source.format()
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, source.name), data, 0o644); err != nil {
			return err
		}
	}
	return nil
}
