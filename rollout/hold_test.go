package rollout_test

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// transcript runs statements such as "set 25; request 50 60; kill; wait 90; unkill; serves 25" against the controller. They concern the
// flag f, whose rule pilot serves on in DE and AT, and which requires the flag parent. Numbers are percentages, or minutes from the start.
type transcript struct {
	*world
	start time.Time
}

func withTranscript(t *testing.T, test func(s transcript)) {
	withController(t, func(w *world) {
		s := transcript{w, time.Now()}
		for _, key := range []string{"parent", "other", "f"} {
			w.createFlagServingOff(key)
			w.mustApply(s.edit(key, func(f *evaluator.Flag) { f.Default = &evaluator.Serve{Variant: "on"} }))
		}
		w.mustApply(s.edit("f", func(f *evaluator.Flag) {
			f.Default, f.Prerequisites = serveOnTo(0), []evaluator.Prerequisite{{Flag: "parent", Variants: []string{"on"}}}
			f.Rules = []evaluator.Rule{{ID: "pilot", If: countryIn("DE", "AT"), Then: evaluator.Serve{Variant: "on"}}}
		}))
		test(s)
	})
}

var inWave = []evaluator.Clause{{Operator: evaluator.OpSegment, Values: []evaluator.Value{evaluator.String("wave")}}}

func countryIn(countries ...string) []evaluator.Clause {
	c := evaluator.Clause{Attribute: "country", Operator: evaluator.OpIn}
	for _, country := range countries {
		c.Values = append(c.Values, evaluator.String(country))
	}
	return []evaluator.Clause{c}
}

func serveOnTo(percent int) *evaluator.Serve {
	if percent == 0 {
		return &evaluator.Serve{Variant: "off"}
	}
	return &evaluator.Serve{Split: &evaluator.Split{
		Weights: []evaluator.Weight{{Variant: "on", Weight: 1000 * percent}, {Variant: "off", Weight: 1000 * (100 - percent)}}}}
}

func (tr transcript) edit(key string, change func(*evaluator.Flag)) fsm.PutFlag {
	record, _ := tr.devEnvironment().Flag(key)
	f := *record.Flag()
	f.Rules = slices.Clone(f.Rules)
	change(&f)
	return fsm.PutFlag{Scope: dev, Flag: &f}
}

func (tr transcript) setDefault(percent int) fsm.PutFlag {
	return tr.edit("f", func(f *evaluator.Flag) { f.Default = serveOnTo(percent) })
}

func (tr transcript) at(minute int) int64 {
	return tr.start.Add(time.Duration(minute) * time.Minute).UnixMilli()
}

func (tr transcript) request(minute int, commands ...fsm.Command) fsm.Command {
	return fsm.OpenChange{Scope: dev, Title: "planned", StartAt: tr.at(minute), Commands: commands}
}

// command returns the write of a statement, or nil if it is none.
func (tr transcript) command(verb string, n []int) fsm.Command {
	schedule := func(x model.Schedule) fsm.Command {
		x.Flag = "f"
		return fsm.PutSchedule{Scope: dev, Schedule: &x}
	}
	switch verb {
	case "set":
		put := tr.setDefault(n[0])
		env, _ := tr.store.State().Environment(put.Tenant, put.Environment)
		commands, _ := tr.store.State().UnderOverrides(env, fsm.FlagEdit{PutFlag: put, Named: []string{"default"}})
		return commands[len(commands)-1]
	case "disable-rule":
		return tr.edit("f", func(f *evaluator.Flag) { f.Rules[0].Disabled = true })
	case "narrow":
		return tr.edit("f", func(f *evaluator.Flag) { f.Rules[0].If = countryIn("DE") })
	case "widen":
		return tr.edit("f", func(f *evaluator.Flag) { f.Rules[0].If = countryIn("DE", "AT", "CH") })
	case "describe":
		return tr.edit("f", func(f *evaluator.Flag) { f.Description += "." })
	case "kill", "kill-parent":
		return fsm.Kill{Scope: dev, Key: map[string]string{"kill": "f", "kill-parent": "parent"}[verb]}
	case "unkill", "unkill-parent":
		return fsm.Unkill{Scope: dev, Key: map[string]string{"unkill": "f", "unkill-parent": "parent"}[verb]}
	case "disable", "enable":
		return fsm.SetEnabled{Scope: dev, Key: "f", Enabled: verb == "enable"}
	case "request":
		return tr.request(n[1], tr.setDefault(n[0]))
	case "request-with-kill":
		return tr.request(n[1], tr.setDefault(n[0]), fsm.Kill{Scope: dev, Key: "other"})
	case "request-kill":
		return tr.request(n[0], fsm.Kill{Scope: dev, Key: "f"})
	case "request-unkill-parent":
		return tr.request(n[0], fsm.Unkill{Scope: dev, Key: "parent"})
	case "recreate":
		put := tr.edit("f", func(*evaluator.Flag) {})
		tr.mustApply(fsm.DeleteFlag{Scope: dev, Key: "f"})
		return put
	case "request-unkill":
		return tr.request(n[0], fsm.Unkill{Scope: dev, Key: "f"})
	case "request-parent":
		return tr.request(n[1], tr.edit("parent", func(f *evaluator.Flag) { f.Default = serveOnTo(n[0]) }))
	case "set-parent":
		return tr.edit("parent", func(f *evaluator.Flag) { f.Default = serveOnTo(n[0]) })
	case "once-parent":
		return fsm.PutSchedule{
			Scope: dev,
			Schedule: &model.Schedule{
				Flag:   "parent",
				Action: model.ActionPercentage,
				Weight: 1000 * n[0],
				Start:  model.Instant(tr.at(n[1])),
			},
		}
	case "allow-list", "block-list": // a rule for the segment wave, whose members are the first users
		serve := map[string]string{"allow-list": "on", "block-list": "off"}[verb]
		return fsm.Batch{Scope: dev, Commands: []fsm.Command{
			fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "wave", Include: firstUsers(0, n[0])}},
			tr.edit("f", func(f *evaluator.Flag) {
				f.Rules = append(f.Rules, evaluator.Rule{ID: "wave", If: inWave, Then: evaluator.Serve{Variant: serve}})
			}),
		}}
	case "share": // the flag other serves the segment wave too
		return tr.edit("other", func(f *evaluator.Flag) {
			f.Default, f.Rules = serveOnTo(0), []evaluator.Rule{{ID: "wave", If: inWave, Then: evaluator.Serve{Variant: "on"}}}
		})
	case "no-pilot":
		return tr.edit("f", func(f *evaluator.Flag) { f.Rules = nil })
	case "target": // it replaces the rules
		return tr.edit("f", func(f *evaluator.Flag) {
			isListed := evaluator.Clause{Attribute: "targetingKey", Operator: evaluator.OpIn}
			for _, key := range firstUsers(0, n[0]) {
				isListed.Values = append(isListed.Values, evaluator.String(key))
			}
			f.Rules = []evaluator.Rule{{ID: "targets-on", If: []evaluator.Clause{isListed}, Then: evaluator.Serve{Variant: "on"}}}
		})
	case "remove":
		return fsm.EditMembers{Scope: dev, Key: "wave", Remove: firstUsers(n[0], n[1])}
	case "empty":
		return fsm.PutSegment{Scope: dev, Segment: &evaluator.Segment{Key: "wave"}}
	case "opens", "closes": // every hour, at a minute
		action := map[string]model.Action{"opens": model.ActionEnable, "closes": model.ActionDisable}[verb]
		return schedule(model.Schedule{Action: action, Cron: fmt.Sprint(n[0], " * * * *"), Zone: "UTC"})
	case "once-enable":
		return schedule(model.Schedule{Action: model.ActionEnable, Start: model.Instant(tr.at(n[0]))})
	case "request-enable":
		return tr.request(n[0], fsm.SetEnabled{Scope: dev, Key: "f", Enabled: true})
	case "request-add":
		return tr.request(n[2], fsm.EditMembers{Scope: dev, Key: "wave", Add: firstUsers(n[0], n[1])})
	case "request-remove":
		return tr.request(n[2], fsm.EditMembers{Scope: dev, Key: "wave", Remove: firstUsers(n[0], n[1])})
	case "freeze":
		return fsm.Freeze{Scope: dev, Reason: "incident"}
	case "unfreeze":
		return fsm.Unfreeze{Scope: dev}
	case "require-approval":
		return fsm.SetPolicy{Scope: dev, Policy: model.Policy{RequiredApprovals: new(1)}}
	case "postpone":
		return fsm.TransitionChange{
			Scope:  dev,
			ID:     tr.devEnvironment().OpenChanges()[0].ID,
			Action: fsm.ChangeActionSchedule,
			At:     tr.at(n[0]),
		}
	case "edit-request":
		return fsm.EditChange{Scope: dev, ID: tr.devEnvironment().OpenChanges()[0].ID, Commands: []fsm.Command{tr.setDefault(n[0])}}
	case "once", "permanent":
		return schedule(model.Schedule{Action: model.ActionPercentage, Weight: 1000 * n[0], Start: model.Instant(tr.at(n[1])),
			Permanent: verb == "permanent"})
	case "window":
		return schedule(model.Schedule{Action: model.ActionPercentage, Weight: 1000 * n[0], Start: model.Instant(tr.at(n[1])),
			End: model.Instant(tr.at(n[2]))})
	case "recurring":
		return schedule(model.Schedule{Action: model.ActionPercentage, Weight: 1000 * n[0], Cron: "*/10 * * * *", Zone: "UTC",
			Start: model.Instant(tr.at(n[1])), End: model.Instant(tr.at(n[2]))})
	case "end":
		return schedule(model.Schedule{Action: model.ActionDisable, Start: model.Instant(tr.at(n[0]))})
	case "ramp": // pairs of a percentage and a minute
		ramp := model.Schedule{Variant: "on", Base: "off"}
		for level := range slices.Chunk(n, 2) {
			ramp.Levels = append(ramp.Levels, model.Level{Weight: 1000 * level[0], At: model.Instant(tr.at(level[1]))})
		}
		return schedule(ramp)
	}
	return nil
}

// firstUsers returns the keys of the users between two percentages of all users.
func firstUsers(from, to int) (keys []string) {
	for i := 10 * from; i < 10*to; i++ {
		keys = append(keys, fmt.Sprint("user-", i))
	}
	return keys
}

func (tr transcript) run(script string) {
	tr.t.Helper()
	for statement := range strings.SplitSeq(script, ";") {
		words := strings.Fields(statement)
		n := make([]int, len(words)-1)
		for i, word := range words[1:] {
			n[i], _ = strconv.Atoi(word) // the argument of "events" is not a number
		}
		switch words[0] {
		case "rollout":
			tr.startRollout("kind: RolloutPlan\nname: p\nflag: f\ntarget: {variant: \"on\"}\nanalysis: none\n" +
				"steps: [{setWeight: 25}, {hold: 1h}, {setWeight: 80}, {hold: 100h}]")
			tr.advanceTime(time.Second)
		case "wait":
			tr.advanceTime(time.Until(time.UnixMilli(tr.at(n[0]))))
		case "elect":
			tr.electNewLeader()
		case "resume":
			tr.resumeAll()
		case "serves":
			require.InDelta(tr.t, n[0], len(tr.usersWithFeature())/10, 3, statement)
		case "held":
			tr.advanceTime(5 * time.Second)
			require.Len(tr.t, tr.store.State().HeldPlans(tr.devEnvironment()), n[0], statement)
		case "other-is-killed":
			require.Equal(tr.t, n[0] == 1, model.Killed(tr.devEnvironment().Overrides("other")), statement)
		case "events":
			events := slices.DeleteFunc(tr.store.State().Audit(0, 1000), func(e model.Audit) bool { return e.Verb != words[2] })
			require.Len(tr.t, events, n[0], statement)
		default:
			_, err := tr.tryApply(tr.command(words[0], n))
			require.NoError(tr.t, err, statement)
		}
	}
}

// resumeAll resumes the held plans with the commands that the API uses.
func (tr transcript) resumeAll() {
	for _, plan := range tr.store.State().HeldPlans(tr.devEnvironment()) {
		switch plan.Kind {
		case "schedule":
			tr.mustApply(fsm.SwitchSchedule{Scope: dev, Flag: plan.Flags[0], ID: strings.TrimPrefix(plan.ID, "f:default"), Running: true})
		case "rollout":
			tr.transitionRollout(plan.ID, model.RolloutActionResume)
		default:
			c, _ := tr.devEnvironment().Change(plan.ID)
			edit, err := tr.devEnvironment().ResolvingEdit(c, false)
			require.NoError(tr.t, err)
			if edit != nil {
				tr.mustApply(edit)
			}
			tr.mustApply(fsm.ResumeChange{Scope: dev, ID: c.ID, Stop: plan.Hold.Stop})
			if c, _ = tr.devEnvironment().Change(c.ID); c.Status != fsm.ChangeScheduled {
				tr.mustApply(fsm.TransitionChange{Scope: dev, ID: c.ID, Action: fsm.ChangeActionApply})
			}
		}
	}
	tr.advanceTime(time.Second)
}

// usersWithFeature returns those of 1,000 users outside the pilot who get on.
func (tr transcript) usersWithFeature() (users []string) {
	for i := range 1000 {
		if key := fmt.Sprint("user-", i); tr.devEnvironment().Snapshot().Evaluate("f", evaluator.NewContext(key)).Variant == "on" {
			users = append(users, key)
		}
	}
	return users
}

// requireSameStateElsewhere compares the state with that of a server that applies the log in one batch, and of one that loads a snapshot.
func (tr transcript) requireSameStateElsewhere() {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	replayed, loaded, saved := fsm.NewStore(), fsm.NewStore(), &bytes.Buffer{}
	replayed.Apply(tr.log)
	require.Equal(tr.t, tr.store.State().FullHash(), replayed.State().FullHash())
	require.NoError(tr.t, tr.store.State().Save(saved))
	require.NoError(tr.t, loaded.Load(saved))
}

func TestHold_Transcripts(t *testing.T) {
	for name, script := range map[string]string{
		"a kill holds a request":     "set 25; request 50 60; kill; held 1; wait 90; unkill; serves 25; resume; serves 50; held 0",
		"a disable holds a schedule": "set 25; once 50 60; disable; wait 90; enable; serves 25; held 1; resume; serves 50",
		"a cut holds a lower step":   "set 50; request 20 60; set 5; wait 90; serves 5; held 1; resume; serves 20",
		"a kill holds a launch":      "permanent 100 60; kill; unkill; wait 90; serves 0; held 1",
		"a disabled rule holds":      "request 100 60; disable-rule; wait 90; serves 0; held 1",
		"a narrowed rule holds":      "window 100 60 120; narrow; wait 90; serves 0; wait 130; resume; serves 0; held 0",
		"a prerequisite holds":       "set 25; once 50 60; kill-parent; wait 90; unkill-parent; serves 25",
		"a rollout is paused":        "rollout; disable-rule; held 1; wait 90; serves 25; resume; wait 200; serves 80",
		"a scheduled kill holds":     "set 25; request-kill 30; once 50 60; wait 90; unkill; serves 25; held 1",
		"a new leader misses none":   "set 25; once 50 1; elect; kill; wait 2; unkill; serves 25; held 1",

		"an unkill serves the level of a ramp":  "ramp 25 -1 80 60; kill; wait 90; unkill; serves 25; resume; serves 80",
		"a cut replaces the level of a ramp":    "ramp 25 -1 80 60; set 5; serves 5; wait 90; serves 5; held 1; resume; serves 80",
		"a cut to the base of a ramp":           "ramp 25 -1; set 0; serves 0; held 1; resume; serves 25",
		"a held ramp still ends":                "ramp 25 -1 80 60 0 120; set 5; wait 90; serves 5; wait 130; serves 0; held 0",
		"a second cut holds a lower level":      "ramp 50 -1 10 60; set 20; held 1; set 5; wait 90; serves 5",
		"changed levels keep a ramp held":       "ramp 25 -1 80 60; kill; unkill; ramp 25 -1 70 60; held 1; wait 90; serves 25; resume; serves 70",
		"unchanged levels do too":               "ramp 25 -1 80 60; kill; unkill; ramp 25 -1 80 60; wait 90; serves 25",
		"a cut window still ends":               "set 10; window 80 1 60; wait 5; set 5; serves 5; wait 90; serves 5; held 0",
		"a cut recurring schedule stays cut":    "recurring 80 1 60; wait 15; serves 80; set 0; wait 35; serves 0; wait 90; serves 0",
		"a held recurring schedule still ends":  "recurring 80 1 60; wait 15; set 0; set 10; wait 90; serves 10",
		"a held request still kills":            "set 25; request-with-kill 50 60; kill; wait 50; other-is-killed 0; wait 61; other-is-killed 1",
		"a held request is announced":           "request 50 3000; kill; wait 1500; events 1 change.hold; wait 1600; events 1 change.remind",
		"and announced when it is due":          "request 50 3000; kill; wait 3001; events 2 change.remind; wait 9000; events 2 change.remind",
		"a held schedule is announced as often": "once 50 3000; kill; wait 3001; events 1 schedule.hold; events 2 schedule.remind",

		"a postponed request stays held":  "set 25; request 50 60; kill; unkill; postpone 80; wait 90; serves 25; resume; serves 50",
		"and is resumed for its new time": "set 25; request 50 60; kill; unkill; postpone 80; resume; wait 70; serves 25; wait 90; serves 50",
		"an edited request stays held":    "set 25; request 50 60; kill; unkill; edit-request 40; wait 90; serves 25; resume; serves 40",

		"a kill holds new members":      "allow-list 10; request-add 10 50 60; kill; wait 90; unkill; serves 10; resume; serves 50",
		"but not their removal":         "allow-list 50; request-remove 10 50 60; kill; held 0; wait 90; unkill; serves 10",
		"unless they were blocked":      "set 100; block-list 50; request-remove 10 50 60; kill; wait 90; unkill; serves 50",
		"a kill lets a block list grow": "set 100; block-list 10; request-add 10 50 60; kill; held 0; wait 90; unkill; serves 50",

		"a cut holds a request of a prerequisite":  "set 100; set-parent 20; request-parent 80 60; set 50; wait 90; serves 10; held 1",
		"a cut holds a schedule of a prerequisite": "set 100; set-parent 20; once-parent 80 60; set 50; wait 90; serves 10; resume; serves 40",
		"a prerequisite can still be lowered":      "set 100; set-parent 80; once-parent 20 60; set 50; held 0; wait 90; serves 10",
		"a kill of a prerequisite holds its plans": "set 100; set-parent 20; once-parent 80 60; kill-parent; wait 90; unkill-parent; serves 20",

		"a kill lets a prerequisite launch":    "set 100; set-parent 20; once-parent 80 60; kill; held 0; wait 90; serves 0; unkill; serves 80",
		"a disable lets a shared segment grow": "allow-list 10; share; request-add 10 50 60; disable; held 0; wait 90; enable; serves 50",
		"a cut does not":                       "allow-list 10; share; request-add 10 50 60; narrow; wait 90; serves 10; resume; serves 50",

		"an emptied segment holds":            "no-pilot; allow-list 10; request 100 60; remove 0 10; wait 90; serves 0; resume; serves 100",
		"so does an empty list":               "no-pilot; allow-list 10; once 100 60; empty; wait 90; serves 0; held 1",
		"and the last target":                 "target 10; once 100 60; no-pilot; wait 90; serves 0; resume; serves 100",
		"fewer members hold nothing":          "no-pilot; allow-list 10; request 100 60; remove 0 9; wait 90; serves 100",
		"nor do fewer targets":                "target 10; once 100 60; target 1; wait 90; serves 100",
		"nor does an emptied second group":    "allow-list 10; request 100 60; empty; wait 90; serves 100",
		"nor does the planned end of a pilot": "no-pilot; allow-list 10; request-remove 0 10 30; request 100 60; wait 90; serves 100",

		"a recurring disable is not held": "set 100; disable; opens 10; closes 40; wait 20; disable; held 1; wait 80; serves 0; resume; " +
			"wait 140; serves 100; wait 170; serves 0",

		"a raise holds a planned unkill":        "set 25; kill; request-unkill 60; set 90; held 1; wait 70; serves 0; resume; serves 90",
		"and a planned enable":                  "set 25; disable; request-enable 60; set 90; wait 70; serves 0; resume; serves 90",
		"and a schedule that enables":           "set 25; disable; once-enable 60; set 90; wait 70; serves 0; resume; serves 90",
		"and the unkill of a prerequisite":      "set 25; kill-parent; request-unkill-parent 60; set 90; wait 70; serves 0; resume; serves 90",
		"a resumed enable survives other edits": "set 25; disable; once-enable 60; set 90; held 1; resume; describe; wait 70; serves 90",
		"a first enable is not held":            "disable; recreate; once-enable 60; set 90; held 0; wait 70; serves 90",
		"a raise up to the stop holds nothing":  "set 25; kill; set 5; request-unkill 60; set 20; held 0; wait 70; serves 20",
		"a shared plan holds a planned unkill": "allow-list 10; share; request-add 10 50 40; request-kill 30; request-unkill 60; " +
			"wait 35; held 0; wait 70; serves 0; resume; serves 50",

		"a maintenance ends":            "set 25; request-kill 30; request-unkill 60; wait 40; serves 0; held 0; wait 70; serves 25",
		"unless a kill interrupts it":   "set 25; request-kill 30; request-unkill 60; wait 40; kill; wait 70; serves 0; resume; serves 25",
		"or precedes it":                "set 25; request-kill 30; request-unkill 60; kill; wait 70; serves 0; held 1",
		"a later kill holds the unkill": "set 25; request-unkill 60; request-kill 30; wait 70; serves 0; held 1",
		"a maintenance holds a raise":   "set 25; request-kill 30; request-unkill 60; request 50 90; wait 100; serves 25; held 1",

		"a reduction runs under a kill": "set 50; request 20 60; kill; held 0; wait 90; unkill; serves 20",
		"an end runs under a kill":      "set 50; end 60; kill; wait 90; unkill; serves 0",
		"a window ends under a kill":    "window 80 1 60; wait 5; kill; held 0; wait 90; unkill; serves 0",
		"a raise by hand holds nothing": "set 10; once 50 60; set 20; widen; describe; held 0; wait 90; serves 50",
		"a planned cut holds nothing":   "set 50; once 10 30; once 80 60; wait 90; serves 80",
		"a later plan runs":             "set 25; set 5; request 50 60; wait 90; serves 50",
		"a plan during a kill runs":     "set 25; kill; request 50 60; wait 90; unkill; serves 50",
		"unless a cut follows it":       "set 25; kill; once 50 60; set 5; wait 90; unkill; serves 5",
	} {
		t.Run(name, func(t *testing.T) {
			withTranscript(t, func(s transcript) {
				s.run(script)
				s.requireSameStateElsewhere()
			})
		})
	}
}

// The controller does not run between the stop and the time of the plan, so the step itself must bring about the verdict.
func TestHold_DoesNotDependOnTheController(t *testing.T) {
	withTranscript(t, func(s transcript) {
		s.run("set 25; request 50 60; once 80 70")
		s.whileStopped(func() {
			s.run("kill; unkill; wait 90")
			s.requireSameStateElsewhere()
			_, err := s.tryApplyAs(model.Actor{Kind: model.ActorSystem},
				fsm.AdvanceSchedule{Scope: dev, Flag: "f", ID: s.devEnvironment().Scheduled()[0].Schedule.ID}, nil)
			require.NoError(t, err)
		})
		s.run("held 2; serves 25")
	})
}

func TestHold_NoPlanRaisesAfterAStop(t *testing.T) {
	lifts := map[string]string{"kill": "unkill", "disable": "enable", "kill-parent": "unkill-parent", "set 5": "describe",
		"disable-rule": "describe", "narrow": "describe"}
	proptest.Check(t, func(r *rapid.T) {
		percent, minute := rapid.SampledFrom([]int{0, 2, 15, 40, 90}), rapid.IntRange(1, 9)
		first := rapid.SampledFrom([]string{"set 25", "ramp 25 -1 90 55 2 75 40 85", "rollout"}).Draw(r, "first")
		var plans []string
		for range rapid.IntRange(1, 4).Draw(r, "plans") {
			kind := rapid.SampledFrom([]string{"request", "once", "permanent", "window", "recurring"}).Draw(r, "kind")
			plans = append(plans, fmt.Sprintf("%s %d %d 95", kind, percent.Draw(r, "percent"), 10*minute.Draw(r, "start")))
		}
		stop := rapid.SampledFrom([]string{"kill", "disable", "kill-parent", "set 5", "disable-rule", "narrow"}).Draw(r, "stop")
		stopAt, failsAt, ends := 10*minute.Draw(r, "stop at")-9, rapid.IntRange(1, 3).Draw(r, "leader fails"), rapid.Bool().Draw(r, "ends")
		withTranscript(t, func(s transcript) {
			s.run(first)
			for _, plan := range plans {
				words, n := strings.Fields(plan), []int{0, 0, 95}
				n[0], _ = strconv.Atoi(words[1])
				n[1], _ = strconv.Atoi(words[2])
				_, _ = s.tryApply(s.command(words[0], n)) // a plan that conflicts with the others is left out
			}
			if ends {
				s.run("end 110")
			}
			s.run(fmt.Sprint("wait ", stopAt))
			left := s.usersWithFeature()
			if stop == "set 5" && (first == "rollout" || len(left) < 100) {
				return // it is rejected, or does not reduce the percentage
			}
			s.failLeaderAtEntry(s.controllerEntries+failsAt, failsAt%2 == 0)
			if s.run(stop); stop == "set 5" {
				left = s.usersWithFeature()
			}
			s.run(lifts[stop])
			for at := stopAt + 10; at <= 105; at += 10 {
				s.run(fmt.Sprint("wait ", at))
				require.Subset(t, left, s.usersWithFeature(), "%s; %q; %s at %d; minute %d", first, plans, stop, stopAt, at)
			}
			if s.run("wait 120"); ends {
				require.Empty(t, s.usersWithFeature(), "the planned end was held")
			}
			s.requireSameStateElsewhere()
		})
	})
}
