package evaluator

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// The inputs are one instant, as the libraries of common languages format it.
func TestCoerce_AcceptsCommonTimeFormats(t *testing.T) {
	want := instant{seconds: time.Date(2025, 5, 13, 10, 0, 0, 0, time.UTC).Unix()}
	for _, text := range []string{
		"2025-05-13T10:00Z", "2025-05-13T12:00+02:00", "2025-05-13T12:00+02:00[Europe/Berlin]", "2025-05-13T10:00:00Z[UTC]", // Java
		"2025-05-13T10:00:00", "2025-05-13 10:00:00", "2025-05-13 10:00:00.000000+00:00", // Python
		"2025-05-13T10:00:00.0000000", "2025-05-13 10:00:00Z", // .NET
		"2025-05-13 12:00:00 +0200", "2025-05-13 10:00:00 UTC", // Ruby
		"2025-05-13T05:30:00-0430", "2025-05-13 12:00:00+02", "2025-05-13t10:00:00z", // strftime, PostgreSQL
	} {
		got, ok := instantOf(KindString, 0, text, true)
		require.True(t, ok, text)
		require.Equal(t, want, got, text)
		_, ok = instantOf(KindString, 0, text, false)
		require.False(t, ok, "only with coerce: %s", text)
	}
	for _, text := range []string{
		"", "2025-05-13T", "2025-05-13T10", "2025-05-13T10:00:", "2025-05-13T10:00:0Z",
		"2025-05-13T25:00Z", "2025-05-13T10:00+2", "2025-05-13T10:00+02:",
		"2025-05-13T10:00+02:000", "2025-05-13T10:00x0200", "2025-02-30T10:00Z", "2025-05-13T10:00[", "2025-05-13T10:00 ",
		"2025-05-13x10:00Z", "13.05.2025 10:00", "2025-05-13T10:00:00.Z",
	} {
		_, ok := instantOf(KindString, 0, text, true)
		require.Equal(t, text == "2025-05-13T10:00 ", ok, text)
	}
}

func TestCoerce_AcceptsVersionsWithMoreThanThreeNumbers(t *testing.T) {
	m := versionMatcher{coerce: true}
	three, _ := parseVersion("4.0.1", true)
	for text, want := range map[string]int{
		"4.0.0.0": -1, "4.0.0.9": -1, "4.0.1.0": 0, "v4.0.1.0.0": 0, "4.0.1.0+sha": 0, "4.0.1.1": 1, "4.0.1.0.7": 1, "10.0.19045.3570": 1,
	} {
		got, ok := m.parse(KindString, 0, text)
		require.True(t, ok, text)
		require.Equal(t, want, got.compare(three), text)
		require.Equal(t, -want, three.compare(got), text)
		_, ok = (&versionMatcher{}).parse(KindString, 0, text)
		require.False(t, ok, "only with coerce: %s", text)
	}
	for _, text := range []string{"4.0.1.", "4.0.1.x", "4.0.1.0-rc.1", "4.0..1.2", "vv4.0.1.0", "4.0.1..0", ".4.0.1.0", "..."} {
		_, ok := m.parse(KindString, 0, text)
		require.False(t, ok, text)
	}
	require.Zero(t, testing.AllocsPerRun(10, func() {
		m.parse(KindString, 0, "10.0.19045.3570")
		instantOf(KindString, 0, "2025-05-13T12:00+02:00[Europe/Berlin]", true)
	}))
}
