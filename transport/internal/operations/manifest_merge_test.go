package operations_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/replay/drift"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

func TestMerge_WritesOnlyTheEditSinceItsBase(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		base, stored, declared, want string // see payFlag
		isConflict                   bool
	}{
		{"25%", "25%", "50%", "50%", false},
		{"25%", "60%", "25%", "60%", false},
		{"25%", "1%", "25% described", "1% described", false},
		{"25% tester", "25%", "50% tester", "50%", false},
		{"25%", "1%", "20%", "1%", true},
		{"25%", "1%", "20% disabled", "1% disabled", true},
		{"5", "30", "10", "30", true},
	} {
		f := newFixture(t)
		base := payFlag(t, strings.Fields(c.base))
		f.mustPut(dev, base)
		r := &hoistv1.MergeRequest{Environment: "dev", Object: "flag", Base: base.Canonical(), BaseRevision: f.state().Index(),
			Definition: payFlag(t, strings.Fields(c.declared)).Canonical()}
		f.mustPut(dev, payFlag(t, strings.Fields(c.stored)))
		out, err := f.Manifests.Merge(t.Context(), f.state(), f.admin, r)
		require.NoError(t, err)
		if len(out.GetMerged()) > 0 {
			f.mustPut(dev, decodeFlag(t, string(out.GetMerged())))
		}
		require.Equal(t, c.want, f.storedPay(), "%+v", c)
		isConflict := false
		for _, w := range out.GetWarnings() {
			isConflict = isConflict || drift.IsWithheld(w.GetKind())
		}
		require.Equal(t, c.isConflict, isConflict, "%+v", c)
	}
}

func TestMerge_RejectsInvalidRequests(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustPut(dev, payFlag(t, []string{"25%"}))
	pay := payFlag(t, []string{"50%"}).Canonical()
	for want, r := range map[string]*hoistv1.MergeRequest{
		"expected flag or segment": {Object: "template", Definition: pay},
		"/definition":              {Object: "flag"},
		"/base":                    {Object: "flag", Definition: pay, Base: []byte(`{"key":"pay"}`)},
		"key of the definition":    {Object: "flag", Definition: pay, Base: booleanFlag(t, "other").Canonical()},
		"needs a base":             {Object: "flag", Definition: pay},
	} {
		r.Environment = "dev"
		_, err := f.Manifests.Merge(t.Context(), f.state(), f.admin, r)
		require.ErrorContains(t, err, want)
	}
}

// Another writer may have deleted the flag, and used its key for a config.
func TestMerge_KeepsItemOfAnotherKind(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.mustPut(dev, payFlag(t, []string{"30"}))
	r := &hoistv1.MergeRequest{Environment: "dev", Object: "flag", Base: payFlag(t, []string{"25%"}).Canonical()}
	for _, declared := range []string{"25%", "50%"} {
		r.Definition = payFlag(t, []string{declared}).Canonical()
		out, err := f.Manifests.Merge(t.Context(), f.state(), f.admin, r)
		require.NoError(t, err)
		require.Empty(t, string(out.GetMerged()), declared)
	}
}
