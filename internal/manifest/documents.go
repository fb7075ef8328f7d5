package manifest

import (
	"bytes"
	"errors"
	"io"
	"regexp"

	"go.yaml.in/yaml/v4"
)

// versionDirective matches the directive %YAML 1.2 and what follows it up to the start of its document.
var versionDirective = regexp.MustCompile(`(?m)^(%YAML[ \t]+1\.)2((?:[ \t].*)?\r?\n(?:[ \t]*(?:[%#].*)?\r?\n)*---)`)

// NewLoader returns a loader for a user's YAML file. The library reads scalars as YAML 1.2 does, but accepts only the directive
// %YAML 1.1, so the loader gets that directive instead. All positions stay the same.
func NewLoader(data []byte, options ...yaml.Option) (*yaml.Loader, error) {
	if bytes.Contains(data, []byte("%YAML")) {
		data = versionDirective.ReplaceAll(data, []byte("${1}1${2}"))
	}
	return yaml.NewLoader(bytes.NewReader(data), options...)
}

// Documents returns the root of each document of a YAML or JSON file. It omits empty documents, such as the one after a final ---.
// It checks only the syntax, so that a caller can apply [NodeValue] to the parts that it uses. The error is a *SyntaxError.
func Documents(data []byte) (roots []*yaml.Node, err error) {
	if err := checkMemoryForNodes(data); err != nil {
		return nil, &SyntaxError{Message: err.Error()}
	}
	data = jsonAsYAML(data)
	loader, err := NewLoader(data)
	for err == nil {
		root := new(yaml.Node)
		if err = loader.Load(root); err != nil {
			break
		}
		if root.Kind == yaml.DocumentNode {
			root = root.Content[0]
		}
		if !isEmpty(root) {
			roots = append(roots, root)
		}
	}
	if errors.Is(err, io.EOF) {
		return roots, nil
	}
	line, _, why := Syntax(data, err)
	return nil, &SyntaxError{Line: line, Message: why}
}

// isEmpty reports whether a node is null because nothing was written.
func isEmpty(n *yaml.Node) bool { return n.Value == "" && isNull(n) }
