package importer

import (
	"bytes"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/go-json-experiment/json"
	"go.yaml.in/yaml/v4"

	"github.com/hoistflags/hoist/internal/format/charset"
	"github.com/hoistflags/hoist/internal/manifest"
)

// kubernetesResource is a Kubernetes object. flagd and GO Feature Flag usually keep their files in such objects.
type kubernetesResource struct {
	APIVersion string `yaml:"apiVersion"`
	Kind       string
	node       *yaml.Node
}

// kubernetesContent holds the fields that the import reads from a FeatureFlag, a ConfigMap or a list.
type kubernetesContent struct {
	Metadata struct{ Name, Namespace string }
	Items    []yaml.Node          // of a list
	Data     map[string]yaml.Node // of a ConfigMap
	Spec     struct {
		FlagSpec yaml.Node `yaml:"flagSpec"`
	}
}

// flagSource is a document with flags: a whole file, a FeatureFlag resource, or a file in a ConfigMap.
type flagSource struct {
	namespace, name, file string     // of the resource; file is set for a ConfigMap only
	spec                  *yaml.Node // of a FeatureFlag
	data                  []byte     // of a file
}

// path returns the full name that Options.Resource accepts: [NAMESPACE/]NAME[/FILE].
func (s flagSource) path() string { return path.Join(s.namespace, s.name, s.file) }

// matches reports whether selector is the path of the source, with or without its namespace and file, or the file name alone.
func (s flagSource) matches(selector string) bool {
	return slices.Contains([]string{s.path(), path.Join(s.name, s.file), path.Join(s.namespace, s.name), s.name, s.file}, selector)
}

// sourcesIn returns the documents to import from a file. Without a selector, all FeatureFlag resources of a Kubernetes manifest are
// imported together, with the flagd files beside them. Other files of ConfigMaps can contain anything, so they are never combined.
func sourcesIn(file []byte, selector string) ([]flagSource, error) {
	resources := resourcesIn(file)
	switch {
	case resources == nil && selector != "":
		return nil, errors.New("it is not a Kubernetes manifest; leave out --resource")
	case resources == nil:
		return []flagSource{{data: file}}, nil
	}
	featureFlags, files, err := candidatesIn(resources)
	if err != nil {
		return nil, err
	}
	all := slices.Concat(featureFlags, files)
	if len(all) == 0 {
		return nil, &StructureError{"none of its resources is a FeatureFlag or a ConfigMap with files"}
	}
	if selector == "" && len(featureFlags) > 0 {
		return slices.Concat(featureFlags, separateFlagdFiles(files, featureFlags)), nil
	}
	// The operator generates a ConfigMap with the name of its FeatureFlag, so the FeatureFlag takes precedence.
	for _, candidates := range [][]flagSource{featureFlags, files} {
		found := slices.DeleteFunc(candidates, func(s flagSource) bool { return selector != "" && !s.matches(selector) })
		if len(found) == 1 {
			return found, nil
		}
		if len(found) > 1 {
			return nil, fmt.Errorf("it has several documents: %s; choose one with --resource", formatPaths(found))
		}
	}
	return nil, fmt.Errorf("resource %q not found; --resource accepts %s", selector, formatPaths(all))
}

// separateFlagdFiles returns the files that define flagd flags, except those that the operator has generated from a FeatureFlag.
func separateFlagdFiles(files, featureFlags []flagSource) []flagSource {
	return slices.DeleteFunc(files, func(file flagSource) bool {
		isGenerated := slices.ContainsFunc(featureFlags, func(f flagSource) bool { return f.name == file.name })
		return isGenerated || !definesFlagdFlags(file.data)
	})
}

func definesFlagdFlags(file []byte) bool {
	var document struct {
		Flags map[string]struct{ Variants map[string]yaml.Node }
	}
	roots, _ := manifest.Documents(file) // a file in another format has none
	if len(roots) != 1 || roots[0].Load(&document) != nil {
		return false
	}
	for _, flag := range document.Flags {
		if len(flag.Variants) > 0 {
			return true
		}
	}
	return false
}

// candidatesIn returns the FeatureFlag resources and the files of the ConfigMaps. It does not look into resources of other kinds.
func candidatesIn(resources []kubernetesResource) (featureFlags, files []flagSource, err error) {
	for i := 0; i < len(resources); i++ { // a list adds its items
		r := resources[i]
		if r.Kind != "FeatureFlag" && r.Kind != "ConfigMap" && !strings.HasSuffix(r.Kind, "List") {
			continue
		}
		var content kubernetesContent
		if err := r.node.Load(&content, yaml.WithUniqueKeys(false)); err != nil {
			return nil, nil, &manifest.SyntaxError{Line: r.node.Line, Message: "this is not a valid " + r.Kind + "; check it with kubectl"}
		}
		namespace, name := content.Metadata.Namespace, content.Metadata.Name
		if r.Kind == "FeatureFlag" {
			featureFlags = append(featureFlags, flagSource{namespace: namespace, name: name, spec: &content.Spec.FlagSpec})
		}
		for _, file := range Sorted(content.Data) {
			files = append(files, flagSource{namespace: namespace, name: name, file: file, data: []byte(content.Data[file].Value)})
		}
		for i := range content.Items {
			if item, ok := asResource(&content.Items[i]); ok {
				resources = append(resources, item)
			}
		}
	}
	return featureFlags, files, nil
}

func formatPaths(sources []flagSource) string {
	names := make([]string, len(sources))
	for i, s := range sources {
		names[i] = s.path()
	}
	return strings.Join(names, ", ")
}

// resourcesIn returns the Kubernetes objects in a file, or nil if it contains anything else.
func resourcesIn(file []byte) (all []kubernetesResource) {
	if file = charset.Decode(file); !bytes.Contains(file, []byte("apiVersion")) {
		return nil
	}
	roots, _ := manifest.Documents(file) // asJSON reports a syntax error, in the terms of JSON or YAML
	for _, root := range roots {
		r, ok := asResource(root)
		if !ok {
			return nil
		}
		all = append(all, r)
	}
	return all
}

func asResource(n *yaml.Node) (kubernetesResource, bool) {
	r := kubernetesResource{node: n}
	err := n.Load(&r, yaml.WithUniqueKeys(false))
	return r, err == nil && r.APIVersion != ""
}

// asJSON returns the document of the source. For schema, see System.Schema.
func (s flagSource) asJSON(schema reflect.Type) ([]byte, error) {
	if s.spec == nil {
		return asJSON(s.data, schema)
	}
	value, err := manifest.NodeValue(s.spec, nil)
	if err != nil {
		return nil, err
	}
	return json.Marshal(withStringKeys(value))
}

// translate adds the flags and segments of the source to b. Errors name the resource.
func (s flagSource) translate(b *Builder) error {
	if s.spec != nil && s.spec.IsZero() {
		return &StructureError{"FeatureFlag " + s.path() + " has no spec.flagSpec"}
	}
	document, err := s.asJSON(b.system.Schema)
	if err == nil {
		err = b.system.Translate(b, document)
	}
	if err != nil && s.path() != "" {
		return fmt.Errorf("%s: %w", s.path(), err)
	}
	return err
}
