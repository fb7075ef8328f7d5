package output

import (
	"io"
	"strings"
)

// PrintEffect writes the summary of an effect. Its line breaks separate flags: the server escapes those in keys and values.
func PrintEffect(w io.Writer, summary string) {
	for line := range strings.SplitSeq(summary, "\n") {
		Printf(w, "%s\n", Lines(WrapMessage(w, oneLine(line))))
	}
}
