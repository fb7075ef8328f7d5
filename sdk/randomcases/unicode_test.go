package main

import (
	"hash/crc32"
	"os"
	"testing"

	"github.com/stretchr/testify/require"
)

// The specification fixes Unicode 15. Go has newer tables, and random cases try only a few letters, so checksums guard those of the SDKs.
func TestUnicode_TablesOfSDKsNeverChange(t *testing.T) {
	for path, checksum := range map[string]uint32{
		"../node/src/evaluator/unicode.ts":                                      0x4b2e71ff,
		"../java/src/main/resources/com/github/hoistflags/internal/unicode.txt": 0xd9333e19,
	} {
		tables, err := os.ReadFile(path)
		require.NoError(t, err)
		require.Equal(t, checksum, crc32.ChecksumIEEE(tables), path)
	}
}
