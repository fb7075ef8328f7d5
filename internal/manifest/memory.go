package manifest

import (
	"bytes"
	"runtime/debug"
)

// Bytes of memory that the YAML library needs for one node. In JSON syntax it also queues every token, because the outermost mapping
// could turn out to be a key.
const (
	yamlNodeBytes = 300
	jsonNodeBytes = 600
)

// memoryForNodes estimates the bytes of memory in which the YAML library parses a text, and reports whether the process has them.
func memoryForNodes(text []byte) (need int64, fits bool) {
	need = int64(bytes.Count(text, []byte{','}) + bytes.Count(text, []byte{'\n'}))
	if isJSONSyntax(text) {
		need *= jsonNodeBytes
	} else {
		need *= yamlNodeBytes
	}
	return need, need <= memoryLimit()
}

// memoryLimit returns Go's memory limit in bytes.
func memoryLimit() int64 { return debug.SetMemoryLimit(-1) }

func isJSONSyntax(text []byte) bool {
	return bytes.HasPrefix(bytes.TrimLeft(text, " \r\n"), []byte("{"))
}
