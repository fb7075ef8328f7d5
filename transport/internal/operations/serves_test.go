package operations_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// listedFlag returns a flag of dev as a list has it.
func (f *fixture) listedFlag(key string) *hoistv1.FlagState {
	f.t.Helper()
	env := f.env(dev)
	record, ok := env.Flag(key)
	require.True(f.t, ok)
	return operations.NewFlagEncoder(f.state(), env).Encode(record, record.Flag(), env.Overrides(key))
}

func TestFlagEncoder_SumsUpDefinition(t *testing.T) {
	t.Parallel()
	const (
		boolean = `"type":"boolean","off":"off","variants":[{"key":"on","value":true},{"key":"off","value":false}],`
		colours = `"type":"string","off":"grey",` +
			`"variants":[{"key":"grey","value":"g"},{"key":"blue","value":"b"},{"key":"red","value":"r"}],`
		enabled = `"enabled":true,`
		on, off = `{"variant":"on"}`, `{"variant":"off"}`
		tenth   = `{"split":{"weights":[{"variant":"on","weight":10000},{"variant":"off","weight":90000}]}}`
		staff   = `{"operator":"segment","values":["staff"]}`
		pro     = `{"attribute":"plan","operator":"in","values":["pro"]}`
		email   = `{"attribute":"email","operator":"ends-with","values":["@a.io"]}`
		acme    = `{"attribute":"targetingKey","operator":"in","values":["acme"]}`
	)
	rule := func(id, clauses, then string) string {
		return `{"id":"` + id + `","if":[` + clauses + `],"then":` + then + `},`
	}
	serving := func(rules, fallback string) string {
		return `"rules":[` + rules[:max(0, len(rules)-1)] + `],"default":` + fallback
	}
	requiring := func(key string) string { return `"prerequisites":[{"flag":"` + key + `","variants":["on"]}],` }
	f := newFixture(t)
	f.apply(fsm.PutSegment{Scope: dev, Segment: segmentOfKeys("staff", "ann")})
	f.putFlags(dev, flagServing(t, "all", "on"), flagServing(t, "none", "off"), flagServing(t, "dead", "on"),
		flagForSegment(t, "some", "staff"))
	f.apply(fsm.Kill{Scope: dev, Key: "dead", Reason: "test"})
	require.Equal(t, "Killed", f.listedFlag("dead").GetServes())
	for i, c := range []struct{ fields, want string }{
		{boolean + enabled + serving("", on), "Everyone"},
		{boolean + enabled + serving("", `{"split":{"by":"org","missing":"on","weights":[{"variant":"on","weight":100000}]}}`), "Everyone"},
		{boolean + enabled + serving("", `{"split":{"by":"org","missing":"off","weights":[{"variant":"on","weight":100000}]}}`), "Everyone except users without org"},
		{boolean + enabled + serving("", off), "Nobody"},
		{boolean + serving("", on), "Nobody"},
		{boolean + `"archived":true,` + serving("", on), "Archived"},
		{boolean + enabled + serving(rule("r", staff, on), tenth), "Staff, plus 10 %"},
		{boolean + enabled + serving(rule("1", staff, on)+rule("2", pro, off), tenth), "2 rules, 10 %"},
		{boolean + enabled + serving(rule("r", staff, on), on), "Everyone"},
		{boolean + enabled + serving(rule("r", staff, off), off), "Nobody"},
		{boolean + enabled + serving(rule("r", staff, off), on), "Everyone except staff"},
		{boolean + enabled + serving(rule("r", email, off), on), "Everyone except some"},
		{boolean + enabled + serving(rule("r", staff, tenth), on), "1 rule, 100 %"},
		{
			boolean + enabled + serving(rule("not-segment-staff", `{"operator":"segment","negate":true,"values":["staff"]},`+pro, off), on),
			"1 rule, 100 %",
		},
		{boolean + enabled + serving(rule("plan-pro", pro, tenth), off), "10 % of plan pro"},
		{boolean + enabled + serving(rule("employees", email, on), off), "email ends with @a.io"},
		{boolean + enabled + serving(rule("targets-on", acme, on)+rule("c", pro, on), off), "Targets, 1 rule"},
		{boolean + enabled + serving(rule("r0", staff+","+pro, on), off), "1 rule"},
		{boolean + enabled + serving(rule("r0", email+","+pro, on)+rule("r1", email+","+staff, on), off), "2 rules"},
		{boolean + enabled + serving(rule("rule-1", email, on), off), "email ends with @a.io"},
		{boolean + enabled + serving(rule("targets-on", acme, on), off), "User acme"},
		{boolean + enabled + serving(rule("1", pro, off)+rule("2", pro, on), off), "Nobody"},
		{boolean + enabled + serving(rule("1", "", off), on), "Nobody"},
		{boolean + enabled + serving(rule("1", staff, on)+rule("2", pro, on)+rule("3", acme, on)+rule("4", email, on), off),
			"4 rules"},
		{boolean + enabled + requiring("all") + serving("", on), "Everyone"},
		{boolean + enabled + requiring("some") + serving("", on), "Everyone with some"},
		{boolean + enabled + requiring("none") + serving("", on), "Nobody (needs none)"},
		{boolean + enabled + requiring("dead") + serving("", on), "Nobody (needs dead)"},
		{colours + serving("", `{"variant":"red"}`), "grey for everyone"},
		{colours + enabled + serving(rule("r", staff, `{"variant":"red"}`), `{"variant":"grey"}`), "red for staff"},
		{colours + enabled + serving(rule("r", staff, `{"variant":"red"}`), `{"variant":"blue"}`), "1 rule, otherwise blue"},
		{colours + enabled + serving("", `{"split":{"weights":[{"variant":"red","weight":25000},{"variant":"blue","weight":75000}]}}`),
			"25 % red and 75 % blue"},
		{`"kind":"config","type":"string","value":"15s"`, "15s"},
		{`"kind":"config","type":"object","value":{"rows":5,"format":"csv"}`, `{"format":"csv","rows":5}`},
	} {
		key := fmt.Sprint("f", i)
		f.putFlags(dev, decodeFlag(t, `{"key":"`+key+`",`+c.fields+`}`))
		require.Equal(t, c.want, f.listedFlag(key).GetServes(), c.fields)
	}
}

func TestFlagEncoder_NamesLaunch(t *testing.T) {
	t.Parallel()
	launch := time.Date(2099, time.January, 4, 23, 0, 0, 0, time.UTC)
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "scheduled", "off"), flagServing(t, "requested", "off"), flagServing(t, "in-vain", "off"))
	start := model.Instant(launch.UnixMilli())
	f.apply(fsm.PutSchedule{Scope: dev,
		Schedule: &model.Schedule{Flag: "scheduled", Action: model.ActionValue, Variant: "on", Start: start, Zone: "Asia/Tokyo"}})
	f.apply(fsm.PutSchedule{Scope: dev, Schedule: &model.Schedule{Flag: "in-vain", Action: model.ActionEnable, Start: start}})
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: flagServing(t, "requested", "on")})
	require.Equal(t, "Nobody", f.listedFlag("requested").GetServes())
	f.scheduleChangeAt(id, launch)

	require.Equal(t, "From 5 January 2099", f.listedFlag("scheduled").GetServes())
	require.Equal(t, launch, f.listedFlag("scheduled").GetServesFrom().AsTime())
	require.Equal(t, "From 4 January 2099", f.listedFlag("requested").GetServes())
	require.Equal(t, "Nobody", f.listedFlag("in-vain").GetServes(), "enabling it serves off")
}

func TestFlagEncoder_NamesOnlyLaunchThatWillHappen(t *testing.T) {
	t.Parallel()
	day := func(n int) time.Time { return time.Now().UTC().Truncate(time.Hour).AddDate(0, 0, n) }
	f := newFixture(t)
	requireLaunch := func(key string, want time.Time) {
		t.Helper()
		got := f.listedFlag(key)
		if want.IsZero() {
			require.Equal(t, "Nobody", got.GetServes(), key)
			return
		}
		require.NotNil(t, got.GetServesFrom(), "%s: %s", key, got.GetServes())
		require.WithinDuration(t, want, got.GetServesFrom().AsTime(), time.Minute, key)
	}
	keys := []string{"scheduled", "requested"}
	f.putFlags(dev, flagServing(t, keys[0], "off"), flagServing(t, keys[1], "off"), flagServing(t, "promoted", "on"))
	f.apply(fsm.PutSchedule{Scope: dev,
		Schedule: &model.Schedule{Flag: keys[0], Action: model.ActionValue, Variant: "on", Start: model.Instant(day(2).UnixMilli())}})
	f.scheduleChangeAt(f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: flagServing(t, keys[1], "on")}), day(2))
	for _, c := range []struct {
		command fsm.Command
		want    time.Time
	}{
		{fsm.Freeze{Scope: dev, Reason: "until lifted"}, time.Time{}},
		{fsm.Unfreeze{Scope: dev}, day(2)},
		{fsm.Freeze{Scope: dev, Reason: "long", For: model.Duration((5 * 24 * time.Hour).Milliseconds())}, time.Now().AddDate(0, 0, 5)},
		{fsm.Unfreeze{Scope: dev}, day(2)},
	} {
		f.apply(c.command)
		requireLaunch(keys[0], c.want)
		requireLaunch(keys[1], c.want)
	}

	staging := model.Scope{Tenant: dev.Tenant, Environment: "staging"}
	f.putFlags(staging, flagServing(t, "promoted", "off"))
	id := f.promoteAll(dev, staging)
	approve := fsm.TransitionChange{ID: id, Action: fsm.ChangeActionApprove}
	approver := f.callerWithGrant(model.Grant{Owner: "bob", Role: model.RoleApprover, Environments: []string{"staging"}})
	f.accepted(f.Changes.Transition(t.Context(), f.request(approver), operations.FindChange, approve))
	f.scheduleChangeAt(id, day(3))
	inStaging := func() *hoistv1.FlagState {
		env := f.env(staging)
		record, _ := env.Flag("promoted")
		return operations.NewFlagEncoder(f.state(), env).Encode(record, record.Flag(), nil)
	}
	require.Equal(t, day(3), inStaging().GetServesFrom().AsTime())
	f.apply(fsm.SetEnabled{Scope: dev, Key: "promoted"})
	require.Equal(t, "Nobody", inStaging().GetServes(), "the promotion is stale")
}

// rollBack rolls a rollout of dev back, as the controller does.
func (f *fixture) rollBack(r *model.Rollout) {
	f.t.Helper()
	rollback, err := fsm.EncodeCommand(fsm.TransitionRollout{Scope: dev, ID: r.ID, Action: model.RolloutActionRollback, Seq: r.Seq + 1})
	require.NoError(f.t, err)
	_, err = f.node.Propose(f.t.Context(), &fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: rollback,
		ControllerTerm: 1, ExpectedRevision: &r.Revision})
	require.NoError(f.t, err)
}

func TestFlagEncoder_FollowsRollout(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, flagServing(t, "shop", "off"))
	f.apply(canaryStart(t, dev, "shop"))
	r := f.env(dev).LiveRollouts()[0]
	require.NotEqual(t, "Rolled back", f.listedFlag("shop").GetServes())
	f.rollBack(r)
	require.Equal(t, "Rolled back", f.listedFlag("shop").GetServes())
	f.putFlags(dev, flagServing(t, "shop", "on"))
	require.Equal(t, "Everyone", f.listedFlag("shop").GetServes())
}

func TestChangeView_ReviewPermissionMatchesApproval(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	author := f.callerWithGrant(model.Grant{Owner: "ann", Role: model.RoleApprover})
	f.putFlags(dev, booleanFlag(t, "pay"))
	id := f.accepted(f.Changes.ProposeToggle(t.Context(), f.request(author), dev, "pay", "")).GetChangeId()
	for _, c := range []struct {
		grant   model.Grant
		allowed bool
	}{
		{model.Grant{Owner: "ann", Role: model.RoleAdmin}, false},
		{model.Grant{Owner: "ed", Role: model.RoleEditor}, false},
		{model.Grant{Owner: "sue", Role: model.RoleApprover, Scope: model.Selector{"key:search*"}}, false},
		{model.Grant{Owner: "bob", Role: model.RoleApprover}, true},
	} {
		caller := f.callerWithGrant(c.grant)
		permission := func() *hoistv1.ReviewPermission {
			view, err := f.Changes.View(caller, id, operations.FindChange, nil)
			require.NoError(t, err)
			return view.ReviewPermission(view.Progress(view.Blockers()))
		}
		require.Equal(t, c.allowed, permission().GetAllowed(), c.grant.Owner)
		require.Equal(t, c.allowed, permission().GetDenial() == nil, c.grant.Owner)
		require.False(t, permission().GetApproved())
		approve := fsm.TransitionChange{ID: id, Action: fsm.ChangeActionApprove}
		_, err := f.Changes.Transition(t.Context(), f.request(caller), operations.FindChange, approve)
		require.Equal(t, c.allowed, err == nil, err)
		require.Equal(t, c.allowed, permission().GetApproved(), c.grant.Owner)
	}
}
