package server

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseSize_ReadsFractionsAndEveryUnit(t *testing.T) {
	for text, want := range map[string]int64{
		"0": 0, "4096": 4096, "5KiB": 5 << 10, "64MiB": 64 << 20, "1GiB": 1 << 30, "2TiB": 2 << 40, "512Mi": 512 << 20,
		"5KB": 5e3, "300MB": 300e6, "2GB": 2e9, "1.5GiB": 1536 << 20, "1.5 GB": 1.5e9,
	} {
		got, err := parseSize("disk_reserve", text)
		require.NoError(t, err, text)
		require.Equal(t, want, got, text)
	}
	for _, text := range []string{"", "-1MiB", "GiB", "1,5GiB", "8EiB"} {
		_, err := parseSize("disk_reserve", text)
		require.Error(t, err, text)
	}
}
