package main_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const thisModule = "github.com/hoistflags/hoist"

// layers lists the top-level folders from the bottom up. A package may import its own folder and the folders of lower layers.
var layers = [][]string{
	{"evaluator", "web", "docs", "examples"}, // the last three only embed files
	{"fsm"},
	{"internal"},
	{"rollout", "cluster"},
	{"transport"},
	{"cmd", "chaos", "sdk", "tools"},
}

// restriction narrows what the layers permit, for a folder and for every folder below it that has no restriction of its own.
type restriction struct {
	folder  string
	imports []string // folders of this module, including their subfolders; nil permits all
	modules []string // third-party modules; nil permits all
	pure    bool     // no clock, randomness or I/O
}

const (
	strictJSONModule = "github.com/go-json-experiment/json"
)

var (
	noImports = []string{}

	// The pure packages that the state machine is built from.
	packagesBelowState = []string{"evaluator", "fsm/model", "fsm/definitions", "fsm/replay"}

	// The packages that an application compiles when it imports the Go SDK, and their third-party dependencies.
	sdkPackages = []string{
		"evaluator",
		"transport/api",
		"internal/system/certificate",
		"transport/client",
		"internal/system/sealed",
		"transport/wire",
		"transport/internal/counter",
		"transport/internal/report",
		"transport/internal/upstream",
		"internal/system/atomicfile",
		"internal/system/backoff",
		"internal/format/sdkfile",
		"internal/format/serveraddr",
		"internal/system/dialer",
		"internal/format/schemabounds",
		"internal/format/knownfields",
	}
	sdkModules = []string{"connectrpc.com/connect", "github.com/google/uuid", "google.golang.org/protobuf"}
)

var restrictions = []restriction{
	// Evaluation, the state machine, importers and the statistics give the same result on every server.
	{folder: "evaluator", modules: []string{strictJSONModule, "github.com/twmb/murmur3"}, pure: true},
	{folder: "fsm", imports: packagesBelowState, modules: []string{strictJSONModule, "github.com/klauspost/compress"}, pure: true},
	{
		folder:  "internal/importer",
		imports: []string{"evaluator", "fsm", "internal/format/charset", "internal/importer", "internal/manifest"},
		modules: []string{strictJSONModule, "go.yaml.in/yaml/v4"}, // it decodes the nodes that internal/manifest has parsed
		pure:    true,
	},
	{folder: "internal/importer/cloudbees"}, // it reads and writes YAML files
	{folder: "internal/experiment/outcomes", imports: []string{"fsm/model"}, modules: noImports, pure: true},
	{folder: "internal/experiment/sequential", imports: []string{"fsm", "internal/experiment/statistics"}, modules: noImports, pure: true},

	// Formats, sentences and connections need no state.
	{folder: "internal/explain/sentence", imports: append([]string{"internal/format/reasons"}, packagesBelowState...), modules: noImports},
	{folder: "internal/format", imports: append([]string{"internal/format"}, packagesBelowState...)},
	{folder: "internal/system", imports: []string{"internal/system"}},

	// The Go SDK and its test support add few dependencies to an application.
	{folder: "internal/format/shortform", imports: sdkPackages, modules: []string{strictJSONModule}, pure: true},
	{folder: "internal/system/atomicfile", imports: noImports, modules: noImports},
	{folder: "internal/system/backoff", imports: noImports, modules: noImports},
	{folder: "internal/system/dialer", imports: noImports, modules: noImports},
	{folder: "internal/format/sdkfile", imports: noImports, modules: noImports},
	{folder: "internal/format/serveraddr", imports: noImports, modules: noImports},
	{folder: "internal/format/knownfields", imports: noImports, modules: noImports},
	{folder: "sdk", imports: sdkPackages, modules: sdkModules},
	{folder: "sdk/randomcases", imports: packagesBelowState, modules: noImports},
	{folder: "transport/api", imports: sdkPackages, modules: sdkModules},
	{folder: "internal/system/certificate", imports: noImports, modules: sdkModules},
	{folder: "transport/client", imports: sdkPackages, modules: sdkModules},
	{folder: "transport/client/hoisttest", imports: append([]string{"internal/format/shortform"}, sdkPackages...), modules: sdkModules},
	{folder: "transport/internal/counter", imports: sdkPackages, modules: sdkModules},
	{folder: "transport/internal/report", imports: sdkPackages, modules: sdkModules},
	{folder: "transport/internal/upstream", imports: sdkPackages, modules: sdkModules},
	{folder: "internal/system/sealed", imports: []string{"internal/system/atomicfile"}, modules: sdkModules},
	{
		folder: "transport/wire",
		imports: append(
			[]string{
				"fsm",
				"fsm/definitions/lint",
				"internal/explain/sentence",
				"internal/format/metrictable",
				"internal/format/phrase",
				"transport/internal/measurement",
			},
			sdkPackages...),
		modules: sdkModules,
	},
}

// listedPackage is a package as "go list" reports it.
type listedPackage struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	Imports    []string
	Standard   bool
	Module     *struct {
		Path string
		Main bool
	}
}

func TestArchitecture_AllowsEveryImport(t *testing.T) {
	packages := listPackages(t)
	modules := map[string]string{} // import path → module path
	for _, p := range packages {
		if p.Module != nil {
			modules[p.ImportPath] = p.Module.Path
		}
	}
	for _, p := range packages {
		if p.Module == nil || !p.Module.Main {
			continue
		}
		folder := strings.TrimPrefix(strings.TrimPrefix(p.ImportPath, thisModule), "/")
		if _, level := layerOf(folder); level < 0 {
			t.Errorf("%s is in no layer: add it to layers in architecture_test.go", folder)
			continue
		}
		for _, imported := range p.Imports {
			if why := importViolation(folder, imported, modules[imported]); why != "" {
				t.Error(why)
			}
		}
	}
}

func TestArchitecture_RejectsImportsOfHigherLayers(t *testing.T) {
	for _, c := range []struct{ folder, imported string }{
		{"evaluator", "fsm/model"},
		{"fsm", "internal/format/valueschema"},
		{"internal/admission/restore", "cluster"},
		{"rollout", "cluster"},
		{"rollout", "transport/client"},
		{"transport", "cmd/hoist/internal/output"},
		{"transport/client", "fsm"},
	} {
		require.NotEmpty(t, importViolation(c.folder, thisModule+"/"+c.imported, thisModule), "%s imports %s", c.folder, c.imported)
	}
}

// isInFolder reports whether folder is parent or one of its subfolders.
func isInFolder(folder, parent string) bool {
	return folder == parent || strings.HasPrefix(folder, parent+"/")
}

// layerOf returns the top-level folder of a folder, and the index of its layer. The index is -1 if it has no layer.
func layerOf(folder string) (top string, level int) {
	top, _, _ = strings.Cut(folder, "/")
	return top, slices.IndexFunc(layers, func(layer []string) bool { return slices.Contains(layer, top) })
}

// restrictionOf returns the restriction of the folder or of its nearest parent. The zero value permits everything.
func restrictionOf(folder string) restriction {
	var nearest restriction
	for _, r := range restrictions {
		if isInFolder(folder, r.folder) && len(r.folder) > len(nearest.folder) {
			nearest = r
		}
	}
	return nearest
}

// importViolation returns the reason why folder must not import the package of the module, or "" if the import is permitted.
// The module is "" for the standard library, which TestArchitecture_PureFoldersHaveNoClockOrIO checks.
func importViolation(folder, imported, module string) string {
	const remedy = "Declare an interface where it is used, or move what both need to a lower layer"
	r := restrictionOf(folder)
	if module != thisModule {
		if module == "" || r.modules == nil || slices.Contains(r.modules, module) {
			return ""
		}
		return fmt.Sprintf("%s imports %s: %s may use the standard library and [%s] only",
			folder, imported, r.folder, strings.Join(r.modules, ", "))
	}
	target := strings.TrimPrefix(imported, thisModule+"/")
	top, level := layerOf(folder)
	if targetTop, targetLevel := layerOf(target); targetTop != top && targetLevel >= level {
		return fmt.Sprintf("%s imports %s, but %s is not in a layer below %s. %s", folder, target, targetTop, top, remedy)
	}
	if r.imports != nil && !slices.ContainsFunc(r.imports, func(permitted string) bool { return isInFolder(target, permitted) }) {
		return fmt.Sprintf("%s imports %s, but %s may only import [%s] of this module. %s", folder,
			target, r.folder, strings.Join(r.imports, ", "), remedy)
	}
	return ""
}

// cachedPackages is the result of listPackages, whose callers do not run in parallel.
var cachedPackages []listedPackage

// listPackages lists the packages of this module and their dependencies.
func listPackages(t *testing.T) []listedPackage {
	t.Helper()
	if cachedPackages != nil {
		return cachedPackages
	}
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}").Output()
	require.NoError(t, err)
	cmd := exec.Command("go", "list", "-deps", "-json=ImportPath,Dir,GoFiles,Imports,Standard,Module", "./...")
	cmd.Dir = strings.TrimSpace(string(root))
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	require.NoError(t, err, stderr.String())
	var packages []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(out)); ; {
		var p listedPackage
		err := decoder.Decode(&p)
		if errors.Is(err, io.EOF) {
			cachedPackages = packages
			return packages
		}
		require.NoError(t, err)
		packages = append(packages, p)
	}
}
