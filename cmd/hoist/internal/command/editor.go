package command

import (
	"cmp"
	"os"
	"os/exec"
	"regexp"
	"runtime"
	"strings"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
)

// RunEditor opens a file in the user's editor and waits until it exits. As with git, the variable is a shell command and may have
// arguments. The editor is not tied to a context, because Ctrl-C has a meaning in many editors.
func (a *App) RunEditor(path string) error {
	name := cmp.Or(a.Variables.Get("VISUAL"), a.Variables.Get("EDITOR"))
	var editor *exec.Cmd
	if runtime.GOOS == "windows" {
		name = cmp.Or(name, "notepad")
		words := splitWindowsCommand(name)
		editor = exec.Command(words[0], append(words[1:], path)...)
	} else {
		name = cmp.Or(name, "vi")
		editor = exec.Command("sh", "-c", name+` "$@"`, "sh", path)
	}
	editor.Env = a.Variables.Environ()
	editor.Stdin, editor.Stdout, editor.Stderr = os.Stdin, a.Stderr, a.Stderr // standard output is for the result
	if err := editor.Run(); err != nil {
		return failure.New("another editor in VISUAL or EDITOR, such as nano or 'code --wait'", "the editor %q failed: %v", name, err)
	}
	return nil
}

var windowsWord = regexp.MustCompile(`(?:"[^"]*"?|[^\s"])+`)

// splitWindowsCommand splits a command at the spaces outside double quotes, and removes the quotes. A backslash escapes nothing.
func splitWindowsCommand(line string) []string {
	words := windowsWord.FindAllString(line, -1)
	for i, word := range words {
		words[i] = strings.ReplaceAll(word, `"`, "")
	}
	return words
}
