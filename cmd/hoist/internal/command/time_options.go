package command

import (
	"errors"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/fsm/replay/duration"
	"github.com/hoistflags/hoist/internal/schedules/zone"
)

// AddTimezoneOption adds --timezone to a command that reads times, unless it has that option.
func AddTimezoneOption(c *cobra.Command) {
	if c.Flags().Lookup("timezone") == nil {
		c.Flags().String("timezone", "", "time zone of dates and local times, such as Europe/Berlin (default at a terminal: yours)")
	}
}

// ReadTime parses the value of a time option. A local time is in --timezone, or at a terminal in the operator's zone. A script has no
// default, because its meaning would depend on the machine that runs it.
func (a *App) ReadTime(cmd *cobra.Command, option, text string, use input.TimeUse) (time.Time, error) {
	if at, err := input.ParseTime(text, use, time.Now(), nil); err == nil && use != input.PastTime {
		return at, nil
	}
	var location *time.Location
	if name := cmd.Flag("timezone"); name != nil && name.Value.String() != "" {
		var err error
		if location, err = zone.Load(input.Trim(name.Value.String())); err != nil {
			return time.Time{}, failure.Usage(cmd, "--timezone: %v", err)
		}
		if city := map[string]string{"EST": "America/New_York", "MST": "America/Denver"}[location.String()]; city != "" {
			a.Notef("warning: --timezone %s ignores daylight saving time; to follow it, use %s", location.String(), city)
		}
	} else if a.Terminal(cmd) != nil {
		location = time.Local
	}
	at, err := input.ParseTime(text, use, time.Now(), location)
	if err == nil {
		return at, nil
	}
	invalid := failure.From(failure.Usage(cmd, "invalid --%s %q: %v", option, text, err))
	invalid.Cause = err
	if errors.Is(err, input.ErrNoTimeZone) {
		invalid.Try = "the same command with --timezone UTC, or with a zone such as Europe/Berlin"
	}
	return at, invalid
}

// ReadTimestamp is ReadTime for a field of the API. It returns nil if the option was not given.
func (a *App) ReadTimestamp(cmd *cobra.Command, option string, use input.TimeUse) (*timestamppb.Timestamp, error) {
	if !cmd.Flags().Changed(option) {
		return nil, nil
	}
	at, err := a.ReadTime(cmd, option, cmd.Flag(option).Value.String(), use)
	return timestamppb.New(at), err
}

// deferredTime is the value of an option that can be read only after --timezone has been parsed.
type deferredTime interface {
	resolve(a *App, cmd *cobra.Command, option string) error
}

// ResolveTimes reads --start-at and the options of AcceptTime. It must run before the command.
func (a *App) ResolveTimes(cmd *cobra.Command, _ []string) (err error) {
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if value, ok := f.Value.(deferredTime); ok && err == nil {
			err = value.resolve(a, cmd, f.Name)
		}
	})
	return err
}

// AcceptTime lets a duration option also take a time, which stands for the duration between now and that time.
func AcceptTime(c *cobra.Command, option string, use input.TimeUse) {
	f := c.Flags().Lookup(option)
	f.Value = &durationOrTime{Value: f.Value, use: use}
	AddTimezoneOption(c)
}

type durationOrTime struct {
	pflag.Value // the duration
	use         input.TimeUse
	timeText    string // empty if a duration was given
}

// Set implements pflag.Value.
func (d *durationOrTime) Set(text string) error {
	d.timeText = ""
	_, notDuration := duration.Parse(input.Trim(text))
	if _, err := input.ParseTime(text, d.use, time.Now(), nil); notDuration == nil || errors.Is(err, input.ErrTimeSyntax) {
		return d.Value.Set(text)
	}
	d.timeText = text
	return nil
}

func (d *durationOrTime) resolve(a *App, cmd *cobra.Command, option string) error {
	if d.timeText == "" {
		return nil
	}
	at, err := a.ReadTime(cmd, option, d.timeText, d.use)
	if err != nil {
		return err
	}
	length, expected := time.Until(at).Truncate(time.Millisecond)+time.Millisecond, "future"
	if d.use == input.PastTime {
		length, expected = time.Since(at).Truncate(time.Minute)+time.Minute, "past"
	}
	if length <= 0 || d.Value.Set(length.String()) != nil {
		return failure.Usage(cmd, "invalid --%s %q: expected a time in the %s", option, d.timeText, expected)
	}
	return nil
}
