package manifest

import (
	"bytes"
	"fmt"
	"runtime/debug"
)

// Bytes of memory that the YAML library needs for one node. In JSON syntax it also queues every token, because the outermost mapping
// could turn out to be a key.
const (
	yamlNodeBytes = 300
	jsonNodeBytes = 600
)

// checkMemoryForNodes returns an error if the YAML library probably needs more memory for a text than the process has.
func checkMemoryForNodes(text []byte) error {
	need := int64(bytes.Count(text, []byte{','}) + bytes.Count(text, []byte{'\n'}))
	if isJSONSyntax(text) {
		need *= jsonNodeBytes
	} else {
		need *= yamlNodeBytes
	}
	if limit := debug.SetMemoryLimit(-1); need > limit {
		return fmt.Errorf("reading the file needs about %d MiB of memory, and the limit is %d MiB; "+
			"raise the memory limit, or set long lists of keys with hoist segment set --keys-from", need>>20, limit>>20)
	}
	return nil
}

func isJSONSyntax(text []byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(text, " \r\n"), []byte("{"))
}
