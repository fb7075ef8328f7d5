package input

import (
	"encoding/hex"
	"errors"
	"strings"

	"github.com/hoistflags/hoist/internal/format/charset"
)

// GossipKey returns the 32-byte key in the content of a key file.
func GossipKey(file []byte) ([]byte, error) {
	text := strings.TrimSpace(string(charset.Decode(file)))
	key, err := hex.DecodeString(text)
	switch {
	case err == nil && len(key) == 32:
		return key, nil
	case strings.HasSuffix(text, "="):
		return nil, errors.New("expected 64 hex digits, but this looks like base64")
	}
	return nil, errors.New("expected 64 hex digits")
}
