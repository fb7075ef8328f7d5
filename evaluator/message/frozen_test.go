package message

import (
	"flag"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

var updateStoredFile = flag.Bool("update", false, "add new stored text to "+storedFile)

// storedFile lists every stored message, one site per line: its kind, its stored wording, and the arguments that it formats.
const storedFile = "testdata/stored.txt"

var retiredTerms = regexp.MustCompile(`\b(seats?|land|landed|landings?|drives|pilot|courier|thaw|grave)\b`)

func TestStoredText_IsFrozen(t *testing.T) {
	content, err := os.ReadFile(storedFile)
	require.NoError(t, err)
	lines := slices.Collect(strings.Lines(string(content)))
	sites := scanSites(t)
	checkEdits(t, sites, string(content))
	for _, s := range sites {
		assert.NotRegexp(t, retiredTerms, s.text, "%s: only the stored wording may use this term", s.position)
	}

	for _, listed := range matchSites(t, lines, &sites) {
		if at := slices.IndexFunc(sites, func(s messageSite) bool { return s.storedText() == listed.text }); at >= 0 {
			t.Errorf("%s: keep the arguments in their released order (%s), and reorder with verbs such as %%[2]s",
				sites[at].position, strings.Join(listed.args, ", "))
			sites = slices.Delete(sites, at, at+1)
		} else if listed.kind == kindLiteral {
			t.Errorf("the literal %q is hashed and cannot be edited: restore it. See \"Message text\" in fsm/DESIGN.md", listed.text)
		} else {
			t.Errorf(
				"a hashed message was edited or removed. Add its row to evaluator/message/frozen.go:\n\t{current: \"THE NEW LITERAL\",\n\t\tstored: %q},",
				listed.text,
			)
		}
	}
	for _, s := range sites {
		switch {
		case s.kind == kindError: // not in a released state version, so it is in no hash
		case *updateStoredFile:
			lines = append(lines, strings.Join(append([]string{s.kind, strconv.Quote(s.storedText())}, s.args...), "\t")+"\n")
		default:
			t.Errorf("%s: %q is new text that the state machine may store and hash. Build the text of an error with textf. "+
				"If it must be stored, use recordf and run go test ./evaluator/message -update", s.position, s.text)
		}
	}
	if *updateStoredFile && !t.Failed() {
		slices.Sort(lines)
		require.NoError(t, os.WriteFile(storedFile, []byte(strings.Join(lines, "")), 0o644))
	}
}

// matchSites removes from sites one match for each line of storedFile, and returns the lines that have none. Sites with identical
// arguments are matched first, so that a renamed argument cannot take the place of another site with the same text.
func matchSites(t *testing.T, lines []string, sites *[]messageSite) (missing []messageSite) {
	for _, line := range lines {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		text, err := strconv.Unquote(fields[1])
		require.NoError(t, err, line)
		missing = append(missing, messageSite{kind: fields[0], text: text, args: fields[2:]})
	}
	for _, matches := range []func(listed, s messageSite) bool{
		func(listed, s messageSite) bool { return listed.kind == s.kind && slices.Equal(listed.args, s.args) },
		func(listed, s messageSite) bool {
			return keepsOrder(listed.args[:min(len(listed.args), argumentCount(listed.text))], s.args)
		},
	} {
		missing = slices.DeleteFunc(missing, func(listed messageSite) bool {
			at := slices.IndexFunc(*sites, func(s messageSite) bool { return s.storedText() == listed.text && matches(listed, s) })
			if at >= 0 {
				*sites = slices.Delete(*sites, at, at+1)
			}
			return at >= 0
		})
	}
	return missing
}

func (s messageSite) storedText() string {
	if s.kind == kindLiteral {
		return s.text
	}
	return storedFormat(s.text)
}

// keepsOrder reports whether no listed argument was dropped or moved. It allows renamed and appended arguments.
func keepsOrder(listed, args []string) bool {
	for i, arg := range listed {
		if i >= len(args) || args[i] != arg && slices.Contains(args, arg) {
			return false
		}
	}
	return true
}

func checkEdits(t *testing.T, sites []messageSite, listed string) {
	assert.Len(t, storedFormats, len(edits), "two rows of frozen.go have the same current wording: word the messages differently")
	for _, e := range edits {
		assert.True(t, slices.ContainsFunc(sites, func(s messageSite) bool { return s.kind != kindLiteral && s.text == e.current }),
			"frozen.go: no message reads %q; set current to the literal in the source code", e.current)
		assert.True(t, strings.Contains(listed, "\t"+strconv.Quote(e.stored)),
			"frozen.go: %q was never stored; restore it, or remove the row", e.stored)
	}
}
