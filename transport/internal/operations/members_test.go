package operations_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/signon"
)

func TestMembersList_SummarizesValidTokens(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f, ledger, _ := newFixtureWithLedgers(t, fsm.StateVersion)
		f.apply(fsm.RevokeToken{Tenant: dev.Tenant, ID: f.caller("former", model.RoleEditor).Token.Record.ID})
		signIn := singleSignOn("sso")
		signIn.Groups, signIn.Roles = []string{"shop"}, map[string]model.Role{"dev": model.RoleEditor}
		signIn.ScopedRoles = []model.ScopedRole{{Role: model.RoleOperator, Scope: model.Selector{"owner:shop"}}}
		for range 2 { // the first session has expired when the second opens
			time.Sleep(11 * time.Hour)
			_, err := f.Sessions.SignIn(t.Context(), signIn)
			require.NoError(t, err)
		}
		signedIn := time.Now()
		time.Sleep(2 * time.Hour)
		ledger.err = errArchiveUnreadable // the state has all events

		out, err := f.Members.List(t.Context(), f.state(), dev.Tenant, false)
		require.NoError(t, err)
		require.Len(t, out.GetMembers(), 2)
		require.Nil(t, out.GetMembers()[0].GetLastActivity())
		m := out.GetMembers()[1]
		require.Equal(t, signIn.Issuer, m.GetIssuer())
		require.Equal(t, []string{"viewer", "editor", "operator"}, m.GetRoles())
		require.Equal(t, map[string]string{"dev": "editor"}, m.GetEnvironmentRoles())
		require.Equal(t, signIn.Groups, m.GetGroups())
		require.Len(t, m.GetSessions(), 1)
		require.Equal(t, signedIn.UTC(), m.GetLastActivity().AsTime())

		out, err = f.Members.List(t.Context(), f.state(), dev.Tenant, true)
		require.NoError(t, err)
		require.Equal(t, "former", out.GetMembers()[1].GetUser())
	})
}

func offboardMember(f *fixture, caller auth.Caller, user string, options *hoistv1.WriteOptions) *hoistv1.OffboardReport {
	f.t.Helper()
	out, err := f.Members.Offboard(f.t.Context(), f.request(caller, options), user, "left")
	require.NoError(f.t, err)
	return out.GetReport()
}

// describePendingItems returns the kind and the subject of each item.
func describePendingItems(items []*hoistv1.PendingItem) (texts []string) {
	for _, item := range items {
		texts = append(texts, item.GetKind()+" "+cmp.Or(item.GetSubject(), item.GetId()))
	}
	return texts
}

func tokenOwnersOf(tokens []*hoistv1.Token) (owners []string) {
	for _, t := range tokens {
		owners = append(owners, t.GetOwner())
	}
	return owners
}

func TestOffboard_SuggestsNearestMember(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	_, err := f.Members.Offboard(t.Context(), f.request(f.admin), "Admni", "")
	requireRejected(t, err, model.KindNotFound, `did you mean "admin"?`)
	_, err = f.Members.Offboard(t.Context(), f.request(f.admin), "viewer", "")
	require.NotContains(t, err.Error(), "did you mean")
	_, err = f.Members.Offboard(t.Context(), f.request(f.admin), "", "")
	requireRejected(t, err, model.KindInvalid, "user")
}

func TestOffboard_ReportsAccessThatOutlivesUser(t *testing.T) {
	t.Parallel()
	f := newFixture(t, (&notificationSettings{keyringOfDigits(t, "1")}).install, func(cfg *operations.Config) {
		cfg.SignOn = &signon.Config{Tenant: dev.Tenant}
		require.NoError(t, json.Unmarshal(
			[]byte(`[{"user":"Leaver@example.com","role":"editor"},{"user":"admin","role":"admin"}]`), &cfg.SignOn.Roles))
	})
	leaver := f.callerWithGrant(model.Grant{Owner: "leaver", Email: "leaver@example.com", Role: model.RoleAdmin, Everywhere: true})
	create := func(caller auth.Caller, r *hoistv1.CreateTokenRequest) auth.Caller {
		out, err := f.Tokens.Create(t.Context(), f.request(caller), r)
		require.NoError(t, err)
		return callerOfSecret(f, out.GetSecret())
	}
	pipeline := create(leaver, &hoistv1.CreateTokenRequest{Kind: "adm", Role: "admin", Owner: "pipeline"})
	create(pipeline, &hoistv1.CreateTokenRequest{Kind: "srv", Owner: "shop", Environments: []string{"dev"}})
	create(leaver, &hoistv1.CreateTokenRequest{Kind: "srv", Environments: []string{"dev"}})
	f.callerWithGrant(model.Grant{Owner: "alias", Email: "leaver@example.com", Role: model.RoleViewer})
	f.caller("leaver@example.com", model.RoleViewer)
	_, err := f.Sessions.SignIn(t.Context(), singleSignOn("leaver"))
	require.NoError(t, err)
	renamed := singleSignOn("leaver") // the token of another account, which has no secret that the user could know
	renamed.Issuer = "https://other.example.com"
	for _, renamed.Owner = range []string{"leaver", "successor"} {
		_, err = f.Sessions.SignIn(t.Context(), renamed)
		require.NoError(t, err)
	}
	putNotificationTarget(f, leaver, newTargetEdit("both", new("secret")))
	putNotificationTarget(f, pipeline, newTargetEdit("indirect", nil))
	putNotificationTarget(f, f.admin, newTargetEdit("unrelated", nil))

	in := func(tenant string, caller auth.Caller) auth.Caller {
		if _, exists := f.state().TenantName(tenant); !exists {
			f.apply(fsm.CreateTenant{Tenant: tenant})
		}
		caller.Tenant = tenant
		return caller
	}
	create(in("created", leaver), &hoistv1.CreateTokenRequest{Kind: "adm", Role: "viewer", Owner: "other"})
	create(in("owned", f.admin), &hoistv1.CreateTokenRequest{Kind: "adm", Role: "viewer", Owner: "leaver"})
	create(in("email", f.admin), &hoistv1.CreateTokenRequest{Kind: "adm", Role: "viewer", Owner: "other", Email: "leaver@example.com"})
	putNotificationTarget(f, in("url", leaver), newTargetEdit("chat", nil))
	putNotificationTarget(f, in("secret", f.admin), newTargetEdit("chat", new("first")))
	putNotificationTarget(f, in("secret", leaver), operations.TargetEdit{Key: "chat", Secret: new("secret")})
	putNotificationTarget(f, in("unrelated", f.admin), newTargetEdit("chat", nil))

	dryRun := &hoistv1.WriteOptions{DryRun: true}
	require.Empty(t, offboardMember(f, f.caller("local", model.RoleAdmin), "alias", dryRun).GetOtherTenants())
	require.Empty(t, offboardMember(f, in("email", f.admin), "other", dryRun).GetSignInEntries(), "the file is for another tenant")
	report := offboardMember(f, f.admin, "leaver", &hoistv1.WriteOptions{RequestId: "offboard"})
	require.Equal(t, []string{"leaver"}, report.GetUsers())
	require.Equal(t, []string{"alias", "leaver@example.com"}, report.GetRelatedUsers())
	require.Len(t, report.GetRevokedTokens(), 2)
	require.Len(t, report.GetEndedSessions(), 1)
	require.Len(t, report.GetServiceTokens(), 1)
	require.ElementsMatch(t, []string{"pipeline", "shop"}, tokenOwnersOf(report.GetCreatedTokens()))
	require.Equal(t, []string{"https://sso.example.com"}, report.GetBlockedIssuers())
	require.Equal(t, []string{"{user: Leaver@example.com, role: editor}"}, report.GetSignInEntries())
	require.Equal(t, []string{"notification URL and secret", "notification URL"}, describePendingItems(report.GetNotificationTargets()))
	require.Equal(t, []string{"created", "email", "owned", "secret", "url"}, report.GetOtherTenants())
}

func TestOffboard_RetryHasNoReport(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.caller("leaver", model.RoleViewer)
	applyFirstAttemptConcurrently(f)
	require.Nil(t, offboardMember(f, f.admin, "leaver", nil))
}

func TestOffboard_WithoutAuthenticationReportsOtherTenants(t *testing.T) {
	t.Parallel()
	f := newFixture(t, func(cfg *operations.Config) {
		cfg.Auth = auth.New(auth.StateTokens{Store: cfg.Store}, cfg.Source, true, cfg.Logger)
	})
	f.apply(fsm.CreateTenant{Tenant: "shop"})
	for i, tenant := range []string{dev.Tenant, "shop"} {
		f.apply(fsm.CreateToken{ID: fmt.Sprint("leaver00000", i), Digest: strings.Repeat(strconv.Itoa(i), 64),
			Grant: model.Grant{Tenant: tenant, Kind: model.TokenAdmin, Owner: "leaver", Role: model.RoleViewer}})
	}
	caller := auth.Caller{Tenant: dev.Tenant, Actor: model.Actor{Kind: model.ActorUser, ID: "admin"}}
	require.Equal(t, []string{"shop"}, offboardMember(f, caller, "leaver", nil).GetOtherTenants())
}

func TestOffboard_ReportsTargetOfUnknownAuthor(t *testing.T) {
	t.Parallel()
	f := newFixtureAtVersion(t, 4, (&notificationSettings{keyringOfDigits(t, "1")}).install)
	f.caller("leaver", model.RoleViewer)
	putNotificationTarget(f, f.admin, newTargetEdit("chat", nil))
	putNotificationTarget(f, f.admin, operations.TargetEdit{Key: "chat", Settings: &fsm.NotificationSettings{Format: "teams"}})
	f.applyAsSystem(fsm.RaiseVersion{Version: fsm.StateVersion})
	require.Equal(t, []string{"notification URL (author unknown)"},
		describePendingItems(offboardMember(f, f.admin, "leaver", nil).GetNotificationTargets()))
}

func TestOffboard_ReportsWorkOfUser(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	leaver := f.caller("leaver", model.RoleAdmin)
	write := func(c fsm.Command) fsm.Receipt { return f.applyAs(leaver.Actor, c) }
	for _, key := range []string{"tested", "drafted", "killed", "frozen", "timed"} {
		f.putFlags(dev, booleanFlag(t, key))
	}
	f.putFlags(dev, checkoutFlagWith(t, checkoutServingOff+checkoutStaffRule))
	f.apply(salesMetricCommand())
	startRolloutFromPlan(f, leaver, checkoutPlan)
	write(fsm.PutExperiment{Scope: dev, Plan: salesExperimentPlan("drafted")})
	write(fsm.PutExperiment{Scope: dev, Plan: salesExperimentPlan("tested")})
	write(fsm.TransitionExperiment{Scope: dev, Key: "tested", Action: model.ExperimentStart})
	write(standardRolloutTemplate(t))
	write(fsm.PutRoute{Scope: dev, Plan: &model.RoutePlan{Key: "api", Flag: "drafted", User: "X-User",
		Targets: []model.RouteTarget{{Variant: "off", Target: "v1"}, {Variant: "on", Target: "v2"}}}})
	write(fsm.Kill{Scope: dev, Key: "killed"})
	write(fsm.PutSchedule{Scope: dev, Schedule: checkoutFileSchedule("staff")})
	write(
		fsm.PutSchedule{
			Scope:    dev,
			Schedule: &model.Schedule{Flag: "timed", Action: model.ActionDisable, Start: "2100-01-01T00:00:00.000Z"},
		},
	)
	write(fsm.Freeze{Scope: dev, Of: model.OfFlag, Flag: "frozen", Reason: "incident"})
	write(fsm.OpenPromotion{Scope: staging, Source: "dev", Type: fsm.PromotionSelective, FlagIDs: []string{"timed"}})
	change := func(title string) fsm.OpenChange {
		return fsm.OpenChange{
			Scope:    production,
			Title:    title,
			Commands: []fsm.Command{fsm.PutFlag{Scope: production, Flag: booleanFlag(t, title)}},
		}
	}
	write(change("own"))
	id := changeOpenedAt(f, production, f.applyAs(f.admin.Actor, change("approved")).Revision)
	approved, _ := f.env(production).Change(id)
	write(fsm.TransitionChange{Scope: production, ID: approved.ID, Hash: approved.Hash, Action: fsm.ChangeActionApprove})

	f.putFlags(dev, booleanFlag(t, "gated"))
	gated := startRolloutFromPlan(
		f,
		f.admin,
		editedCheckoutPlan("launch", "gated", "checkout", "gated", `"on"`, `"off"`, `{"setWeight":10}`,
			`{"approval":{"count":2}},{"setWeight":10}`),
	)
	write(fsm.TransitionRollout{Scope: dev, ID: gated, Action: model.RolloutActionApprove})

	report := offboardMember(f, f.admin, "leaver", nil)
	require.ElementsMatch(t, []string{"rollout checkout", "experiment tested", "template standard", "route drafted", "freeze incident",
		"kill killed", "schedule checkout"}, describePendingItems(report.GetAuthored()))
	pending := describePendingItems(report.GetPending())
	require.Len(t, pending, 3)
	require.Subset(t, pending, []string{"schedule timed", "change own"})
	require.Contains(t, strings.Join(pending, "\n"), "promotion ")
	require.ElementsMatch(t, []string{"change approved", "rollout gated"}, describePendingItems(report.GetVoidApprovals()))
}

func TestMembers_ExcludeWorkloadBindings(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.applyAsSystem(fsm.SetWorkloads{Bindings: []fsm.WorkloadBinding{
		{ID: "deploy000001", Tenant: dev.Tenant, Name: "deploy", Issuer: "https://ci.example.com", Role: model.RoleAdmin}}})
	create := func(r *hoistv1.CreateTokenRequest) error {
		r.Owner = "workload:deploy"
		_, err := f.Tokens.Create(t.Context(), f.request(f.admin), r)
		return err
	}
	require.NoError(t, create(&hoistv1.CreateTokenRequest{Kind: "srv", Environments: []string{"dev"}}))
	requireRejected(t, create(&hoistv1.CreateTokenRequest{Kind: "adm", Role: "viewer"}),
		model.KindInvalid, "the prefix workload: is reserved")

	out, err := f.Members.List(t.Context(), f.state(), dev.Tenant, true)
	require.NoError(t, err)
	require.Len(t, out.GetMembers(), 1)
	require.Equal(t, "admin", out.GetMembers()[0].GetUser())

	_, err = f.Members.Offboard(t.Context(), f.request(f.admin), "Workload:Deploy", "")
	requireRejected(t, err, model.KindInvalid,
		"remove binding deploy from workloads_file and reload the servers, or run hoist token revoke deploy000001")
}

func TestOffboard_ReportsOpenPromotion(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "pay"))
	f.applyAs(f.caller("leaver", model.RoleEditor).Actor, fsm.OpenPromotion{Scope: staging, Source: "dev", Type: fsm.PromotionFull})
	require.Equal(t, []string{"promotion full promotion from dev to staging"},
		describePendingItems(offboardMember(f, f.admin, "leaver", nil).GetPending()))
}
