package experimentcmd

import (
	"errors"
	"math"
	"time"

	"github.com/spf13/cobra"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/internal/experiment"
)

// experimentSize is the result of the planner. The caller sets either Change or Days, and solve computes the rest.
type experimentSize struct {
	input   experiment.SampleSizeInput // its Rate is in percent
	weights []float64                  // in percent; empty: equal

	UsersPerVariant int64   `json:"peoplePerVariant"`
	Users           float64 `json:"people"`
	Days            float64 `json:"days,omitempty"`
	Change          float64 `json:"change"` // in percent of the rate

	// The same for an experiment that is created with --planned-users.
	PlannedUsers  int64   `json:"plannedUsers"`
	PlannedDays   float64 `json:"plannedDays,omitempty"`
	PlannedChange float64 `json:"plannedChange"`

	// The same for an experiment that is created with --planned-users and --planned-end.
	PlannedEndUsers  int64   `json:"plannedEndUsers"`
	PlannedEndDays   float64 `json:"plannedEndDays,omitempty"`
	PlannedEndChange float64 `json:"plannedEndChange"`
}

// solve finds the sample size for a given change, or the smallest detectable change for a given duration.
func (s *experimentSize) solve() error {
	q := &s.input
	if len(s.weights) > 0 {
		var err error
		if *q, err = q.WithWeights(s.weights); err != nil {
			return err
		}
	}
	switch {
	case q.Rate == 0 && q.Mean == 0:
		return errors.New("--rate is missing; for a mean or a count, give --mean and --stddev")
	case q.Treatments < 1 || q.Treatments > 9 || !(q.UsersPerDay >= 0):
		return errors.New("--treatments must be 1 to 9, and --users-per-day must not be negative")
	case (s.Change == 0) == (s.Days == 0) || s.Days != 0 && q.UsersPerDay == 0:
		return errors.New("specify either --change, or --days with --users-per-day")
	}
	users, change, err := s.simulate(false, false)
	if err == nil {
		s.PlannedUsers, s.PlannedChange, err = s.simulate(true, false)
	}
	if err == nil {
		s.PlannedEndUsers, s.PlannedEndChange, err = s.simulate(true, true)
	}
	if err != nil {
		return err
	}
	s.UsersPerVariant, s.Users, s.Change = users/s.variants(), float64(users), change
	if q.UsersPerDay > 0 {
		days := func(users int64) float64 { return math.Round(10*float64(users)/q.UsersPerDay) / 10 }
		s.Days, s.PlannedDays, s.PlannedEndDays = days(users), days(s.PlannedUsers), days(s.PlannedEndUsers)
	}
	return nil
}

func (s *experimentSize) variants() int64 { return int64(s.input.Treatments + 1) }

// simulate returns the users of all variants and the change in percent. One of them is given, and the planner finds the other.
func (s *experimentSize) simulate(tuned, plannedEnd bool) (users int64, change float64, err error) {
	q := s.input
	q.Rate, q.Change, q.Tuned, q.PlannedEnd = q.Rate/100, s.Change/100, tuned, plannedEnd
	if s.Days == 0 {
		perVariant, err := q.UsersPerVariant()
		return perVariant * s.variants(), s.Change, err
	}
	perVariant := s.Days * q.UsersPerDay / float64(s.variants())
	change, err = q.SmallestChange(perVariant)
	return int64(perVariant) * s.variants(), math.Ceil(1000*change) / 10, err
}

// print writes one line of the plan. byDays reports whether the duration was given instead of the change.
func (s *experimentSize) print(a *command.App, users int64, change float64, byDays bool) {
	if len(s.weights) > 0 {
		a.Print("%d users in total", users)
	} else {
		a.Print("%d users per variant, %d in total", users/s.variants(), users)
	}
	switch q := &s.input; {
	case byDays && q.Mean != 0:
		a.Print(": enough to detect an increase of %g %%, to %.4g", change, q.Mean*(1+change/100))
	case byDays:
		a.Print(": enough to detect an increase of %g %%, to %.3g %%", change, q.Rate*(1+change/100))
	case q.UsersPerDay > 0 && float64(users)/q.UsersPerDay > 3650:
		a.Print(": more than ten years")
	case q.UsersPerDay > 0:
		a.Print(": about %s", experiment.Span(time.Duration(float64(users)/q.UsersPerDay*24*float64(time.Hour))))
	}
	a.Print("\n")
}

// experimentPlanCommand runs locally, with the test that evaluates real experiments.
func experimentPlanCommand(a *command.App) *cobra.Command {
	s := &experimentSize{}
	c := &cobra.Command{
		Use:   "plan",
		Short: "Compute the sample size and duration of an experiment",
		Args:  command.Takes(),
		Long: `Compute the sample size that detects a change of a rate or a mean with 80 % power, at a false alarm rate of at most 5 %. The command
simulates the server's test and needs no server.

The first line applies to an experiment without options. --planned-users tunes the test for one sample size, and --planned-end adds a
final test at that size, which needs the fewest users. Without --users-per-day the plan assumes that all users arrive in one burst.`,
		Example: `  hoist experiment plan --rate 4 --change 10 --users-per-day 5000
  hoist experiment plan --rate 4 --days 14 --users-per-day 5000
  hoist experiment plan --mean 2.5 --stddev 18 --change 5 --correlation 0.6 --users-per-day 5000`,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := s.solve(); err != nil {
				return failure.Usage(cmd, "%v", err)
			}
			if s.input.Cap > 0 {
				a.Notef("note: --cap assumes lognormal values, so the power may be about 10 points off. " +
					"For an exact plan, cap your earlier data, give its --mean, --stddev and --change, and omit --cap")
			}
			if a.Output != "table" {
				return a.ShowJSON(s)
			}
			byDays := cmd.Flags().Changed("days")
			s.print(a, int64(s.Users), s.Change, byDays)
			if float64(s.PlannedUsers) < s.Users || s.PlannedChange < s.Change {
				a.Print("if created with --planned-users %d: ", s.PlannedUsers)
				s.print(a, s.PlannedUsers, s.PlannedChange, byDays)
			}
			a.Print("if created with --planned-users %d --planned-end: ", s.PlannedEndUsers)
			s.print(a, s.PlannedEndUsers, s.PlannedEndChange, byDays)
			return nil
		},
	}
	f, q := c.Flags(), &s.input
	input.PercentFlag(f, &q.Rate, "rate", "percentage of users who have the event today")
	f.Float64Var(&q.Mean, "mean", 0, "for a mean or count: the current value per user, including users without the event")
	f.Float64Var(&q.StdDev, "stddev", 0, "with --mean: the standard deviation of that value")
	f.Float64Var(
		&q.Cap,
		"cap",
		0,
		"with --mean: approximates the metric's cap, for lognormal values among the --rate percent of users who have one; --mean and --stddev of capped data are exact",
	)
	f.Float64Var(&q.Correlation, "correlation", 0, "correlation of the experiment's covariate with the metric, such as 0.6")
	input.PercentFlag(f, &s.Change, "change", "the smallest change worth detecting, in percent of the rate or mean")
	f.Float64Var(&s.Days, "days", 0, "the duration, instead of --change: computes the smallest detectable increase")
	f.IntVar(&q.Treatments, "treatments", 1, "number of variants in addition to the control")
	f.Float64Var(&q.UsersPerDay, "users-per-day", 0, "users who see the flag for the first time each day")
	input.PercentListFlag(f, &s.weights, "weights", "percentages of all variants, control first, instead of --treatments: 80,20")
	c.MarkFlagsMutuallyExclusive("weights", "treatments")
	return a.Printing(c, "table", "json", "yaml")
}
