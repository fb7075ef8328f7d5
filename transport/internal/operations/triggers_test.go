package operations_test

import (
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/apierror"
	"github.com/hoistflags/hoist/transport/auth"
	"github.com/hoistflags/hoist/transport/internal/alerts"
	"github.com/hoistflags/hoist/transport/internal/operations"
)

// createKillTrigger creates a trigger for flags in dev, and returns a function that sends it a notification.
func createKillTrigger(f *fixture, creator auth.Caller, flags ...string) fireFunc {
	return createTrigger(f, creator, "kill", flags...)
}

type fireFunc func(alerts.Notification, ...*hoistv1.WriteOptions) (*hoistv1.FireTriggerResponse, error)

func createTrigger(f *fixture, creator auth.Caller, action string, flags ...string) fireFunc {
	created, err := f.Tokens.Create(f.t.Context(), f.request(creator),
		&hoistv1.CreateTokenRequest{Kind: "trg", Action: action, Environments: []string{"dev"}, Flags: flags})
	require.NoError(f.t, err)
	return func(n alerts.Notification, options ...*hoistv1.WriteOptions) (*hoistv1.FireTriggerResponse, error) {
		token, err := f.Triggers.Token(http.Header{"Authorization": {"Bearer " + created.GetSecret()}})
		require.NoError(f.t, err)
		return f.Triggers.Fire(f.t.Context(), f.request(callerOfSecret(f, created.GetSecret()), options...), token, n)
	}
}

func firingAlert(fingerprint string) []model.Alert {
	if fingerprint == "" {
		return []model.Alert{{}}
	}
	return []model.Alert{{AlertID: model.AlertID{Fingerprint: fingerprint, StartsAt: time.Now().Truncate(time.Hour).UnixMilli()}}}
}

func TestTriggerFire_ActsOncePerAlert(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.putFlags(dev, booleanFlag(t, "checkout"))
	fire := createKillTrigger(f, f.admin, "checkout")
	first := firingAlert("a1")
	for _, c := range []struct {
		name            string
		n               alerts.Notification
		result, warning string
	}{
		{"no alert", alerts.Notification{}, "resolved", ""},
		{"only ignored alerts", alerts.Notification{Ignored: true}, "ignored", ""},
		{"new alert", alerts.Notification{Firing: first, Ignored: true}, "fired", ""},
		{"repeated alert", alerts.Notification{Firing: first, NameChanged: true}, "duplicate", ""},
		{"alert without identity, for a killed flag", alerts.Notification{Firing: firingAlert("")}, "fired", ""},
		{"changed name", alerts.Notification{Firing: firingAlert("a2"), NameChanged: true}, "fired", "text changed"},
		{"truncated", alerts.Notification{Firing: firingAlert("a3"), Truncated: true}, "fired", "the sender left out alerts"},
		{"too large", alerts.Notification{Firing: firingAlert("a4"), TooLarge: true}, "fired", "read only in part"},
	} {
		out, err := fire(c.n)
		require.NoError(t, err, c.name)
		require.Equal(t, c.result, out.GetResult(), c.name)
		require.Equal(t, c.result == "fired", out.GetReceipt() != nil, c.name)
		warnings := strings.Join(out.GetReceipt().GetWarnings(), "\n")
		require.Contains(t, warnings, c.warning, c.name)
		require.Equal(t, c.warning == "", warnings == "", c.name)
	}
	require.True(t, model.Killed(f.env(dev).Overrides("checkout")))

	_, err := fire(alerts.Notification{Firing: first, Truncated: true})
	requireRejected(t, err, model.KindMalformed, "may have missed a firing alert")
	_, err = fire(alerts.Notification{TooLarge: true})
	requireRejected(t, err, apierror.KindTooLarge, "may have missed a firing alert")
	_, err = fire(alerts.Notification{}, &hoistv1.WriteOptions{ChangeTitle: "Later"})
	requireRejected(t, err, model.KindMalformed, "immediately and unconditionally")
	_, err = fire(alerts.Notification{}, &hoistv1.WriteOptions{RequestId: "r", Comment: "test", DryRun: true})
	require.NoError(t, err)
}

func TestTriggerFire_WarnsAboutSkippedFlags(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	for _, key := range []string{"checkout", "deleted", "moved"} {
		flag := booleanFlag(t, key)
		flag.Owner = "shop"
		f.putFlags(dev, flag)
	}
	fire := createKillTrigger(f, f.caller("shop", model.RoleAdmin, "owner:shop"), "checkout", "deleted", "moved")
	f.apply(fsm.DeleteFlag{Scope: dev, Key: "deleted"})
	f.putFlags(dev, booleanFlag(t, "moved"))
	out, err := fire(alerts.Notification{Firing: firingAlert("a1")})
	require.NoError(t, err)
	require.Equal(t, []string{`flag "deleted" no longer exists and was skipped; create another trigger`,
		`flag "moved" has left the trigger's scope and was skipped; create another trigger`}, out.GetReceipt().GetWarnings())

	f.apply(fsm.DeleteFlag{Scope: dev, Key: "checkout"})
	_, err = fire(alerts.Notification{Firing: firingAlert("a2")})
	requireRejected(t, err, model.KindNotFound, "create another trigger")
}

func TestTriggerToken_RejectsOtherTokens(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	created, err := f.Tokens.Create(t.Context(), f.request(f.admin),
		&hoistv1.CreateTokenRequest{Kind: "srv", Environments: []string{"dev"}})
	require.NoError(t, err)
	_, err = f.Triggers.Token(http.Header{"Authorization": {"Bearer " + created.GetSecret()}})
	requireRejected(t, err, model.KindDenied, "needs a trigger token")
	other := newFixture(t).cfg // its state lacks the token that the authenticator knows
	other.Auth = f.cfg.Auth
	_, err = operations.New(other).Triggers.Token(http.Header{"Authorization": {"Bearer " + created.GetSecret()}})
	requireRejected(t, err, model.KindDenied, "needs a trigger token")
	_, err = f.Triggers.Token(http.Header{})
	requireRejected(t, err, apierror.KindNoToken, "token")
}
