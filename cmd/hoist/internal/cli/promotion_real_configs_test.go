package cli

import (
	"cmp"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

// realConfigurationsDir returns the folder of real configurations outside the repository, and skips the test if it is missing.
func realConfigurationsDir(t *testing.T) string {
	t.Helper()
	dir, err := os.Getwd()
	require.NoError(t, err)
	for {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			break
		}
		dir = filepath.Dir(dir)
	}
	dir = filepath.Join(dir, "..", "shared", "data", "cloudbees")
	if _, err := os.Stat(filepath.Join(dir, "golden-diffs.json")); err != nil {
		t.Skip("the real trees are not here: ../shared/data/cloudbees")
	}
	return dir
}

// promotionClient calls the API of a server without authentication, as a given user.
type promotionClient struct {
	t   *testing.T
	url string
}

func (p promotionClient) callAs(who, method, path, body string, into any) {
	p.t.Helper()
	req, err := http.NewRequestWithContext(p.t.Context(), method, p.url+"/api/v1/config"+path, strings.NewReader(body))
	require.NoError(p.t, err)
	req.Header.Set("X-Tenant-ID", "default")
	req.Header.Set("X-User-ID", who)
	res, err := http.DefaultClient.Do(req)
	require.NoError(p.t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	require.NoError(p.t, err)
	require.Less(p.t, res.StatusCode, 300, "%s %s: %s", method, path, text)
	if into != nil {
		require.NoError(p.t, json.Unmarshal(text, into))
	}
}

type diffItems []struct {
	Key, Kind                       string
	Value, SourceValue, TargetValue struct{ Annotations map[string]string }
}

// namesOfKind returns the names of the items of one kind, as they appear in their files.
func (i diffItems) namesOfKind(kind string) []string {
	out := []string{}
	for _, item := range i {
		if (item.Kind == "segment") == (kind == "segment") {
			name := func(a map[string]string) string { return a["cloudbees.name"] }
			out = append(out,
				cmp.Or(name(item.Value.Annotations), name(item.SourceValue.Annotations), name(item.TargetValue.Annotations), item.Key))
		}
	}
	slices.Sort(out)
	return out
}

func (p promotionClient) declaredHash(env string) string {
	var e struct{ DeclaredHash string }
	p.callAs("ann", "GET", "/environments/"+env, "", &e)
	return e.DeclaredHash
}

// deleteSchedules deletes the schedules of an environment, because a promotion that changes a scheduled part of a flag is rejected.
func (p promotionClient) deleteSchedules(env string) {
	p.t.Helper()
	manifests := hoistv1connect.NewManifestServiceClient(http.DefaultClient, p.url)
	all, err := manifests.Export(p.t.Context(), &hoistv1.ExportRequest{Environment: env})
	require.NoError(p.t, err)
	m := &hoistv1.Manifest{Flags: all.GetManifest().GetFlags(), Segments: all.GetManifest().GetSegments(), StatesSchedules: true}
	_, err = manifests.Apply(p.t.Context(), &hoistv1.ApplyRequest{Environment: env, Manifest: m})
	require.NoError(p.t, err)
}

// Imports real environments branch by branch. The diffs must match the known ones, a forced promotion must leave no diff, and its rollback
// must restore the previous state.
func TestPromotion_BetweenRealEnvironments_Long(t *testing.T) {
	trees := realConfigurationsDir(t)
	text, err := os.ReadFile(filepath.Join(trees, "golden-diffs.json"))
	require.NoError(t, err)
	var golden struct {
		Diffs []struct {
			Source, Target      string
			Flags, TargetGroups struct{ Added, Modified, Removed []string }
		}
	}
	require.NoError(t, json.Unmarshal(text, &golden))
	require.Len(t, golden.Diffs, 16)
	p := promotionClient{t, startDevServer(t, "--insecure-no-auth")}
	imported := map[string]string{}
	environment := func(tree string) string {
		if imported[tree] == "" {
			imported[tree] = strings.ToLower(strings.NewReplacer("/", "-", "_", "-").Replace(tree))
			mustRun(t, "env", "create", imported[tree])
			mustRun(t, "apply", "-f", filepath.Join(trees, tree), "--format", "cloudbees", "-e", imported[tree],
				"--skip-invalid", "--timeout", "60s")
		}
		return imported[tree]
	}
	for _, want := range golden.Diffs {
		t.Run(want.Source+" to "+want.Target, func(t *testing.T) {
			p.t = t
			source, target := environment(want.Source), environment(want.Target)
			var diff struct{ Added, Modified, Removed diffItems }
			p.callAs("ann", "GET", "/promotions/diff?source="+source+"&target="+target, "", &diff)
			expectedByKind := map[string]struct{ Added, Modified, Removed []string }{
				"flag": want.Flags, "segment": want.TargetGroups,
			}
			for kind, expected := range expectedByKind {
				require.Equal(t, expected.Added, diff.Added.namesOfKind(kind), kind)
				require.Equal(t, expected.Modified, diff.Modified.namesOfKind(kind), kind)
				require.Equal(t, expected.Removed, diff.Removed.namesOfKind(kind), kind)
			}
			mustRun(t, "env", "policy", "-e", target, "--allow-from", source)
			p.deleteSchedules(target)
			before := p.declaredHash(target)
			var made struct {
				PromotionID, Status string
				Validation          struct{ Findings []any }
			}
			p.callAs("ann", "POST", "/promotions",
				`{"promotionType":"FULL","force":true,"sourceEnvironment":"`+source+`","targetEnvironment":"`+target+`"}`, &made)
			at := "/promotions/" + made.PromotionID
			p.callAs("ann", "POST", at+"/validate", "", &made)
			require.Equal(t, "VALIDATED", made.Status, made.Validation.Findings)
			p.callAs("bob", "POST", at+"/approve", "", nil)
			p.callAs("ann", "POST", at+"/execute", "", nil)
			var empty struct{ Added, Modified, Removed []any }
			p.callAs("ann", "GET", "/promotions/diff?source="+source+"&target="+target, "", &empty)
			require.Empty(t, empty.Added)
			require.Empty(t, empty.Modified)
			require.Empty(t, empty.Removed)
			p.callAs("ann", "POST", at+"/rollback", "", nil)
			require.Equal(t, before, p.declaredHash(target))
		})
	}
}
