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

const (
	thisModule = "github.com/hoistflags/hoist"
	cliFolder  = "cmd/hoist/internal/cli/"
)

// layers lists the folders of the module from the bottom up. An entry covers its subfolders, except those that have their own entry.
// A package may import its own entry and the lower layers. Entries of one layer do not import each other.
var layers = [][]string{
	{"internal/replay", "internal/testsupport", "transport/api", "fsm/zone", "web", "docs", "examples"},
	{"evaluator"},
	{"fsm/model"},
	// These parts of internal/replay use the types of the two layers below.
	{"internal/replay/drift", "internal/replay/enddate", "internal/replay/renames",
		"internal/replay/routetarget", "internal/replay/verdict"},
	{"internal/definitions", "internal/replay/flagrule"},
	{"fsm"},
	{"internal/format", "internal/schedules", "internal/system"},
	{"internal/explain"},
	{"internal/leader"},
	{"internal/admission", "fsm/manifest"},
	{"internal/explain/recorddiff"}, // it uses fsm/manifest
	{"cluster", "rollout", "transport"},
	{"cmd/hoist/internal", "chaos", "sdk", "transport/kube/kubetest"},
	{cliFolder + "flagcmd", cliFolder + "rolloutcmd", cliFolder + "changecmd", cliFolder + "filecmd",
		cliFolder + "evalcmd", cliFolder + "experimentcmd",
		cliFolder + "envcmd", cliFolder + "accesscmd", cliFolder + "clustercmd"},
	{"cmd/hoist/internal/program"},
	{"cmd", "cmd/hoist/internal/dist"},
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
	packagesBelowState = []string{"evaluator", "fsm/model", "internal/definitions", "internal/replay"}

	// The packages that an application compiles when it imports the Go SDK, and their third-party dependencies.
	sdkPackages = []string{
		"evaluator",
		"transport/api",
		"transport/certificate",
		"transport/client",
		"transport/sealed",
		"transport/wire",
		"transport/internal/counter",
		"transport/internal/report",
		"transport/internal/upstream",
		"internal/system/atomicfile",
		"internal/system/backoff",
		"internal/format/sdkfile",
		"internal/format/schemabounds",
		"internal/format/knownfields",
	}
	sdkModules = []string{"connectrpc.com/connect", "github.com/google/uuid", "google.golang.org/protobuf"}
)

var restrictions = []restriction{
	// Evaluation, the state machine and the statistics give the same result on every server.
	{folder: "internal/replay", modules: noImports, pure: true},
	{folder: "internal/replay/fieldchange", modules: []string{strictJSONModule}, pure: true},
	{folder: "internal/replay/flagrule", modules: []string{strictJSONModule}, pure: true},
	{folder: "internal/replay/message", pure: true},
	{folder: "evaluator", imports: []string{"evaluator", "internal/replay"},
		modules: []string{strictJSONModule, "github.com/twmb/murmur3"}, pure: true},
	{folder: "internal/definitions", imports: packagesBelowState, modules: []string{strictJSONModule}, pure: true},
	{folder: "fsm", imports: packagesBelowState,
		modules: []string{strictJSONModule, "github.com/klauspost/compress"}, pure: true},
	{folder: "fsm/zone", imports: noImports, modules: noImports},
	{folder: "fsm/manifest"},
	{
		folder: "fsm/manifest/importer", imports: []string{"evaluator", "fsm", "internal/replay/pattern"},
		modules: []string{strictJSONModule}, pure: true,
	},
	{folder: "rollout/outcomes", imports: []string{"fsm/model"}, modules: noImports, pure: true},
	{
		folder:  "rollout/internal/sequential",
		imports: []string{"fsm", "internal/replay/stateversion", "rollout/statistics"},
		modules: noImports,
		pure:    true,
	},

	// Formats, sentences and connections need no state.
	{folder: "internal/explain/sentence", imports: append([]string{"internal/format/reasons"}, packagesBelowState...), modules: noImports},
	{folder: "internal/format", imports: append([]string{"internal/format"}, packagesBelowState...)},
	{folder: "internal/system", imports: []string{"internal/system", "fsm/model", "transport/api"}},

	// The Go SDK and its test support add few dependencies to an application.
	{folder: "internal/format/shortform", imports: sdkPackages, modules: []string{strictJSONModule}, pure: true},
	{folder: "internal/system/atomicfile", imports: noImports, modules: noImports},
	{folder: "internal/system/backoff", imports: noImports, modules: noImports},
	{folder: "internal/format/sdkfile", imports: noImports, modules: noImports},
	{folder: "internal/format/knownfields", imports: noImports, modules: noImports},
	{folder: "sdk", imports: sdkPackages, modules: sdkModules},
	{folder: "sdk/randomcases", imports: packagesBelowState, modules: noImports},
	{folder: "transport/api", imports: sdkPackages, modules: sdkModules},
	{folder: "transport/certificate", imports: noImports, modules: sdkModules},
	{folder: "transport/client", imports: sdkPackages, modules: sdkModules},
	{folder: "transport/client/hoisttest", imports: append([]string{"internal/format/shortform"}, sdkPackages...), modules: sdkModules},
	{folder: "transport/internal/counter", imports: sdkPackages, modules: sdkModules},
	{folder: "transport/internal/report", imports: sdkPackages, modules: sdkModules},
	{folder: "transport/internal/upstream", imports: sdkPackages, modules: sdkModules},
	{folder: "transport/sealed", imports: []string{"internal/system/atomicfile"}, modules: sdkModules},
	{
		folder: "transport/wire",
		imports: append(
			[]string{
				"fsm",
				"internal/definitions/lint",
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
		if entry, _ := layerOf(folder); entry == "" {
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
		{"internal/system/outbound", "evaluator"},
		{"internal/system/outbound", "internal/format/schema"},
		{"internal/format/planfile", "fsm"},
		{"internal/format/planfile", "internal/admission/freetext"},
		{"internal/admission/restore", "cluster"},
		{"fsm", "internal/format/valueschema"},
		{"rollout", "transport/client"},
		{"transport/client", "fsm"},
		{cliFolder + "flagcmd", cliFolder + "rolloutcmd"},
	} {
		require.NotEmpty(t, importViolation(c.folder, thisModule+"/"+c.imported, thisModule), "%s imports %s", c.folder, c.imported)
	}
}

// isInFolder reports whether folder is parent or one of its subfolders.
func isInFolder(folder, parent string) bool {
	return folder == parent || strings.HasPrefix(folder, parent+"/")
}

// layerOf returns the entry of layers that covers the folder, and the index of its layer. The entry is "" if there is none.
func layerOf(folder string) (entry string, level int) {
	for i, layer := range layers {
		for _, candidate := range layer {
			if isInFolder(folder, candidate) && len(candidate) > len(entry) {
				entry, level = candidate, i
			}
		}
	}
	return entry, level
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
	entry, level := layerOf(folder)
	if targetEntry, targetLevel := layerOf(target); targetEntry != entry && targetLevel >= level {
		return fmt.Sprintf("%s imports %s, but %s is not in a layer below %s. %s", folder, target, targetEntry, entry, remedy)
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
