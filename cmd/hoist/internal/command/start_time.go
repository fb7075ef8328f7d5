package command

import (
	"errors"
	"time"

	"github.com/spf13/cobra"
)

// startTime is the value of --start-at, as WriteOptions.start_at expects it.
type startTime string

const noStartTime = "none"

func (s *startTime) addFlag(c *cobra.Command) {
	c.Flags().Var(s, "start-at", "apply the write at this time, such as 2030-12-01T06:00+01:00; none removes the time of a request")
}

func (s *startTime) isSet() bool { return *s != "" && *s != noStartTime }

// Set implements pflag.Value. It requires a UTC offset instead of assuming the time zone of this machine.
func (s *startTime) Set(text string) error {
	if text == noStartTime {
		*s = noStartTime
		return nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00"} {
		if at, err := time.Parse(layout, text); err == nil {
			*s = startTime(at.Format(time.RFC3339Nano))
			return nil
		}
	}
	return errors.New("expected a time with a UTC offset, such as 2030-12-01T06:00Z or 2030-12-01T06:00+01:00, or none")
}

// String implements pflag.Value.
func (s *startTime) String() string { return string(*s) }

// Type implements pflag.Value.
func (*startTime) Type() string { return "time" }
