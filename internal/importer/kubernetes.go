package importer

import (
	"errors"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/internal/format/charset"
)

// kubernetesResource is a Kubernetes object. flagd and GO Feature Flag usually keep their files in such objects.
type kubernetesResource struct {
	APIVersion, Kind string
	Metadata         struct{ Name, Namespace string }
	Items            []kubernetesResource // of a list
	Data             map[string]string    // of a ConfigMap
	Spec             struct{ FlagSpec Raw }
}

// flagSource is a document with flags: a whole file, a FeatureFlag resource, or a file in a ConfigMap.
type flagSource struct {
	namespace, name, file string // of the resource; file is set for a ConfigMap only
	data                  []byte
}

// path returns the full name that Options.Resource accepts: [NAMESPACE/]NAME[/FILE].
func (s flagSource) path() string { return path.Join(s.namespace, s.name, s.file) }

// matches reports whether selector is the path of the source, with or without its namespace and file, or the file name alone.
func (s flagSource) matches(selector string) bool {
	return slices.Contains([]string{s.path(), path.Join(s.name, s.file), path.Join(s.namespace, s.name), s.name, s.file}, selector)
}

// sourcesIn returns the documents to import from a file. Without a selector, all FeatureFlag resources of a Kubernetes manifest are
// imported together. ConfigMaps can contain anything, so their files are never combined.
func sourcesIn(file []byte, selector string) ([]flagSource, error) {
	resources := resourcesIn(file)
	switch {
	case resources == nil && selector != "":
		return nil, errors.New("it is not a Kubernetes manifest; leave out --resource")
	case resources == nil:
		return []flagSource{{data: file}}, nil
	}
	var featureFlags, files []flagSource
	for _, r := range resources {
		switch r.Kind {
		case "FeatureFlag":
			featureFlags = append(featureFlags, flagSource{r.Metadata.Namespace, r.Metadata.Name, "", r.Spec.FlagSpec})
		case "ConfigMap":
			for _, name := range Sorted(r.Data) {
				files = append(files, flagSource{r.Metadata.Namespace, r.Metadata.Name, name, []byte(r.Data[name])})
			}
		}
	}
	all := slices.Concat(featureFlags, files)
	if len(all) == 0 {
		return nil, &StructureError{"none of its resources is a FeatureFlag or a ConfigMap with files"}
	}
	if selector == "" && len(featureFlags) > 0 {
		return featureFlags, nil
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

func formatPaths(sources []flagSource) string {
	names := make([]string, len(sources))
	for i, s := range sources {
		names[i] = s.path()
	}
	return strings.Join(names, ", ")
}

var (
	betweenDocuments = regexp.MustCompile(`(?m)^---(?:[ \t].*)?\r?$`)
	noComment        = regexp.MustCompile(`(?m)^[ \t]*[^#\s]`)
)

// resourcesIn returns the Kubernetes objects in a file, or nil if it contains anything else.
func resourcesIn(file []byte) (all []kubernetesResource) {
	text := string(charset.Decode(file))
	if !strings.Contains(text, "apiVersion") {
		return nil
	}
	for _, part := range betweenDocuments.Split(text, -1) {
		if !noComment.MatchString(part) {
			continue
		}
		var r kubernetesResource
		if data, err := asJSON([]byte(part), nil); err != nil || Decode(data, &r) != nil || r.APIVersion == "" {
			return nil
		}
		all = append(append(all, r), r.Items...)
	}
	return all
}

// translate adds the flags and segments of the source to b. Errors name the resource.
func (s flagSource) translate(b *Builder) error {
	if s.data == nil && s.path() != "" {
		return &StructureError{"FeatureFlag " + s.path() + " has no spec.flagSpec"}
	}
	document, err := asJSON(s.data, b.system.Schema)
	if err == nil {
		err = b.system.Translate(b, document)
	}
	if err != nil && s.path() != "" {
		return fmt.Errorf("%s: %w", s.path(), err)
	}
	return err
}
