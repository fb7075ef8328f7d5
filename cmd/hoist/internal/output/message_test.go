package output

import (
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWrapMessage_KeepsWordsAndCommandsWhole(t *testing.T) {
	const command = `hoist flag kill new-checkout --reason "errors, again"`
	path := "kept in /" + strings.Repeat("x", 50)
	for text, want := range map[string]string{
		"note: short\n\n  try: hoist env list":           "note: short\n\n  try: hoist env list",
		"warning: the flag still serves the old variant": "warning: the flag still serves the old\n         variant",
		"note: to end it: " + command + "; or wait":      "note: to end it:\n      " + command + ";\n      or wait",
		"  try: " + command:                              "  try: " + command,
		path:                                             path,
	} {
		assert.Equal(t, want, wrapMessage(text, 40))
		assert.Equal(t, text, WrapMessage(io.Discard, text), "a pipe gets the text unchanged")
	}
}
