package conformance

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/open-feature/go-sdk/openfeature"
	"github.com/stretchr/testify/require"
)

// evaluateFunc evaluates a flag with one language's OpenFeature SDK, using the method for the type of the default.
type evaluateFunc func(evaluation) sdkResult

func (f evaluateFunc) value(e evaluation) any { return f(e).Value }

// sdkResult is the SDK's result.
type sdkResult struct {
	Value  any
	Code   string // of the error
	Detail string
}

// sdkDriver is a small driver in a subfolder that implements an asker with a language's official SDK and OFREP provider.
type sdkDriver struct {
	programs []string   // on the PATH
	install  [][]string // installs its pinned dependencies
	run      []string
}

func sdkDrivers() map[string]sdkDriver {
	python := filepath.Join(".venv", "bin", "python")
	return map[string]sdkDriver{
		"node": {
			[]string{"node", "npm"}, [][]string{{"npm", "ci", "--no-audit", "--no-fund", "--prefer-offline"}}, []string{"node", "ask.mjs"},
		},
		"python": {
			[]string{"python3"},
			[][]string{{"python3", "-m", "venv", ".venv"}, {python, "-m", "pip", "install", "--quiet", "-r", "requirements.txt"}},
			[]string{python, "ask.py"},
		},
		"java": {[]string{"java", "javac", "mvn"}, [][]string{{"mvn", "-q", "-B", "validate", "dependency:copy-dependencies"}},
			[]string{"java", "-cp", filepath.Join("lib", "*"), "Ask.java"}},
	}
}

// installations holds, by language, a function that installs once and caches its error.
var installations sync.Map

func (d sdkDriver) installIn(folder string) error {
	for _, step := range d.install {
		command := exec.Command(step[0], step[1:]...)
		command.Dir = folder
		if out, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", strings.Join(step, " "), err, out)
		}
	}
	return nil
}

// installDriver installs a program's dependencies once, and skips the test if that is impossible.
func installDriver(t *testing.T, language string) sdkDriver {
	t.Helper()
	p := sdkDrivers()[language]
	skipUnlessInstalled(t, p.programs...)
	install, _ := installations.LoadOrStore(language, sync.OnceValue(func() error { return p.installIn(language) }))
	if err := install.(func() error)(); err != nil {
		t.Skipf("the OpenFeature provider for %s could not be installed: %v", language, err)
	}
	return p
}

// startDriver starts a language's driver, which runs until the test ends.
func startDriver(t *testing.T, language string, s server) evaluateFunc {
	t.Helper()
	p := installDriver(t, language)
	process := exec.Command(p.run[0], append(p.run[1:], s.url, s.serverToken)...)
	process.Dir = language
	var stderr strings.Builder
	process.Stderr = &stderr
	stdin, err := process.StdinPipe()
	require.NoError(t, err)
	stdout, err := process.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, process.Start())
	t.Cleanup(func() {
		require.NoError(t, stdin.Close())
		_, err := io.Copy(io.Discard, stdout)
		require.NoError(t, err)
		require.NoError(t, process.Wait(), &stderr)
	})
	lines := bufio.NewScanner(stdout)
	return func(e evaluation) (got sdkResult) {
		t.Helper()
		question, err := json.Marshal(object{
			"type": typeOfDefault(e.Default), "key": e.Key, "default": e.Default, "context": e.Context, "convert": e.Convert,
		})
		require.NoError(t, err)
		_, err = fmt.Fprintf(stdin, "%s\n", question)
		require.NoError(t, err)
		require.True(t, lines.Scan(), "the program ended")
		require.NoError(t, json.Unmarshal(lines.Bytes(), &got), lines.Text())
		return got
	}
}

func typeOfDefault(value any) string {
	switch value.(type) {
	case bool:
		return "boolean"
	case string:
		return "string"
	case int64:
		return "integer"
	case float64:
		return "float"
	}
	return "object"
}

// newGoDriver uses the Go SDK in this process.
func newGoDriver(t *testing.T, client *openfeature.Client) evaluateFunc {
	return func(e evaluation) sdkResult {
		w := scenarioState{client: client, key: e.Key, defaultValue: e.Default, attributes: e.goAttributes(t)}
		require.NoError(t, w.evaluate(t.Context()))
		return sdkResult{Value: w.got.value, Code: w.got.code}
	}
}

const everyTypeManifest = `flags:
  - {key: enabled, type: boolean, enabled: true, variants: [{key: "on", value: true}, {key: "off", value: false}], off: "off", default: {variant: "on"}}
  - {key: greeting, type: string, enabled: true, variants: [{key: hello, value: hello}, {key: hi, value: hi}], off: hello, default: {variant: hello}}
  - {key: limit, type: number, enabled: true, variants: [{key: low, value: 7}, {key: high, value: 42}], off: low, default: {variant: high}}
  - {key: ratio, type: number, enabled: true, variants: [{key: half, value: 0.5}, {key: full, value: 1.0}], off: half, default: {variant: full}}
  - {key: theme, type: object, enabled: true, variants: [{key: dark, value: {colour: black, sizes: [1, 2.5], more: {round: true}}}, {key: none, value: {}}],
     off: none, default: {variant: dark}}
  - {key: timeout, kind: config, type: string, value: 15s}
  - {key: payments, type: boolean, enabled: true, variants: [{key: "on", value: true}, {key: "off", value: false}], off: "off", default: {variant: "on"}}
  - {key: express, type: boolean, enabled: true, variants: [{key: "on", value: true}, {key: "off", value: false}], off: "off", default: {variant: "on"},
     prerequisites: [{flag: payments, variants: ["on"]}]}
`

// In every language, the official SDK and provider read every type, follow changes and kills, and return the in-code default with a reason
// when there is no value.
func TestOFREPProviders_WorkInEveryLanguage(t *testing.T) {
	t.Parallel()
	languages := map[string]func(*testing.T, server) evaluateFunc{
		"go": func(t *testing.T, s server) evaluateFunc { return newGoDriver(t, newOFREPClient(t, s, t.Name())) },
	}
	for language := range sdkDrivers() {
		languages[language] = func(t *testing.T, s server) evaluateFunc { return startDriver(t, language, s) }
	}
	table := readContextTable(t)
	manifest := table.writeManifest(t, everyTypeManifest)
	for language, begin := range languages {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			if language != "go" {
				installDriver(t, language)
			}
			data := t.TempDir()
			running, stop := startStoppableDevServer(t, manifest, "--data-dir", data)
			again := func() {
				_, stop = startStoppableDevServer(t, manifest, "--data-dir", data, "--http", strings.TrimPrefix(running.url, "http://"))
			}
			hoist := func(args ...string) func() { return func() { running.runCLI(t, args...) } }
			stop()
			ask := begin(t, running)
			for _, step := range []struct {
				what   string
				first  func()
				key    string
				inCode any
				want   any
				code   string
			}{
				{"a start without a server", nil, "greeting", "in-code", "in-code", "GENERAL"},
				{"a boolean", again, "enabled", false, true, ""},
				{"a string", nil, "greeting", "in-code", "hello", ""},
				{"a whole number", nil, "limit", int64(1), 42, ""},
				{"a whole number among fractions", nil, "ratio", 0.1, 1.0, ""},
				{"an object", nil, "theme", object{}, object{"colour": "black", "sizes": []any{1, 2.5}, "more": object{"round": true}}, ""},
				{"a config", nil, "timeout", "1s", "15s", ""},
				{"another type", nil, "greeting", true, true, "TYPE_MISMATCH"},
				{"a flag that does not exist", nil, "greetings", "in-code", "in-code", "FLAG_NOT_FOUND"},
				{"the table of contexts", func() { table.check(t, language+"/ofrep", ask.value) }, "enabled", false, true, ""},
				{"a change", hoist("flag", "set", "greeting", "--default", "hi"), "greeting", "in-code", "hi", ""},
				{"before the kill of a prerequisite", nil, "express", false, true, ""},
				{"after it", hoist("flag", "kill", "payments", "--reason", "errors"), "express", true, false, ""},
				{"a server that stopped", func() { stop() }, "enabled", false, false, "GENERAL"},
				{"a server that came back", again, "enabled", false, true, ""},
				{"a token that was revoked", hoist("token", "revoke", running.serverToken, "--reason", "left"),
					"enabled", false, false, "GENERAL"},
			} {
				if step.first != nil {
					step.first()
				}
				got := ask(evaluation{Key: step.key, Default: step.inCode, Context: object{"targetingKey": "user-1"}})
				require.Equal(t, step.code, got.Code, "%s: %+v", step.what, got)
				want, err := json.Marshal(step.want)
				require.NoError(t, err)
				value, err := json.Marshal(got.Value)
				require.NoError(t, err)
				require.JSONEq(t, string(want), string(value), step.what)
			}
		})
	}
}
