package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

// program is an application in apps/, built with one version of its SDK.
type program struct {
	language string
	baseline bool
	command  []string
}

// buildPairs builds each language's application with the checkout and with the baseline, whose source it keeps in bin/sources.
func buildPairs(hoist, commit string, languages []string) (pairs [][2]program, err error) {
	root, err := runIn(".", "git", "rev-parse", "--show-toplevel")
	if err != nil {
		return nil, err
	}
	if commit == "" {
		if commit, err = runIn(root, "tools/previous-release.sh"); err != nil {
			return nil, err
		}
	}
	source := filepath.Join(root, "bin", "sources", commit)
	if _, err := os.Stat(source); err != nil {
		const extract = `mkdir -p "$1.tmp" && git archive -o "$1.tar" "$2" && tar -xf "$1.tar" -C "$1.tmp" && rm "$1.tar" && mv "$1.tmp" "$1"`
		if _, err := runIn(root, "sh", "-c", extract, "sh", source, commit); err != nil {
			return nil, err
		}
	}
	for _, language := range languages {
		fmt.Fprintln(os.Stderr, "building", language, "…")
		var pair [2]program
		for i, tree := range []string{root, source} {
			command, err := build(language, root, tree)
			if err != nil {
				return nil, err
			}
			pair[i] = program{language, tree == source, command}
		}
		if language == "edge" {
			released, err := runIn(root, "tools/released.sh", commit)
			if err != nil {
				return nil, err
			}
			pair[0].command, pair[1].command = append(pair[0].command, hoist), append(pair[1].command, released)
		}
		pairs = append(pairs, pair)
	}
	return pairs, nil
}

// build builds the SDK of a source tree, and returns the command that runs the application with it.
func build(language, root, tree string) ([]string, error) {
	apps := filepath.Join(root, "bench", "pauses", "apps")
	switch language {
	case "node":
		_, err := runIn(tree, "make", "contract-service-node")
		return []string{"node", filepath.Join(apps, "app.mjs"), filepath.Join(tree, "sdk/node/dist/src/index.js")}, err
	case "python":
		_, err := runIn(root, "make", "bin/sdk-python3")
		python := filepath.Join(root, "bin/sdk-python3/bin/python")
		return []string{"env", "PYTHONPATH=" + filepath.Join(tree, "sdk/python/src"), python, filepath.Join(apps, "app.py")}, err
	case "java":
		return buildJava(filepath.Join(apps, "App.java"), tree)
	default:
		binary := filepath.Join(tree, "bin", "pauses-go")
		_, err := runIn(tree, "go", "build", "-buildvcs=false", "-o", binary, filepath.Join(apps, "app.go"))
		return []string{binary}, err
	}
}

func buildJava(source, tree string) ([]string, error) {
	if _, err := runIn(tree, "make", "contract-service-java"); err != nil {
		return nil, err
	}
	jars, err := filepath.Glob(filepath.Join(tree, "sdk/java/target/hoistflags-*.jar"))
	jars = slices.DeleteFunc(jars, func(jar string) bool {
		return strings.HasSuffix(jar, "-sources.jar") || strings.HasSuffix(jar, "-javadoc.jar")
	})
	if err != nil || len(jars) != 1 {
		return nil, fmt.Errorf("expected one jar in %s/sdk/java/target, found %d: remove that folder", tree, len(jars))
	}
	classes := filepath.Join(tree, "bin", "pauses-java")
	_, err = runIn(tree, "javac", "-cp", jars[0], "-d", classes, source)
	return []string{"java", "-cp", jars[0] + ":" + classes, "App"}, err
}

// runIn runs a command in a folder and returns its output.
func runIn(dir string, command ...string) (string, error) {
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = dir
	return harness.Output(cmd)
}
