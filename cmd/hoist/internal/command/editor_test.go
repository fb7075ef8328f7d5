package command

import (
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestSplitWindowsCommand_KeepsQuotedSpaces(t *testing.T) {
	for line, words := range map[string][]string{
		`code  --wait`: {"code", "--wait"},
		`"C:\Program Files\Editor\edit.exe" --wait`: {`C:\Program Files\Editor\edit.exe`, "--wait"},
		`edit --title="a b"`:                        {"edit", "--title=a b"},
		`"`:                                         {""},
	} {
		assert.Equal(t, words, splitWindowsCommand(line), line)
	}
}
