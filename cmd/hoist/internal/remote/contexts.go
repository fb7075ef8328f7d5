package remote

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
)

// ReadContexts returns the configuration file, decoded and as text. Both are empty if there is no such file.
func ReadContexts(vars input.Variables) (file ContextsFile, text []byte, err error) {
	path := ContextsPath(vars)
	text, err = os.ReadFile(path)
	if errors.Is(err, os.ErrNotExist) || path == "" {
		return file, nil, nil
	}
	if err != nil {
		return file, nil, failure.New("", "cannot read the contexts: %v", err)
	}
	if err := yaml.Load(text, &file, yaml.WithKnownFields()); err != nil {
		return file, nil, failure.New("correct the file", "%s: %v", path, err)
	}
	return file, text, nil
}

// SaveContext sets fields of a context, which it creates if necessary, and makes it the current context. It keeps the rest of the
// configuration file, including comments.
func SaveContext(vars input.Variables, name string, fields map[string]string) error {
	_, text, err := ReadContexts(vars)
	if err != nil {
		return err
	}
	document := &yaml.Node{}
	if len(text) > 0 {
		if err := yaml.Load(text, document); err != nil {
			return err
		}
	}
	root := document
	if root.Kind == yaml.DocumentNode {
		root = root.Content[0]
	}
	ensureField(root, "current").SetString(name)
	for _, field := range slices.Sorted(maps.Keys(fields)) {
		entry := ensureField(ensureField(root, "contexts"), name)
		if entry.Kind == yaml.AliasNode || entry.Anchor != "" {
			return failure.New("edit "+ContextsPath(vars), "context %q shares its fields with another through a YAML anchor", name)
		}
		ensureField(entry, field).SetString(fields[field])
	}
	if text, err = yaml.Dump(document, yaml.WithIndent(2)); err != nil {
		return err
	}
	path := ContextsPath(vars)
	if path == "" {
		return failure.New("set XDG_CONFIG_HOME", "no home directory found")
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o600)
}

// ensureField returns the value of a field of a mapping, and adds the field if it is missing. An empty node becomes a mapping.
func ensureField(mapping *yaml.Node, name string) *yaml.Node {
	mapping.Kind, mapping.Tag = yaml.MappingNode, "!!map"
	for pair := range slices.Chunk(mapping.Content, 2) {
		if pair[0].Value == name {
			return pair[1]
		}
	}
	key, value := &yaml.Node{}, &yaml.Node{}
	key.SetString(name)
	mapping.Content = append(mapping.Content, key, value)
	return value
}
