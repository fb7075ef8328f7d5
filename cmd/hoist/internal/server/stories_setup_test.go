package server

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/cmd/hoist/internal/providers"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
)

// This file creates the server, the operators and the flags with which a story begins.

const (
	modelFlag   = "model"   // has the variants v1 (off), v2 and v3, of which v3 is the feature
	searchFlag  = "search"  // serves the segment pilot, and a percentage of the other users
	exportFlag  = "export"  // likewise
	saleFlag    = "sale"    // serves all users, and is released by enabling it
	summaryFlag = "summary" // serves all users who have the search
	shopConfig  = "shop"    // a JSON object
)

var (
	segmentFlags    = []string{searchFlag, exportFlag}
	splitFlags      = []string{modelFlag, searchFlag, exportFlag}
	leveledFlags    = []string{modelFlag, searchFlag, exportFlag, saleFlag}
	maskedByDisable = []string{modelFlag, searchFlag, exportFlag, summaryFlag} // a disable of the sale counts as a cut to 0 %
	switchedFlags   = []string{modelFlag, searchFlag, exportFlag, saleFlag, summaryFlag}
	allStoryFlags   = []string{modelFlag, searchFlag, exportFlag, saleFlag, summaryFlag, shopConfig}
)

const firstCustomers = 2 // the members of the segment when a story begins

// storySetup holds the choices that last for a whole story.
type storySetup struct {
	isPromoted  bool   // the flag files reach dev by promotions from staging, instead of by a reviewed pipeline
	isProtected bool   // dev requires change requests
	modelBase   string // the variant of the users who lack v3
	firstLevel  int    // the first percentage of the model and the search; the export begins at 0
}

func generateSetup(r *rand.Rand) storySetup {
	setup := storySetup{isPromoted: r.IntN(4) == 0, modelBase: pickOne(r, "v1", "v2", "v2"), firstLevel: pickOne(r, 0, 25, 25, 50)}
	setup.isProtected = !setup.isPromoted && r.IntN(3) == 0
	return setup
}

type storyTokens struct{ admin, ann, bob, approver, pipeline string }

// story holds what the operators of a story know.
type story struct {
	*closedLoop
	storySetup
	storyTokens
	rules  map[storyRule]bool
	broken storyRule // empty unless the story has broken a selected rule
	isOver bool

	metric      *switchedMetric
	served      servedResults
	flags       map[string]*flagExpectations
	config      configExpectations
	customers   []*customerExpectation
	files       storyFiles
	frozenSince time.Time
	frozenUntil time.Time
	unapproved  []string   // the IDs of requests
	resumes     [][]string // the printed commands that resume held plans
	backup      *fsm.State
}

// switchedMetric is a metric source that fails on demand.
type switchedMetric struct{ isFailing atomic.Bool }

func (m *switchedMetric) RoundTrip(*http.Request) (*http.Response, error) {
	w, ratio := httptest.NewRecorder(), 0
	if m.isFailing.Load() {
		ratio = 1
	}
	fmt.Fprint(w, ratio)
	return w.Result(), nil
}

// storyStart is the state after a setup. Stories share it, because creating it costs as much as the rest of a story.
type storyStart struct {
	snapshot []byte
	files    string
	storyTokens
}

// newStory starts an empty server. It must be called in a synctest bubble.
func newStory(t *testing.T, cli *cliBridge, setup storySetup) *story {
	time.Sleep(time.Until(loopStart))
	s := &story{storySetup: setup, metric: &switchedMetric{}, flags: map[string]*flagExpectations{}}
	s.closedLoop = &closedLoop{
		simulatedCluster: startSimulatedServer(t, fsm.StateVersion, providers.Open(s.metric)), cli: cli, dir: t.TempDir(), began: loopStart,
	}
	for _, flag := range switchedFlags {
		s.flags[flag] = &flagExpectations{}
	}
	return s
}

func createStoryStart(t *testing.T, cli *cliBridge, setup storySetup) (start storyStart) {
	synctest.Test(t, func(t *testing.T) {
		s := newStory(t, cli, setup)
		s.createOperators()
		s.createFlags()
		var snapshot bytes.Buffer
		require.NoError(t, s.log.store.State().Save(&snapshot))
		start = storyStart{snapshot.Bytes(), s.files.render(t), s.storyTokens}
	})
	return start
}

func (s *story) load(start storyStart) {
	s.advanceTime(actingSecond)
	require.NoError(s.t, s.log.store.Load(bytes.NewReader(start.snapshot)))
	s.files.parse(s.t, start.files)
	s.storyTokens = start.storyTokens
	for range firstCustomers {
		s.customers = append(s.customers, &customerExpectation{})
	}
	s.addNote("# %+v", s.storySetup)
	s.observe()
	for flag, f := range s.flags {
		f.chosen = s.level(flag)
	}
}

func (s *story) createOperators() {
	createToken := func(owner string, role model.Role) string {
		return s.createToken(owner, model.Grant{Kind: model.TokenAdmin, Role: role, Everywhere: true})
	}
	s.admin = s.createToken("admin", model.Grant{Kind: model.TokenAdmin, Role: model.RoleAdmin})
	s.ann, s.bob = createToken("ann", model.RoleOperator), createToken("bob", model.RoleOperator)
	s.approver = createToken("approver", model.RoleApprover)

	binding := fsm.WorkloadBinding{
		ID: "deploy000000", Tenant: fsm.DefaultTenant, Name: "deploy", Issuer: "https://ci.test", Role: model.RoleEditor, Reviewed: true,
		Environments: []string{"dev"},
	}
	s.pipeline = model.FormatCredential(model.CredentialSession, binding.ID, strings.Repeat("s", 43))
	digest := model.CredentialDigest(s.pipeline)
	s.proposeAsSystem(fsm.SetWorkloads{Bindings: []fsm.WorkloadBinding{binding}})
	s.proposeAsSystem(fsm.SignInWorkload{
		Tenant: binding.Tenant, ID: binding.ID, For: model.Duration(time.Hour.Milliseconds()),
		Session: fsm.Session{ID: "run000000000", Digest: hex.EncodeToString(digest[:]), Name: "deploy (run 1)"},
	})
}

func (s *story) createFlags() {
	s.files.parse(s.t, fmt.Sprintf(`segments: [{key: pilot, annotations: &unmanaged {hoist/keys: unmanaged}}]
flags:
  - {key: model, type: string, enabled: true, annotations: *unmanaged, "off": v1,
     variants: [{key: v1, value: v1}, {key: v2, value: v2}, {key: v3, value: v3}],
     rules: [{id: pro, if: [{attribute: plan, operator: in, values: [pro]}], then: {split: {v3: 50%%, %s: 50%%}}}]}
  - {key: search, type: boolean, enabled: true, annotations: *unmanaged,
     rules: [{id: pilot, if: [{operator: segment, values: [pilot]}], then: "on"}]}
  - {key: export, type: boolean, enabled: true, annotations: *unmanaged, default: "off",
     rules: [{id: pilot, if: [{operator: segment, values: [pilot]}], then: "on"}]}
  - {key: sale, type: boolean, enabled: false, default: "on"}
  - {key: summary, type: boolean, enabled: true, default: "on", prerequisites: [{flag: search, variants: ["on"]}]}
  - {key: shop, kind: config, type: object, value: {banner: none, provider: first, timeout: long}}
`, s.modelBase))
	s.setLevelInFiles(modelFlag, s.firstLevel)
	s.setLevelInFiles(searchFlag, s.firstLevel)
	if s.isPromoted {
		s.mustRunCommand(s.admin, "env", "policy", "--approvals", "0", "--allow-from", "staging")
		s.applyToStaging()
		s.mustRunCommand(s.ann, "promotion", "create", "--from", "staging", "--to", "dev", "--execute")
	} else {
		require.True(s.t, s.runPipeline().isDone, s.transcript.String())
	}
	s.mustRunCommand(s.ann, "segment", "add", "pilot", customerKey(0), customerKey(1))
	s.mustRunCommand(s.admin, "template", "put", "errors", "--no-request-health", "-f", s.writeFile("template.yaml",
		`{steps: [{setWeight: 100}, {hold: 1m}], analysis: {background: {metrics: [{name: errors, scope: global, interval: 15s,
  failureCondition: result > 0.05, web: {url: "http://metrics.test/ratio"}}]}}}`))
	s.mustRunCommand(s.admin, "env", "policy", "--guard-template", "errors")
	if !s.isPromoted {
		s.mustRunCommand(s.admin, "env", "policy", "--approvals", "1", fmt.Sprint("--protected=", s.isProtected))
	}
}
