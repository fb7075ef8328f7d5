package importer

import (
	"fmt"
	"strings"
)

// resource is an object of Kubernetes with flags in it. That is where flagd and GO Feature Flag mostly have their files.
type resource struct {
	APIVersion, Kind Value // a flag may have one of these names, and is an object then
	Items            []Raw
	Data             map[string]string
	Spec             struct{ FlagSpec Raw }
}

// unwrapped returns the document inside a resource, and any other document as it is.
func unwrapped(document []byte) ([]byte, error) {
	var r resource
	if Decode(document, &r) != nil || r.APIVersion.AsString() == "" {
		return document, nil //nolint:nilerr // no resource: the system's translator says what is wrong with it
	}
	switch kind, files := r.Kind.AsString(), Sorted(r.Data); {
	case r.Spec.FlagSpec != nil:
		return r.Spec.FlagSpec, nil
	case strings.HasSuffix(kind, "List") && len(r.Items) == 1:
		return unwrapped(r.Items[0])
	case strings.HasSuffix(kind, "List"):
		return nil, fmt.Errorf("it lists %d resources; import one at a time", len(r.Items))
	case kind == "ConfigMap" && len(files) == 1:
		inner, err := asJSON([]byte(r.Data[files[0]]))
		if err != nil {
			return nil, fmt.Errorf("%s in the ConfigMap: %w", files[0], err)
		}
		return inner, nil
	case kind == "ConfigMap" && len(files) > 1:
		return nil, fmt.Errorf("the ConfigMap has several files: %s; save one of them, and import that", strings.Join(files, ", "))
	}
	return document, nil
}
