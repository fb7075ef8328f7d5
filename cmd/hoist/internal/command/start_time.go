package command

import (
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
)

// startTime is the value of --start-at, as WriteOptions.start_at expects it.
type startTime string

const noStartTime = "none"

func (s *startTime) addFlag(c *cobra.Command) {
	c.Flags().Var(s, "start-at", "apply the write at this time, such as 2030-12-01T06:00+01:00 or +2h; none removes the time of a request")
	AddTimezoneOption(c)
}

func (s *startTime) isSet() bool { return *s != "" && *s != noStartTime }

// Set implements pflag.Value. It keeps the text for resolve.
func (s *startTime) Set(text string) error {
	*s = startTime(text)
	return nil
}

func (s *startTime) resolve(a *App, cmd *cobra.Command, option string) error {
	if *s == noStartTime {
		return nil
	}
	at, err := a.ReadTime(cmd, option, string(*s), input.StartTime)
	*s = startTime(at.Format(time.RFC3339Nano))
	return err
}

// String implements pflag.Value.
func (s *startTime) String() string { return string(*s) }

// Type implements pflag.Value.
func (*startTime) Type() string { return "time" }

// HasStartTime reports whether --start-at defers the write.
func (w *Writing) HasStartTime() bool { return w.startAt != "" && w.startAt != noStartTime }
