package docs_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/testsupport/doctest"
)

var (
	shellBlock = regexp.MustCompile("(?ms)^ *```(?:sh|bash)\n(.*?)^ *```")
	quotedText = regexp.MustCompile(`(?s)<< ?'?EOF.*?\nEOF|'[^']*'|"[^"]*"`)
	// An interactive zsh has no comments by default, and does not expand $! in an assignment to an array element.
	bashOnlySyntax = regexp.MustCompile(`(?m)(^|\s)#.*|\]=\$!`)
)

func TestShellExamples_AvoidSyntaxThatFailsInZsh(t *testing.T) {
	files, err := exec.Command("git", "-C", "..", "ls-files", "*.md").Output()
	if err != nil {
		t.Skip("not a git checkout")
	}
	for file := range strings.FieldsSeq(string(files)) {
		if skipped.MatchString(file) {
			continue
		}
		page, err := os.ReadFile("../" + file)
		require.NoError(t, err)
		steps := doctest.Parse(string(page))
		for _, block := range shellBlock.FindAllStringSubmatch(string(page), -1) {
			steps = append(steps, doctest.Step{Command: block[1], Printed: true})
		}
		for _, step := range steps {
			if found := bashOnlySyntax.FindString(quotedText.ReplaceAllString(step.Command, "''")); step.Printed && found != "" {
				t.Errorf("%s: %q fails in an interactive zsh; move comments into the text, and write pids+=( $! )", file, found)
			}
		}
	}
}
