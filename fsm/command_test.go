package fsm

import (
	"bytes"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// Reports what a new command lacks: a descriptor in the table, a unique number, or a permission for its verb.
func TestCommands_HaveUniqueDescriptors(t *testing.T) {
	rows := map[uint64]string{}
	verbs := map[string]string{}
	for _, r := range commandDescriptors() {
		c, name := zeroCommand(t, r)
		require.Empty(t, rows[r.number], "%s has the number %d of another command", name, r.number)
		require.Same(t, r, c.descriptor(), "%s is decoded from the number of another command", name)
		require.NotEmpty(t, r.permissions, "%s has no right", name)
		for verb := range r.permissions {
			require.Empty(t, verbs[verb], "%s has the verb %s of another command", name, verb)
			verbs[verb] = name
		}
		if !strings.HasSuffix(c.Verb(), ".") { // the verb depends on the action, which is empty here
			require.Contains(t, r.permissions, c.Verb(), name)
		}
		rows[r.number] = name
	}
	require.ElementsMatch(t, declaredCommands(t), slices.Collect(maps.Values(rows)), "a line in commandDescriptors for each")
}

func zeroCommand(t *testing.T, r *commandDescriptor) (c Command, name string) {
	c, err := r.decode([]byte("{}"))
	if err != nil { // the zero command lacks its definition
		c = map[uint64]Command{6: PutFlag{}, 12: PutSegment{}}[r.number]
	}
	require.NotNil(t, c, "number %d", r.number)
	return c, strings.TrimPrefix(fmt.Sprintf("%T", c), "fsm.")
}

// Reports what a new command for change requests lacks.
func TestCommands_DeclareHowRequestsTreatThem(t *testing.T) {
	editsNoDefinition := []string{"Kill", "Unkill", "StartRollout", "TransitionRollout", "TransitionExperiment", "PutRoute", "DeleteRoute",
		"PutSchedule", "DropSchedule", "SwitchSchedule", "PutTemplate", "DeleteTemplate", "ResumeChange"}
	undoesWrites := []string{"Restore", "Revert"}
	mentions := func(file, name string) bool {
		source, err := os.ReadFile(file)
		require.NoError(t, err)
		return bytes.Contains(source, []byte(name))
	}
	for _, r := range commandDescriptors() {
		c, name := zeroCommand(t, r)
		if _, ok := c.(batchable); !ok || slices.Contains(editsNoDefinition, name) || slices.Contains(undoesWrites, name) {
			continue
		}
		assert.True(t, r.startsGuard && r.isMergeable, "%s: set startsGuard and isMergeable, or list it in this test", name)
		assert.True(t, mentions("../transport/internal/operations/change_net.go", name), "%s: add it to netCommands and followedBy", name)
		if _, isSwitch := c.(flagSwitch); !isSwitch && !strings.HasPrefix(name, "Delete") {
			assert.True(t, mentions("leader_change_merge.go", name) && mentions("leader_change_extend.go", name),
				"%s: implement flagSwitch, or add it to mergeFlagCommand or mergeSegmentCommand, pathsSetBy and supersedes", name)
		}
	}
}

// Every later release replays the sample log, so a command that is missing there could change its meaning unnoticed.
func TestSampleLog_ContainsEveryCommand(t *testing.T) {
	log, err := os.ReadFile(fmt.Sprintf("testdata/v%d.log", StateVersion))
	require.NoError(t, err)
	seen := map[uint64]bool{}
	var note func(c Command)
	note = func(c Command) {
		seen[c.descriptor().number] = true
		if h, ok := c.(commandContainer); ok {
			for _, inner := range h.nestedCommands(&State{}) {
				note(inner)
			}
		}
	}
	for line := range bytes.Lines(log) {
		var e Entry
		_, err := fmt.Sscanf(string(line), "%d %d %x", &e.Index, &e.Term, &e.Data)
		require.NoError(t, err)
		_, c, refused := decodeEntry(e, DecodeCommand)
		require.Nil(t, refused)
		note(c)
	}
	for _, r := range commandDescriptors() {
		assert.True(t, seen[r.number],
			"number %d: add the command to sampleLog in snapshot_test.go, then go test ./fsm -run TestSamples -update", r.number)
	}
}

// declaredCommands returns the names of the types that have a descriptor method.
func declaredCommands(t *testing.T) (names []string) {
	files, err := filepath.Glob("*.go")
	require.NoError(t, err)
	for _, name := range files {
		if strings.HasSuffix(name, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		require.NoError(t, err)
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Name.Name == "descriptor" && f.Recv != nil {
				names = append(names, f.Recv.List[0].Type.(*ast.Ident).Name)
			}
		}
	}
	return names
}

// encodeWithLibrary encodes a command with nested commands using only the JSON library.
func encodeWithLibrary(t require.TestingT, c Command, inside []Command) (string, error) {
	options := json.JoinOptions(json.Deterministic(true), json.WithMarshalers(
		json.MarshalToFunc(func(e *jsontext.Encoder, f *evaluator.Flag) error { return e.WriteValue(f.Canonical()) })))
	if inside == nil {
		b, err := json.Marshal(c, options)
		return string(b), err
	}
	commands := make([]nested, 0, len(inside))
	for _, inner := range inside {
		if scopeOf(inner) == scopeOf(c) {
			inner = withScope(inner, model.Scope{})
		}
		b, err := encodeWithLibrary(t, inner, nil)
		if err != nil {
			return "", err
		}
		commands = append(commands, nested{inner.descriptor().number, jsontext.Value(b)})
	}
	var body any
	switch c := c.(type) {
	case Batch:
		body = struct {
			Batch
			Commands []nested `json:"commands"`
		}{c, commands}
	case Stage:
		body = struct {
			Stage
			Commands []nested `json:"commands,omitempty"`
		}{c, commands}
	}
	b, err := json.Marshal(body, options)
	return string(b), err
}

// The optimized encoder produces the same bytes as the JSON library, and they decode again.
func TestEncodeCommand_MatchesJSONLibrary(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		text := rapid.OneOf(rapid.StringMatching(`[a-z <>&"\\/]{0,9}`), rapid.String())
		scope := model.Scope{Tenant: text.Draw(t, "tenant"), Environment: text.Draw(t, "environment")}
		yes, words := evaluator.Bool(true), evaluator.String(text.Draw(t, "value"))
		flag := &evaluator.Flag{
			Key: "a", Type: evaluator.TypeString, Name: text.Draw(t, "name"), Owner: text.Draw(t, "owner"), Enabled: true,
			Metadata: map[string]evaluator.Value{text.Draw(t, "metadata"): yes}, Variants: []evaluator.Variant{{Key: "v", Value: &words}},
			Default: &evaluator.Serve{Variant: "v"},
		}
		commands := []Command{
			PutFlag{Scope: scope, Flag: flag},
			SetEnabled{scope, "b", true},
			PutFlag{Scope: model.Scope{Tenant: "t", Environment: "e"}, Flag: flag},
		}[:rapid.IntRange(0, 3).Draw(t, "commands")]
		for _, c := range []Command{PutFlag{Scope: scope, Flag: flag},
			Batch{Scope: scope, Since: rapid.Uint64Range(0, 2).Draw(t, "since"), Files: rapid.Bool().Draw(t, "files"), Commands: commands},
			Stage{Scope: scope, Change: text.Draw(t, "change"), Part: rapid.IntRange(0, 2).Draw(t, "part"), Commands: commands}} {
			inside := nestedCommands(nil, c)
			long, wrong := encodeWithLibrary(t, c, inside)
			short, err := encodeBody(c)
			require.Equal(t, wrong == nil, err == nil, "%v, %v", wrong, err)
			if err != nil {
				continue
			}
			require.Equal(t, long, string(short))
			requireDecodersAgree(t, short)
			at := rapid.IntRange(0, len(short)-1).Draw(t, "at")
			scrap := rapid.SampledFrom([]string{"", " ", ",", "}", "0", `"`, `"flag":{}`, "\u0041"}).Draw(t, "scrap")
			requireDecodersAgree(t, append(append(append([]byte(nil), short[:at]...), scrap...),
				short[min(len(short), at+rapid.IntRange(0, 2).Draw(t, "away")):]...))
		}
	})
}

// requireDecodersAgree checks that the fast and slow decoders agree.
func requireDecodersAgree(t require.TestingT, body []byte) {
	for _, way := range []struct{ short, long func([]byte) (Command, error) }{
		{decodePutFlag, decodePutFlagSlow},
		{decodeBatch, func(b []byte) (Command, error) {
			return decodeHolderSlow(b, func(c Batch, inside []Command) Command { c.Commands = inside; return c })
		}},
		{decodeStage, func(b []byte) (Command, error) {
			return decodeHolderSlow(b, func(c Stage, inside []Command) Command { c.Commands = inside; return c })
		}},
	} {
		long, wrong := way.long(body)
		short, err := way.short(body)
		require.Equal(t, wrong, err, string(body))
		require.Equal(t, long, short, string(body))
	}
}

func FuzzDecodeFastPath(f *testing.F) {
	bodies := []string{
		`{"flag":{"key":"a","type":"boolean"}}`, `{"tenant":"t","environment":"e","flag":{"key":"a"}}`, `{"flag":{"key":"a"},"flag":{}}`,
		`{"flag":{"key":"a"},"x":1}`, `{"tenant":"t","tenant":"u","flag":{}}`, `{"environment":"e","flag":{}}}`,
		`{"flag":{}} `, `{,"flag":{}}`, `{"tenant":"t" "flag":{}}`,
		`{"commands":[{"type":6,"body":{"flag":{"key":"a","type":"boolean"}}}]}`,
		`{"tenant":"t","since":7,"commands":[{"type":6,"body":{"flag":{}}},{"type":6,"body":{"flag":{}}}]}`,
		`{"environment":"e","change":"c","part":0,"last":false,"commands":[{"type":6,"body":{"flag":{"key":"a"}}}]}`,
		`{"change":"c","part":07,"last":false,"commands":[{"type":6,"body":{"flag":{}}}]}`,
	}
	for _, body := range bodies {
		f.Add([]byte(body))
	}
	f.Fuzz(func(t *testing.T, body []byte) { requireDecodersAgree(t, body) })
}
