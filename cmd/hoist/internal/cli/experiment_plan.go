package cli

import (
	"errors"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/rollout/experiment"
)

// experimentSize is a planned experiment. Of Change and Days people give one, and the rest follows.
type experimentSize struct {
	rate, perDay float64 // rate in percent; perDay 0: not given
	treatments   int

	PeoplePerVariant int64   `json:"peoplePerVariant"`
	People           float64 `json:"people"`
	Days             float64 `json:"days,omitempty"`
	Change           float64 `json:"change"` // in percent of the rate
}

// solve finds the sample size for a given change, or the smallest detectable change for a given time. All variants get equal shares.
func (s *experimentSize) solve() (err error) {
	q, variants := experiment.Question{Rate: s.rate / 100, Change: s.Change / 100, Treatments: s.treatments}, float64(s.treatments+1)
	switch {
	case s.treatments < 1 || s.treatments > 9 || !(s.perDay >= 0):
		return errors.New("--treatments must be 1 to 9, and --people-per-day must not be negative")
	case (s.Change == 0) == (s.Days == 0) || s.Days != 0 && s.perDay == 0:
		return errors.New("give either --change, or --days with --people-per-day")
	case s.Days != 0:
		each := s.Days * s.perDay / variants
		q.Change, err = q.SmallestChange(each)
		s.PeoplePerVariant, s.Change = int64(each), math.Ceil(1000*q.Change)/10
	default:
		s.PeoplePerVariant, err = q.PeoplePerVariant()
	}
	if s.People = float64(s.PeoplePerVariant) * variants; s.perDay > 0 {
		s.Days = math.Round(10*s.People/s.perDay) / 10
	}
	return err
}

// experimentPlanCommand reckons on this machine, with the same test that judges the real experiment.
func experimentPlanCommand(a *command.App) *cobra.Command {
	s := &experimentSize{}
	c := &cobra.Command{
		Use: "plan", Short: "Say how many people an experiment needs, and for how long", Args: command.Takes(),
		Long: `Say how many people an experiment needs to notice a change of a rate. The real test runs on simulated people: eight of ten experiments with
this change notice it, and of those without any at most one in twenty raises a false alarm, however often you look. No server is asked.`,
		Example: `  hoist experiment plan --rate 4 --change 10 --people-per-day 5000     # 4 % buy; is it 4.4 % with the other variant?
  hoist experiment plan --rate 4 --days 14 --people-per-day 5000       # what can two weeks show?`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := s.solve(); err != nil {
				return failure.Usage(cmd, "%v", err)
			}
			if a.Output != "table" {
				return a.ShowJSON(s)
			}
			a.Print("%d people per variant, %.0f together", s.PeoplePerVariant, s.People)
			switch {
			case cmd.Flags().Changed("days"):
				a.Print(": enough to notice a rise by %g %%, to %.3g %%", s.Change, s.rate*(1+s.Change/100))
			case s.Days > 3650:
				a.Print(": more than ten years")
			case s.perDay > 0:
				a.Print(": about %s", experiment.Span(time.Duration(s.People/s.perDay*24*float64(time.Hour))))
			}
			a.Print("\n")
			return nil
		},
	}
	f := c.Flags()
	f.Float64Var(&s.rate, "rate", 0, "how many people have the event today, in percent")
	f.Float64Var(&s.Change, "change", 0, "the smallest change worth noticing, in percent of that rate")
	f.Float64Var(&s.Days, "days", 0, "how long it may run, instead of --change: says the smallest rise that it notices")
	f.IntVar(&s.treatments, "treatments", 1, "variants beside the control")
	f.Float64Var(&s.perDay, "people-per-day", 0, "how many people see the flag for the first time each day")
	return a.Printing(command.Required(c, "rate"), "table", "json", "yaml")
}
