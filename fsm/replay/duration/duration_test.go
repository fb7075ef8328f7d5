package duration_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/replay/duration"
)

func TestParse_AcceptsGoUnitsDaysAndWeeks(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0": 0, "0d": 0, "250ms": 250 * time.Millisecond, "1h30m": 90 * time.Minute, "7d": 7 * day, "2w": 14 * day, "1.5d": 36 * time.Hour,
		".5w": 84 * time.Hour, "1w2d3h4m5s": 9*day + 3*time.Hour + 4*time.Minute + 5*time.Second, "12h1d": 36 * time.Hour,
		"-1d12h": -36 * time.Hour, "+1d": day, "1d1µs": day + time.Microsecond, "106751d": 106751 * day,
	} {
		got, err := duration.Parse(text)
		assert.NoError(t, err, text)
		assert.Equal(t, want, got, text)
	}
}

func TestParse_RejectsInvalidInput(t *testing.T) {
	inputs := []string{
		"", "7", "d", ".d", "7d0", "7 d", "7days", "7D", "1y", "1mo", "1..5d", "1d-1h", "--1d", "1,5d", "P7D", "7d\n",
		"106752d", "15251w", "106751d24h", "99999999999999999999d",
	}
	for _, text := range inputs {
		_, err := duration.Parse(text)
		assert.ErrorContains(t, err, "invalid duration "+strconv.Quote(text))
	}
}

// Go's parser is reached directly, through the duration flags of flag and pflag, and through decoders that fill a time.Duration field.
func TestParse_IsTheOnlyDurationParser(t *testing.T) {
	bypass := regexp.MustCompile(`time\.ParseDuration\(|\.Duration(Slice)?VarP?\(|(Flags\(\)|\bf|\bflags?)\.Duration(Slice)?P?\(|` +
		"time\\.Duration +`[^`]*(yaml|koanf|toml|mapstructure):")
	for _, folder := range []string{"cmd", "cluster", "fsm", "internal", "rollout", "transport"} {
		require.NoError(t, filepath.WalkDir(filepath.Join("..", "..", "..", folder), func(path string, _ fs.DirEntry, err error) error {
			isExempt := strings.HasSuffix(path, "_test.go") || strings.Contains(path, "testsupport") ||
				filepath.Base(filepath.Dir(path)) == "duration"
			if err != nil || !strings.HasSuffix(path, ".go") || isExempt {
				return err
			}
			source, err := os.ReadFile(path)
			assert.Empty(t, string(bypass.Find(source)),
				"%s: use duration.Parse, input.DurationFlag or model.Duration, which accept d and w", path)
			return err
		}))
	}
}

func TestFormat_OmitsTrailingZeroUnits(t *testing.T) {
	for _, text := range []string{"0s", "10s", "10m", "1m30s", "1h", "1h10m", "1h0m10s", "500ms"} {
		d, err := duration.Parse(text)
		require.NoError(t, err)
		require.Equal(t, text, duration.Format(d))
	}
}
