// Package doctest reads the examples of the manual, for the tests that run them. CONTRIBUTING.md describes their syntax.
package doctest

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strings"
)

// Step is a shell command and its expected output. Steps that write a file or set up state are not printed as commands.
type Step struct {
	Command, Output string
	Printed         bool
	Line            int // on the page, from 1
}

var (
	exampleBlockPattern = regexp.MustCompile("(?ms)^<!-- setup: (.*?) -->|^```(\\w*)\n(.*?)^```")
	fileCommentPattern  = regexp.MustCompile(`^(?:#|//) (\w[\w./-]*\.\w+)\n`) // not hidden paths, such as a CI workflow
	promptLinePattern   = regexp.MustCompile(`(?m)^\$ ((?:.*\\\n)*.*)\n`)

	// variableTextPattern matches what differs between runs: revisions, times, IDs, ports and durations.
	variableTextPattern = regexp.MustCompile(
		`(?i:revision):? \d+|\d{4}-\d\d-\d\d([ T]\d\d:\d\d(:[\d.]+)?(Z|[+-]\d\d:\d\d)?)?|\d\d:\d\d:\d\d|` +
			`hst_[\w-]+|\b[0-9a-f]{8}[0-9a-f-]*\b|\b[a-z]{1,3}-?\d+\b|127\.0\.0\.1:\d+|\b(\d[\d.]* ?(ms|s|m|h)){1,3}\b`)
)

// Parse returns the steps of a page: its console blocks, its files and its hidden setup.
func Parse(page string) (steps []Step) {
	for _, span := range exampleBlockPattern.FindAllStringIndex(page, -1) {
		block, line := exampleBlockPattern.FindStringSubmatch(page[span[0]:span[1]]), 1+strings.Count(page[:span[0]], "\n")
		setup, language, body := block[1], block[2], block[3]
		if setup != "" {
			steps = append(steps, Step{Command: setup, Line: line})
		} else if name := fileCommentPattern.FindStringSubmatch(body); name != nil && language != "console" {
			write := fmt.Sprintf("mkdir -p %s && cat > %s <<'END_OF_FILE'\n%sEND_OF_FILE", path.Dir(name[1]), name[1], body[len(name[0]):])
			steps = append(steps, Step{Command: write, Line: line})
		} else if language == "console" && !strings.HasPrefix(body, "# needs: ") {
			outputs := promptLinePattern.Split(body, -1)
			for i, command := range promptLinePattern.FindAllStringSubmatchIndex(body, -1) {
				commandLine := line + 1 + strings.Count(body[:command[0]], "\n")
				steps = append(steps, Step{Command: body[command[2]:command[3]], Output: outputs[i+1], Printed: true, Line: commandLine})
			}
		}
	}
	return steps
}

// Matches reports whether an exit code and output are those that the page shows.
func (s Step) Matches(code, output string) bool {
	fails := strings.Contains("\n"+s.Output, "\nhoist: ") && !strings.HasSuffix(s.Command, `; echo "exit code $?"`)
	if fails == (code == "0") {
		return false
	}
	normalize := func(text string) string {
		text = strings.Join(strings.Fields(variableTextPattern.ReplaceAllString(text, "_")), " ")
		return strings.ReplaceAll(text, ", ", ",") // protojson adds spaces after commas in some builds
	}
	pattern := regexp.MustCompile(` ?(\\\.){3} ?`).ReplaceAllString(regexp.QuoteMeta(cmp.Or(normalize(s.Output), "...")), ".*")
	return regexp.MustCompile("^" + pattern + "$").MatchString(normalize(output))
}
