package input

import (
	"fmt"
	"time"

	"github.com/spf13/pflag"

	"github.com/hoistflags/hoist/fsm/replay/duration"
)

// durationValue is the pflag.Value of a duration option. It rejects values below least.
type durationValue struct {
	to    *time.Duration
	least time.Duration
}

// DurationFlag adds a duration option that also accepts days and weeks, with the minimum least and the default usual. A default of 0 is not
// shown, so help should explain it.
func DurationFlag(f *pflag.FlagSet, to *time.Duration, name string, least, usual time.Duration, help string) {
	*to = usual
	f.Var(&durationValue{to, least}, name, help)
	if usual == 0 {
		f.Lookup(name).DefValue = "" // help explains what 0 means
	}
}

func (v *durationValue) String() string {
	if v.to == nil {
		return ""
	}
	return duration.Format(*v.to)
}

func (v *durationValue) Type() string { return "duration" }

func (v *durationValue) Set(text string) error {
	d, err := duration.Parse(Trim(text))
	switch {
	case err != nil:
		return err
	case d < v.least:
		return fmt.Errorf("the minimum is %s", duration.Format(v.least))
	}
	*v.to = d
	return nil
}
