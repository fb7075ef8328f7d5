package operations_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/operations"
	"github.com/hoistflags/hoist/transport/internal/problem"
)

// startEnabling starts checkoutPlan, and enables its flag if that is disabled.
func (f *fixture) startEnabling() (*hoistv1.Receipt, error) {
	out, err := f.Rollouts.Start(f.t.Context(), f.request(f.admin), &hoistv1.StartRolloutRequest{Plan: checkoutPlan, Enable: true})
	return out.GetReceipt(), err
}

func TestEnableFlag_RejectsFlagThatScheduleHolds(t *testing.T) {
	t.Parallel()
	const keptOff = "schedule ID keeps the flag disabled; to start from what users get now, first run: "
	for name, c := range map[string]struct{ flag, action, want string }{
		"disabled flag kept disabled": {checkoutDisabled, "DISABLE", keptOff + "hoist flag schedule delete ID -e dev"},
		"enabled flag kept disabled": {checkoutServingOn, "DISABLE",
			keptOff + "hoist flag disable checkout -e dev && hoist flag schedule delete ID -e dev"},
		"kept enabled": {checkoutDisabled, "ENABLE", "schedule ID keeps the flag enabled, so its users do not start from off; " +
			"to keep what they get: hoist flag enable checkout -e dev; to return them to off: hoist flag disable checkout -e dev"},
		"kept enabled while it serves off": {checkoutDisabledWithOff, "ENABLE", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			f.putFlags(dev, checkoutFlagWith(t, c.flag))
			id := runScheduleNow(f, operations.ScheduleRequest{Action: c.action})
			_, err := f.startEnabling()
			if c.want == "" {
				require.NoError(t, err)
			} else {
				requireProblemAt(t, err, "/enable", strings.ReplaceAll(c.want, "ID", id))
			}
		})
	}
}

func TestDriftWarnings_AppearIfStartEnablesFlagThatFilesDisable(t *testing.T) {
	t.Parallel()
	const warning = "FlagSet shop/a manages flag checkout, and will overwrite this write; make the same edit there"
	for name, c := range map[string]struct{ files, edit, want string }{
		"disabled in the files":  {checkoutDisabled, "", warning},
		"edited after the apply": {checkoutDisabled, checkoutDisabledWithOff, warning},
		"not in the files":       {"", checkoutDisabled, ""},
		"enabled in the files":   {checkoutServingOff, checkoutDisabled, ""},
		"enabled by an edit":     {checkoutDisabled, checkoutServingOff, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t)
			if c.files != "" {
				_, err := f.Manifests.Apply(t.Context(), f.request(f.admin),
					&hoistv1.ApplyRequest{Source: "FlagSet shop/a", Manifest: manifestOfFlags(checkoutFlagWith(t, c.files))})
				require.NoError(t, err)
			}
			if c.edit != "" {
				f.mustPut(dev, checkoutFlagWith(t, c.edit))
			}
			requireWarning(t, c.want, f.accepted(f.startEnabling()), problem.DiffersFromFiles)
		})
	}
}

func TestDriftWarnings_OmitNewFlag(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	id := f.openChangeOf(dev, fsm.PutFlag{Scope: dev, Flag: flagServing(t, "pay", "off")}, canaryStart(t, dev, "pay"))
	require.Empty(t, f.moveChange(f.admin, id, fsm.ChangeActionApply).GetWarnings())
}

func TestManifestApply_NamesStartThatItCannotOverwrite(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	files := manifestOfFlags(checkoutFlagWith(t, checkoutDisabled))
	f.mustApplyFiles(dev, files)
	f.accepted(f.startEnabling())
	out, err := f.Manifests.Apply(t.Context(), f.request(f.admin),
		&hoistv1.ApplyRequest{Manifest: files, OverwriteDrift: true, KnowsConflicts: true})
	require.NoError(t, err)
	require.Regexp(t, "flag checkout is left out, because rollout .* controls its default", manifestWarningLines(out.GetWarnings()))
	f.applyKeepingDrift(manifestOfFlags(withName(checkoutFlagWith(t, checkoutDisabled))))
	require.True(t, f.storedFlag(dev, "checkout").Enabled)
}
