package zone_test

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/schedules/zone"
	"github.com/hoistflags/hoist/rollout"
)

// TestMain installs a host database with wrong rules for Berlin and one additional zone. Both are fixed at UTC+3.
func TestMain(m *testing.M) {
	machine, err := os.MkdirTemp("", "zones")
	if err != nil {
		panic(err)
	}
	for _, name := range []string{"Europe/Berlin", "Moon/Base"} {
		path := filepath.Join(machine, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			panic(err)
		}
		if err := os.WriteFile(path, fixedOffsetZoneData(3), 0o600); err != nil {
			panic(err)
		}
	}
	os.Setenv("ZONEINFO", machine) // read once, on the first lookup
	code := m.Run()
	os.RemoveAll(machine)
	os.Exit(code)
}

// fixedOffsetZoneData returns a zone with a fixed offset, in the format of RFC 8536.
func fixedOffsetZoneData(hours int32) []byte {
	name := "+03\x00"
	var part bytes.Buffer
	part.WriteString("TZif2")
	part.Write(make([]byte, 15))
	for _, n := range []int32{0, 0, 0, 0, 1, int32(len(name))} {
		_ = binary.Write(&part, binary.BigEndian, n)
	}
	_ = binary.Write(&part, binary.BigEndian, hours*3600)
	part.Write([]byte{0, 0})
	part.WriteString(name)
	return append(append(part.Bytes(), part.Bytes()...), "\n<+03>-3\n"...)
}

func TestLoad_PrefersEmbeddedDatabase(t *testing.T) {
	machine, err := time.LoadLocation("Europe/Berlin")
	require.NoError(t, err)
	noon := time.Date(2030, 12, 24, 12, 0, 0, 0, time.UTC)
	require.Equal(t, 15, noon.In(machine).Hour(), "the machine is wrong")

	berlin, err := zone.Load("Europe/Berlin")
	require.NoError(t, err)
	require.Equal(t, 13, noon.In(berlin).Hour())
	require.Equal(t, "Europe/Berlin", berlin.String())

	at, err := rollout.Local(time.Date(2030, 12, 24, 18, 0, 0, 0, time.UTC), "Europe/Berlin")
	require.NoError(t, err)
	require.Equal(t, "2030-12-24T17:00:00Z", at.UTC().Format(time.RFC3339), "a time from an operator")

	daily, err := rollout.NewCalendar("0 9 * * *", "Europe/Berlin")
	require.NoError(t, err)
	cases := map[string]string{
		"2030-12-24T00:00:00Z": "2030-12-24T08:00:00Z", "2030-07-01T00:00:00Z": "2030-07-01T07:00:00Z",
	}
	for now, want := range cases {
		from, err := time.Parse(time.RFC3339, now)
		require.NoError(t, err)
		next, err := daily.Next(from)
		require.NoError(t, err)
		require.Equal(t, want, next.UTC().Format(time.RFC3339), "a recurring schedule")
	}
}

func TestLoad_ValidatesNames(t *testing.T) {
	zoneNames := map[string]string{
		"": "UTC", "UTC": "UTC", "America/New_York": "America/New_York", "US/Pacific": "US/Pacific", "Moon/Base": "Moon/Base",
	}
	for name, want := range zoneNames {
		location, err := zone.Load(name)
		require.NoError(t, err, name)
		require.Equal(t, want, location.String())
	}
	for _, name := range []string{"Local", "Europe", "europe/berlin", "Europe/Atlantis", "../Europe/Berlin", "/etc/localtime", "."} {
		_, err := zone.Load(name)
		require.ErrorContains(t, err, "invalid time zone", name)
	}
}
