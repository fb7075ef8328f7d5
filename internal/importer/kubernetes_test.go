package importer_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/importer"
)

func TestImport_SelectsKubernetesResources(t *testing.T) {
	flags := func(key string) string {
		return fmt.Sprintf("{flags: {%s: {state: ENABLED, variants: {a: 2}, defaultVariant: a}}}", key)
	}
	featureFlag := func(namespace, name, key string) string {
		return fmt.Sprintf("---\n{apiVersion: v1, kind: FeatureFlag, metadata: {namespace: %s, name: %s}, spec: {flagSpec: %s}}\n",
			namespace, name, flags(key))
	}
	services := featureFlag("prod", "web", "banner") + featureFlag("prod", "api", "limit")
	namespaces := services + featureFlag("test", "web", "banner")
	configMap := fmt.Sprintf("---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {a.yaml: %q, b.yaml: %q, c.yaml: '{'}}\n",
		flags("a"), flags("b"))
	for name, c := range map[string]struct {
		file, resource, problem string
		keys                    []string
	}{
		"all FeatureFlags":             {file: services, keys: []string{"banner", "limit"}},
		"by name":                      {file: services, resource: "api", keys: []string{"limit"}},
		"by namespace and name":        {file: namespaces, resource: "test/web", keys: []string{"banner"}},
		"clashing keys are left out":   {file: namespaces, keys: []string{"limit"}},
		"FeatureFlag before ConfigMap": {file: configMap + services, resource: "web", keys: []string{"banner"}},
		"file beside FeatureFlags":     {file: configMap + services, resource: "web/a.yaml", keys: []string{"a"}},
		"generated ConfigMap":          {file: configMap + services, keys: []string{"banner", "limit"}},
		"separate ConfigMap":           {file: configMap + featureFlag("prod", "api", "limit"), keys: []string{"a", "b", "limit"}},
		"file by name":                 {file: configMap, resource: "b.yaml", keys: []string{"b"}},
		"ambiguous name":               {file: namespaces, resource: "web", problem: "prod/web, test/web; choose one with --resource"},
		"several files":                {file: configMap, problem: "web/a.yaml, web/b.yaml, web/c.yaml; choose one with --resource"},
		"unknown name": {
			file: services, resource: "shop", problem: `"shop" not found; --resource accepts prod/web, prod/api`,
		},
		"broken file": {file: configMap, resource: "c.yaml", problem: "web/c.yaml: "},
		"empty resource": {
			file: services + "---\n{apiVersion: v1, kind: FeatureFlag, metadata: {name: old}}", problem: "old has no spec.flagSpec",
		},
		"foreign resources are not judged": {
			file: "{apiVersion: v1, kind: Pod, data: [1], spec: {mode: 0400, a: 1, a: 2}}\n" + services + "---\n", keys: []string{"banner", "limit"},
		},
		"nor are the other items of a list": {
			file: "apiVersion: v1\nkind: List\nitems:\n- {apiVersion: v1, kind: Pod, mode: 0400}\n- " + featureFlag("a", "b", "c")[4:],
			keys: []string{"c"},
		},
		"an error names the line of the file": {
			file: services + strings.Replace(featureFlag("a", "b", "c"), "a: 2", "a: 02", 1), problem: "a/b: line 6: 02 has a leading zero",
		},
		"no manifest": {file: flags("a"), resource: "web", problem: "leave out --resource"},
	} {
		t.Run(name, func(t *testing.T) {
			result, err := systems["flagd"].Import([]byte(c.file), importer.Options{Resource: c.resource})
			if c.problem != "" {
				require.ErrorContains(t, err, c.problem)
				return
			}
			require.NoError(t, err)
			var keys []string
			for _, f := range result.Content.Flags {
				keys = append(keys, f.Key)
			}
			require.Equal(t, c.keys, keys)
			for _, it := range result.Items {
				if it.Status == importer.LeftOut {
					require.Contains(t, it.Notes[0], "--resource (prod/web, prod/api, test/web)")
				}
			}
		})
	}
}
