package flagcmd

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/types/known/structpb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/failure"
	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
	"github.com/hoistflags/hoist/cmd/hoist/internal/output"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/internal/explain/sentence"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func scheduleCommand(a *command.App) *cobra.Command {
	return command.Noun("schedule", "Change what a flag serves at given times", "  hoist flag schedule list", []string{"schedules"},
		scheduleCreateCommand(a), scheduleListCommand(a), scheduleGetCommand(a),
		scheduleActionCommand(a, "pause", "Pause a schedule until it is resumed", "paused", nil),
		scheduleResumeCommand(a),
		scheduleActionCommand(a, "delete", "Delete a schedule and remove its override", "ended", []string{"cancel", "rm"}),
	)
}

// scheduleOptions holds the options of "schedule create".
type scheduleOptions struct {
	name, rule, controls, value, percent, cron, zone string
	enable, disable, permanent                       bool
	metadata                                         []string
}

// scheduleCreateCommand resolves --at and --until to instants locally. A cron expression is sent unresolved, with its time zone, because
// its later occurrences depend on daylight saving time.
func scheduleCreateCommand(a *command.App) *cobra.Command {
	o := &scheduleOptions{}
	var w *command.Writing
	c := &cobra.Command{
		Use:   "create FLAG",
		Short: "Schedule a change of what a flag serves",
		Long: `Schedule a change of what a flag serves: at a time (--at), in a window (--at and --until), or repeatedly (--cron). The definition is not edited:
when the schedule is deleted or its window ends, the flag serves as before. With --permanent the definition is edited instead, once.

Times have a UTC offset, or are local times in --timezone. A local time that daylight saving skips means the end of the gap, and one that occurs
twice means the first occurrence.`,
		Example: `  hoist flag schedule create new-checkout --enable --at 2030-12-24T18:00 --timezone Europe/Berlin --permanent
  hoist flag schedule create banner --enable --at 2030-11-27T00:00:00Z --until 2030-11-30T00:00:00Z --name "black friday"
  hoist flag schedule create search-v2 --percentage 25 --cron "0 9 * * 1-5" --timezone America/New_York
  hoist flag schedule create query.timeout --value 60s --at 2030-12-01T03:00:00Z --permanent`,
		Args: command.Takes("FLAG"),
	}
	f := c.Flags()
	f.BoolVar(&o.enable, "enable", false, "enable the flag")
	f.BoolVar(&o.disable, "disable", false, "disable the flag")
	f.StringVar(&o.value, "value", "", "serve this variant; for a config: the new value")
	f.StringVar(&o.percent, "percentage", "", "serve the on variant, or the variant of --value, to this percentage of users")
	f.String("at", "", "start: a `time` such as 2030-12-01T06:00Z or +2h, or a date or local time with --timezone")
	f.String("until", "", "end: a `time` as for --at; a date means the end of that day, and a duration counts from now")
	f.StringVar(&o.cron, "cron", "", "cron expression: minute, hour, day of month, month, day of week; in UTC without --timezone")
	f.StringVar(&o.zone, "timezone", "", "time zone of the local times, for example Europe/Berlin")
	f.StringVar(&o.name, "name", "", "display name")
	f.StringVar(&o.rule, "rule", "", "ID of the rule to override, instead of the default")
	f.StringVar(&o.controls, "controls", "", "default or rule:ID; if a rule has a percentage, --percentage needs this option or --rule")
	f.BoolVar(&o.permanent, "permanent", false, "edit the flag itself, once, instead of overriding it")
	f.StringArrayVar(&o.metadata, "metadata", nil, "NAME=TEXT to store with the schedule; repeat for more")
	c.RunE = func(cmd *cobra.Command, args []string) error {
		schedule, err := o.build(a, cmd, args[0])
		if err != nil {
			return err
		}
		n, err := a.Connect()
		if err != nil {
			return err
		}
		schedule.Environment = n.Environment
		response, err := command.Send(cmd.Context(), a, w,
			func(ctx context.Context, write *hoistv1.WriteOptions) (*hoistv1.ScheduleReceipt, error) {
				return n.Schedules.Create(ctx, &hoistv1.CreateScheduleRequest{Schedule: schedule, Write: write})
			})
		if err != nil {
			return err
		}
		// a dry run has no id
		description := strings.Join(strings.Fields("schedule "+response.GetSchedule().GetId()+" of flag "+args[0]), " ")
		if next := response.GetSchedule().GetNext(); next != nil {
			description += ", due " + next.AsTime().Format(time.RFC3339) + ","
		}
		if o.cron != "" {
			description = strings.TrimSuffix(description, ",") + ", repeating at " + scheduleTimeText(schedule) + ","
		}
		if err := a.Report(cmd.Context(), n, w, response, description+" created"); err != nil {
			return err
		}
		if hint := scheduleHint(cmd.Context(), a, n, schedule, response.GetReceipt().GetEffect()); hint != "" {
			a.Notef("%s", hint)
		}
		return nil
	}
	c, w = a.Changing(command.Confirming(c, command.EndingStop), fsm.PutSchedule{})
	return c
}

func (o *scheduleOptions) build(a *command.App, cmd *cobra.Command, flag string) (*hoistv1.Schedule, error) {
	m := &hoistv1.Schedule{
		Flag:     flag,
		Name:     o.name,
		Rule:     o.rule,
		Controls: o.controls,
		Cron:     o.cron,
		Timezone: o.zone,
		Land:     o.permanent,
		Metadata: map[string]string{},
	}
	var err error
	m.Start, err = a.ReadTimestamp(cmd, "at", input.StartTime)
	if err != nil {
		return nil, err
	}
	m.End, err = a.ReadTimestamp(cmd, "until", input.EndTime)
	if err != nil {
		return nil, err
	}
	if m.Start == nil && m.Cron == "" {
		return nil, failure.Usage(cmd, "--at or --cron is missing")
	}
	for _, pair := range o.metadata {
		name, text, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, failure.Usage(cmd, "invalid --metadata %q: expected NAME=TEXT", pair)
		}
		m.Metadata[name] = text
	}
	return m, o.setAction(cmd, m)
}

// setAction sets the schedule's action from the options. With --percentage, --value is the variant that those users get.
func (o *scheduleOptions) setAction(cmd *cobra.Command, m *hoistv1.Schedule) error {
	if o.value != "" {
		m.TargetValue = parseUntypedValue(o.value)
	}
	switch {
	case o.enable && !o.disable && o.value+o.percent == "":
		m.Action = "ENABLE"
	case o.disable && !o.enable && o.value+o.percent == "":
		m.Action = "DISABLE"
	case o.enable || o.disable:
		return failure.Usage(cmd, "use only one of --enable, --disable, --value and --percentage")
	case o.percent != "":
		percentage, err := input.ParsePercent(o.percent)
		if err != nil {
			return failure.Usage(cmd, "invalid --percentage %q: expected a number such as 12.5", o.percent)
		}
		m.Action, m.TargetPercentage = "SET_PERCENTAGE", percentage
	case o.value != "":
		m.Action = "SET_VALUE"
	default:
		return failure.Usage(cmd, "one of --enable, --disable, --value and --percentage is required")
	}
	return nil
}

// parseUntypedValue parses text as JSON, and falls back to a string, because the flag's type is not known here.
func parseUntypedValue(text string) *structpb.Value {
	v := &structpb.Value{}
	if v.UnmarshalJSON([]byte(text)) == nil {
		return v
	}
	return structpb.NewStringValue(text)
}

func scheduleListCommand(a *command.App) *cobra.Command {
	request := &hoistv1.ListSchedulesRequest{}
	c := &cobra.Command{
		Use:     "list [FLAG]",
		Aliases: []string{"ls"},
		Short:   "List everything that is planned: schedules, change requests, promotions and rollouts",
		Args:    command.Between(0, "FLAG"),
		Example: "  hoist flag schedule list\n  hoist flag schedule list new-checkout --status waiting",
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			request.Environment = n.Environment
			if len(args) == 1 {
				request.Flag = args[0]
			}
			response, err := n.Schedules.List(ctx, request)
			if err != nil {
				return err
			}
			v := output.View{Message: response, Header: []string{"ID", "FLAG", "ACTION", "WHEN", "STATUS", "NEXT", "NAME", "BY"}, Wide: 2}
			schedules := response.GetSchedules()
			if a.ShowsTable() {
				schedules = slices.SortedStableFunc(slices.Values(schedules), compareNextRun)
			}
			for _, s := range schedules {
				if problem := cmp.Or(s.GetBlocker(), s.GetNotice()); problem != "" {
					a.Notef("warning: schedule %s: %s", s.GetId(), problem)
				}
				if runs := s.GetRuns(); s.GetStatus() == "ended" && len(runs) == 1 && runs[0].GetSkipped() > 0 {
					a.Notef("schedule %s was skipped: %s", s.GetId(), runs[0].GetWhy())
				}
				v.Names = append(v.Names, s.GetId())
				v.Rows = append(v.Rows, []string{
					s.GetId(), s.GetFlag(), scheduleActionText(s), scheduleTimeText(s), s.GetStatus(), output.Time(s.GetNext()),
					s.GetName(), output.ActorDescription(s.GetCreatedBy()),
				})
			}
			for _, w := range response.GetPlannedWrites() {
				if w.GetNotice() != "" && w.GetStatus() == "waiting" {
					a.Notef("warning: %s %s: %s", w.GetKind(), w.GetId(), w.GetNotice())
				}
				v.Rows = append(v.Rows, plannedWriteRow(w, request.GetFlag()))
				if w.GetHold() != nil { // scripts pass the names to the other commands of schedules, of which only resume accepts these
					v.Names = append(v.Names, w.GetId())
				}
			}
			if a.ShowsTable() {
				defer noteHeldPlans(ctx, a, n, response)
			}
			if a.ShowsTable() && request.GetFlag()+request.GetStatus() == "" {
				defer noteSegmentEndDates(ctx, a, n)
			}
			return a.ShowList(v, "No plans found in %s.", n.Environment)
		}),
	}
	c.Flags().StringVar(&request.Status, "status", "", "only plans with this status: waiting, active, paused, held or ended")
	return a.Printing(a.Scoped(c), output.ListFormats...)
}

// compareNextRun orders schedules by their next run. Those without one come last.
func compareNextRun(a, b *hoistv1.Schedule) int {
	next := func(s *hoistv1.Schedule) int64 {
		if s.GetNext() == nil {
			return math.MaxInt64
		}
		return s.GetNext().AsTime().UnixMilli()
	}
	return cmp.Compare(next(a), next(b))
}

func scheduleActionText(s *hoistv1.Schedule) string {
	if levels := s.GetLaterLevels(); len(levels) > 0 {
		return "ramp to " + sentence.PercentCell(levels[0].GetPercentage()) + " " + output.Value(s.GetTargetValue())
	}
	switch s.GetAction() {
	case "SET_VALUE":
		return "serve " + output.Value(s.GetTargetValue())
	case "REMOVE_TARGET":
		return "remove target " + output.Value(s.GetTargetValue())
	case "SET_PERCENTAGE":
		return sentence.PercentCell(s.GetTargetPercentage()) + " " + output.Value(s.GetTargetValue())
	}
	return strings.ToLower(s.GetAction())
}

func scheduleTimeText(s *hoistv1.Schedule) string {
	switch {
	case len(s.GetLaterLevels()) > 0:
		return output.Time(s.GetLaterLevels()[0].GetAt())
	case s.GetCron() != "":
		return s.GetCron() + " " + cmp.Or(s.GetTimezone(), "UTC")
	case s.GetEnd() != nil:
		return output.Time(s.GetStart()) + " to " + output.Time(s.GetEnd())
	}
	return output.Time(s.GetStart())
}

func scheduleGetCommand(a *command.App) *cobra.Command {
	c := &cobra.Command{
		Use: "get ID", Aliases: []string{"show"}, Short: "Show a schedule and its past runs",
		Example: "  hoist flag schedule get s42", Args: command.Takes("ID"),
		RunE: a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
			s, err := n.Schedules.Get(ctx, &hoistv1.GetScheduleRequest{Environment: n.Environment, Id: args[0]})
			if err != nil {
				return err
			}
			if a.Output != "table" {
				return a.ShowMessage(s)
			}
			a.Print("%s  flag %s in %s: %s, %s  %s, next %s\n", s.GetId(), s.GetFlag(), s.GetEnvironment(),
				scheduleActionText(s), scheduleTimeText(s), s.GetStatus(), output.Time(s.GetNext()))
			if hold := s.GetHold(); hold != nil {
				a.Print("  held, because %s\n", hold.GetReason())
			}
			for _, run := range s.GetRuns() {
				line := fmt.Sprintf("  due %s  revision %d", output.Time(run.GetDue()), run.GetRevision())
				if run.GetSkipped() > 0 {
					line += fmt.Sprintf("  skipped %d", run.GetSkipped())
				}
				a.Print("%s\n", strings.TrimRight(line+"  "+run.GetWhy(), " "))
			}
			return nil
		}),
	}
	return a.Printing(a.Scoped(c), "table", "json", "yaml")
}

// scheduleActionCommand returns the command that pauses or deletes a schedule.
func scheduleActionCommand(a *command.App, verb, short, pastTense string, aliases []string) *cobra.Command {
	var w *command.Writing
	c := &cobra.Command{
		Use:     verb + " ID",
		Aliases: aliases,
		Short:   short,
		Example: "  hoist flag schedule " + verb + " s42",
		Args:    command.Takes("ID"),
	}
	c.RunE = a.Connected(func(ctx context.Context, n *remote.Node, args []string) error {
		return command.Write(ctx, a, n, w, "schedule "+args[0]+" "+pastTense,
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ScheduleReceipt, error) {
				r := &hoistv1.ScheduleRequest{Environment: n.Environment, Id: args[0], Write: o}
				if verb == "pause" {
					return n.Schedules.Pause(ctx, r)
				}
				return n.Schedules.Delete(ctx, r)
			})
	})
	c, w = a.Changing(c, fsm.SwitchSchedule{})
	return c
}
