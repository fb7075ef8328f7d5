package input

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/internal/schedules/zone"
)

var testNow = time.Date(2026, 11, 21, 23, 30, 0, 0, time.FixedZone("", -5*3600))

// requireTimes checks the time in UTC that each text means. An empty time stands for an error.
func requireTimes(t *testing.T, use TimeUse, location *time.Location, times map[string]string) {
	t.Helper()
	for text, want := range times {
		got, err := ParseTime(text, use, testNow, location)
		if want == "" {
			require.Error(t, err, text)
			continue
		}
		require.NoError(t, err, text)
		require.Equal(t, want, got.UTC().Format(time.RFC3339Nano), text)
	}
}

func TestParseTime_AcceptsWhatHoistPrints(t *testing.T) {
	for _, text := range []string{
		"2026-12-01T09:00:00Z", "2026-12-01T09:00Z", "2026-12-01 09:00Z", "2026-12-01 09:00:00Z", "2026-12-01 09:00 Z",
		"2026-12-01 10:00 +01:00", "2026-12-01t09:00z", " 2026-12-01 10:00:00+01:00 ", "2026-12-01 09:00 UTC", "2026-12-01T10:00+0100",
		"2026-12-01 10:00:00+01:00 Europe/Berlin", "2026-12-01T10:00+01[Europe/Berlin]", "2026-12-01 10:00 Europe/Berlin",
		"Tue 1 Dec 2026 10:00 +01:00", "1 December 2026, 09:00 UTC", "1 December, 04:00 -05:00", "2026-12-01 09:00:00Z UTC",
	} {
		for _, use := range []TimeUse{StartTime, EndTime, PastTime} {
			requireTimes(t, use, nil, map[string]string{text: "2026-12-01T09:00:00Z"})
		}
	}
}

func TestParseTime_LocalTimesAndDates(t *testing.T) {
	berlin, err := zone.Load("Europe/Berlin")
	require.NoError(t, err)
	requireTimes(t, StartTime, berlin, map[string]string{
		"2027-07-01": "2027-06-30T22:00:00Z", "2027-01-01 09:00": "2027-01-01T08:00:00Z", "tomorrow 9:00": "2026-11-23T08:00:00Z",
		"2027-03-28 02:30": "2027-03-28T01:00:00Z", "2027-10-31 02:30": "2027-10-31T00:30:00Z", "+2h": "2026-11-22T06:30:00Z",
		"2027-01-01T09:00:00.25Z": "2027-01-01T09:00:00.25Z",
	})
	requireTimes(t, EndTime, berlin, map[string]string{
		"2027-03-28": "2027-03-28T22:00:00Z", "2027-01-01 00:00": "2026-12-31T23:00:00Z", "1d": "2026-11-23T04:30:00Z",
		"-1d": "", "0": "", "15/01/2027": "", "2027-02-30": "", "15 January": "", "01:00": "", "2027-07-01 09:00 EST": "",
		"2027-07-01 9:00 pm": "",
	})
	for _, text := range []string{"2027-01-01", "2027-01-01 09:00", "tomorrow"} {
		_, err := ParseTime(text, EndTime, testNow, nil)
		require.ErrorIs(t, err, ErrNoTimeZone, text)
	}
}

func TestParseTime_PastTimeIsLocalAndCountsBack(t *testing.T) {
	requireTimes(t, PastTime, nil, map[string]string{
		"14:00": "2026-11-21T19:00:00Z", "9:05:30": "2026-11-21T14:05:30Z", "02:00Z": "2026-11-22T02:00:00Z",
		"03:00:00+01:00": "2026-11-22T02:00:00Z", "2026-11-20": "2026-11-20T05:00:00Z", "2026-11-20 14:00": "2026-11-20T19:00:00Z",
		"2026-11-20 14:00:01+02:00": "2026-11-20T12:00:01Z", "2026-11-20T14:00:01.25Z": "2026-11-20T14:00:01.25Z",
		"1d": "2026-11-21T04:30:00Z", "+1d": "2026-11-21T04:30:00Z", "25:00": "", "noon": "", "": "", "yesterday": "",
	})
}
