package signon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/testsupport/issuertest"
	"github.com/hoistflags/hoist/transport/apierror"
)

const workloadsFile = `issuers:
  - platform: github
    issuer: https://ci.example.com
    audience: https://flags.example.com
    bindings:
      - {name: deploy, claims: {repository_id: 74, ref: refs/heads/main}, role: editor, environments: [production]}
      - {name: release, claims: {repository_id: "74", ref: "refs/tags/v*"}, role: operator, lifetime: 5m}
`

// readEditedWorkloads reads workloadsFile after replacing pairs of old and new strings.
func readEditedWorkloads(t *testing.T, pairs ...string) (*Workloads, error) {
	path := filepath.Join(t.TempDir(), "workloads.yaml")
	require.NoError(t, os.WriteFile(path, []byte(strings.NewReplacer(pairs...).Replace(workloadsFile)), 0o600))
	return ReadWorkloads(path)
}

func startWorkloadIssuer(t *testing.T) (*issuertest.Issuer, *Workloads) {
	issuer := issuertest.Start(t)
	w, err := readEditedWorkloads(t, "https://ci.example.com", issuer.URL)
	require.NoError(t, err)
	return issuer, w
}

func TestReadWorkloads_RejectsUnsafeSettings(t *testing.T) {
	const audience = "audience: https://flags.example.com"
	for want, edit := range map[string][]string{
		"audience is missing":                    {audience, ""},
		`invalid audience "https://ci.`:          {audience, "audience: https://ci.example.com"},
		`invalid audience "https://github.com/a`: {audience, "audience: https://github.com/acme"},
		`invalid audience "https://kubernetes.`:  {audience, "audience: https://kubernetes.default.svc", "github", "kubernetes"},
		"add repository_id":                      {"repository_id: 74", "repository: acme/shop"},
		`"deploy": claims: none identifies`:      {"repository_id: 74", `repository_id: "7*"`},
		"add project_id":                         {"github", "gitlab"},
		"add sub: system:serviceaccount":         {"github", "kubernetes", "repository_id: 74", `sub: "system:serviceaccount:shop:*"`},
		"claims: ref has no value":               {"ref: refs/heads/main", "ref: null"},
		`invalid platform "jenkins"`:             {"github", "jenkins"},
		`invalid issuer "http://ci.example.com"`: {"https://ci", "http://ci"},
		`invalid role "approver"`:                {"editor", "approver"},
		"environments is empty":                  {"[production]", "[]"},
		"scope is empty":                         {"lifetime: 5m", "scope: null"},
		`"release": scope`:                       {"lifetime: 5m", "scope: [checkout]"},
		`invalid lifetime "2h"`:                  {"5m", "2h"},
		"the name is used twice":                 {"release", "Deploy"},
		`"my job": name`:                         {"release", "my job"},
		"token_file needs keys_url":              {audience, audience + "\n    token_file: token"},
		"ca_file: open":                          {audience, audience + "\n    ca_file: missing.pem"},
		"enviroments":                            {"environments", "enviroments"},
	} {
		_, err := readEditedWorkloads(t, edit...)
		require.ErrorContains(t, err, want)
	}
}

func TestWorkloads_TokenIDFollowsIdentityNotPermissions(t *testing.T) {
	idAfter := func(pairs ...string) string {
		w, err := readEditedWorkloads(t, pairs...)
		require.NoError(t, err)
		return w.Command().Bindings[0].ID
	}
	require.Equal(t, "ec1df03b3078", idAfter(), "another ID would block the stored requests of every binding")
	require.Equal(t, idAfter(), idAfter("editor", "viewer", "production", "dev", "flags.example.com", "hoist.example.com"))
	require.NotEqual(t, idAfter(), idAfter("heads/main", "heads/*"))
	require.NotEqual(t, idAfter(), idAfter("ci.example.com", "ci.example.org"))
}

func TestWorkloads_VerifySelectsFirstMatchingBinding(t *testing.T) {
	issuer, w := startWorkloadIssuer(t)
	signIn, err := w.Verify(t.Context(), issuer.Token(issuertest.GitHub()), "")
	require.NoError(t, err)
	require.Equal(t, "deploy (acme/shop run 1234)", signIn.Session.Name)
	require.EqualValues(t, 15*60_000, signIn.For)

	signIn, err = w.Verify(t.Context(), issuer.Token(issuertest.GitHub(), issuertest.Claims{
		"ref": "refs/tags/v1.2", "aud": []string{"other", issuertest.Audience}, "repository": strings.Repeat("é", 300) + "\x1b",
	}), "default")
	require.NoError(t, err)
	require.Equal(t, w.Command().Bindings[1].ID, signIn.ID)
	require.Regexp(t, `^release \([ -~]+ run 1234\)$`, signIn.Session.Name)
	require.Len(t, signIn.Session.Name, model.MaxActor)
}

func TestWorkloads_VerifyNamesWhatIsWrong(t *testing.T) {
	issuer, w := startWorkloadIssuer(t)
	with := func(c issuertest.Claims) string { return issuer.Token(issuertest.GitHub(), c) }
	inMinutes := func(n time.Duration) int64 { return time.Now().Add(n * time.Minute).Unix() }
	valid, other := with(nil), with(issuertest.Claims{"repository_id": "75"})
	for want, token := range map[string]string{
		"expected a signed JWT":                       "hst_adm_static",
		`invalid algorithm "none"`:                    issuer.TokenWithAlgorithm("none", issuertest.GitHub()),
		`invalid algorithm "HS256"`:                   issuer.TokenWithAlgorithm("HS256", issuertest.GitHub()),
		"invalid signature":                           valid[:strings.LastIndex(valid, ".")] + other[strings.LastIndex(other, "."):],
		"no current key":                              issuertest.Start(t).Token(issuertest.GitHub(), issuertest.Claims{"iss": issuer.URL}),
		`issuer "https://other.example.com"`:          with(issuertest.Claims{"iss": "https://other.example.com"}),
		`invalid audience "sts.example.com"`:          with(issuertest.Claims{"aud": "sts.example.com"}),
		`invalid audience ""`:                         with(issuertest.Claims{"aud": nil}),
		"expected the claims exp and iat":             with(issuertest.Claims{"exp": nil}),
		"expired at":                                  with(issuertest.Claims{"exp": inMinutes(-2)}),
		"not valid yet":                               with(issuertest.Claims{"nbf": inMinutes(5)}),
		"older than max_age":                          with(issuertest.Claims{"iat": inMinutes(-11)}),
		`has the claim repository_id: "75"`:           other,
		`needs ref "refs/heads/main", not "refs/pull`: with(issuertest.Claims{"ref": "refs/pull/1/merge"}),
		"needs the claim ref, which is missing":       with(issuertest.Claims{"ref": nil}),
	} {
		_, err := w.Verify(t.Context(), token, "")
		require.ErrorContains(t, err, want)
		require.Equal(t, model.KindDenied, apierror.From(err).Kind)
	}
	_, err := w.Verify(t.Context(), valid, "acme")
	require.ErrorContains(t, err, `is not for tenant "acme"`)
	_, err = w.Verify(t.Context(), other, "")
	require.NotContains(t, err.Error(), "deploy", "other repositories learn nothing about the bindings")
}

func TestWorkloads_WritingBindingMatchesOnlyTrustedEvents(t *testing.T) {
	issuer, withoutViewer := startWorkloadIssuer(t)
	w, err := readEditedWorkloads(t, "https://ci.example.com", issuer.URL, "lifetime: 5m}\n", `lifetime: 5m}
      - {name: after-tests, claims: {repository_id: "74", event_name: workflow_run}, role: editor}
      - {name: review, claims: {repository_id: "74"}, role: viewer}
`)
	require.NoError(t, err)
	for binding, events := range map[string][]any{
		"deploy":      {"push", "schedule", "workflow_dispatch", "pull_request"}, // a merged pull request has the ref of its base
		"after-tests": {"workflow_run"},
		"review":      {"pull_request_target", "issue_comment", "issues", "discussion", "fork", "watch", "future_event", nil},
	} {
		for _, event := range events {
			signIn, err := w.Verify(t.Context(), issuer.Token(issuertest.GitHub(), issuertest.Claims{"event_name": event}), "")
			require.NoError(t, err)
			require.Equal(t, binding+" (acme/shop run 1234)", signIn.Session.Name, event)
		}
	}
	_, err = withoutViewer.Verify(t.Context(), issuer.Token(issuertest.GitHub(), issuertest.Claims{"event_name": "workflow_run"}), "")
	require.ErrorContains(t, err, `the event "workflow_run" (to allow it, add a binding with that event_name)`)
}

func TestWorkloads_ClustersWithOneIssuerURLUseTheirOwnKeys(t *testing.T) {
	const url, account = "https://kubernetes.default.svc.cluster.local", "system:serviceaccount:default:operator"
	staging, production := issuertest.Start(t), issuertest.Start(t)
	entry := func(name, audience string, cluster *issuertest.Issuer) string {
		return fmt.Sprintf("- {platform: kubernetes, issuer: %q, audience: %s, keys_url: %q, "+
			"bindings: [{name: %s, role: editor, claims: {sub: %q}}]}\n", url, audience, cluster.URL+"/keys", name, account)
	}
	read := func(second string) (*Workloads, error) {
		return readEditedWorkloads(t, workloadsFile, "issuers:\n"+entry("staging", "a", staging)+second)
	}
	signIn := func(w *Workloads, cluster *issuertest.Issuer, audiences ...string) string {
		got, err := w.Verify(t.Context(), cluster.Token(issuertest.Claims{"iss": url, "sub": account, "aud": audiences}), "")
		if err != nil {
			return err.Error()
		}
		return got.Session.Name
	}
	w, err := read(entry("production", "b", production))
	require.NoError(t, err)
	require.Regexp(t, "^staging ", signIn(w, staging, "a"))
	require.Regexp(t, "^production ", signIn(w, production, "b"))
	require.Regexp(t, "^production ", signIn(w, production, "a", "b"))
	require.Contains(t, signIn(w, staging, "b"), "invalid signature")
	require.Contains(t, signIn(w, production, "c"), `expected "b"`)

	w, err = read(entry("production", "a", production))
	require.NoError(t, err)
	staging.Down.Store(true)
	require.Regexp(t, "^production ", signIn(w, production, "a"))
	require.Contains(t, signIn(w, staging, "a"), "cannot fetch the signing keys")
	staging.Down.Store(false)
	w.issuers[0].keys.latest.Drop()
	require.Regexp(t, "^staging ", signIn(w, staging, "a"))

	_, err = read(entry("production", "a", staging))
	require.ErrorContains(t, err, "is listed twice")
}

func TestIssuerKeys_FollowRotationAndOutlastOutage(t *testing.T) {
	issuer, w := startWorkloadIssuer(t)
	keys := w.issuers[0].keys
	verify := func(token string) error { _, err := w.Verify(t.Context(), token, ""); return err }
	old := issuer.Token(issuertest.GitHub())

	issuer.Down.Store(true)
	require.ErrorContains(t, verify(old), "cannot fetch the signing keys")
	require.Equal(t, apierror.KindNotReady, apierror.From(verify(old)).Kind)
	issuer.Down.Store(false)
	keys.latest.Drop() // as after keysFetchInterval
	require.NoError(t, verify(old))

	issuer.Down.Store(true)
	keys.latest.Drop()
	keys.trusted.Expedite() // as after keysRefresh
	require.NoError(t, verify(old))

	issuer.Down.Store(false)
	issuer.RotateKey()
	keys.latest.Drop()
	require.NoError(t, verify(issuer.Token(issuertest.GitHub())))
	for range 20 {
		require.ErrorContains(t, verify(old), "no current key")
	}
	require.Less(t, int(issuer.KeyFetches.Load()), 10, "an unknown key does not cause a fetch each time")
}

func TestWorkloads_VerifyWithOriginEscapesAndShortensClaims(t *testing.T) {
	issuer, w := startWorkloadIssuer(t)
	token := issuer.Token(issuertest.GitHub(), issuertest.Claims{"ref": "refs/tags/v1 actor=bob", "sha": strings.Repeat("a", 999)})
	_, origin, err := w.VerifyWithOrigin(t.Context(), token, "")
	require.NoError(t, err)
	require.Equal(t, "sha="+strings.Repeat("a", 61)+"... ref=refs/tags/v1+actor%3Dbob event_name=push actor=ann", origin)
}

func TestWorkloads_WarningsNameShadowedBindings(t *testing.T) {
	for later, shadowed := range map[string]bool{
		`{repository_id: "74", ref: refs/tags/v1}, role: editor`:                           true,
		`{repository_id: "74", ref: "refs/tags/v2*", event_name: push}, role: viewer`:      true,
		`{repository_id: "74", ref: refs/tags/v1}, role: viewer`:                           false, // it gets the untrusted events
		`{repository_id: "74", ref: refs/tags/v1, event_name: workflow_run}, role: editor`: false,
		`{repository_id: "74", ref: refs/tags/v1}, role: editor, tenant: acme`:             false,
		`{repository_id: "74", ref: "refs/tags/*"}, role: editor`:                          false,
		`{repository_id: "74"}, role: editor`:                                              false,
	} {
		w, err := readEditedWorkloads(t, "lifetime: 5m}\n", "lifetime: 5m}\n      - {name: later, claims: "+later+"}\n")
		require.NoError(t, err)
		require.Equal(t, shadowed, len(w.Warnings()) == 1, later)
	}
}

func TestWorkloads_WarnOfEmptyFile(t *testing.T) {
	w, err := readEditedWorkloads(t, workloadsFile, "")
	require.NoError(t, err)
	require.Equal(t, []string{"the workloads file has no bindings, so no pipeline or pod can sign in"}, w.Warnings())
	require.Empty(t, (*Workloads)(nil).Warnings(), "without a file")
}
