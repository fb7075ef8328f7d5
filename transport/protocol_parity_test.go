package transport_test

// Every write is sent over Connect to one server and over REST to an equal one. Both must accept or reject it alike, return the same
// warnings, and end with the same state and audit events. The writes are in protocol_parity_table_test.go.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/admission/changecheck"
	"github.com/hoistflags/hoist/transport"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// parityCase is one input of a write in both protocols. Requests can contain $env, $text and the variables of the fixture.
type parityCase struct {
	name    string
	connect string // "Service/Method BODY"; empty if only REST has the write
	rest    string // "METHOD /path BODY", with a path below /api/v1
	token   string // name of the caller's token; default: root
	want    string // the error code; empty: the write is accepted
	warning string // part of a warning that the write must return

	typical   bool // the case is also sent with each of parityVariants
	encrypted bool // the write stores ciphertext with a random nonce, so hashes of the state differ
}

// parityVariant is a condition under which a case is sent.
type parityVariant struct {
	name        string
	setup       string // key of paritySetups
	token       string
	environment string // default: dev
	text        string // the value of $text, escaped for JSON
	options     writeOptions
	sameResult  bool // the case's want and warning still apply
}

// writeOptions are hoist.v1.WriteOptions. REST has them in headers and in the query.
type writeOptions struct {
	Confirmed        bool    `json:"confirmed,omitempty"`
	RequestID        string  `json:"requestId,omitempty"`
	ExpectedRevision *uint64 `json:"expectedRevision,omitempty"`
	Comment          string  `json:"comment,omitempty"`
	DryRun           bool    `json:"dryRun,omitempty"`
	ChangeTitle      string  `json:"changeTitle,omitempty"`
	Guard            string  `json:"guard,omitempty"`
}

var parityVariants = []parityVariant{
	{name: "dry run", options: writeOptions{DryRun: true}, sameResult: true},
	{name: "stale revision", options: writeOptions{ExpectedRevision: new(uint64(1))}},
	{name: "long comment", options: writeOptions{Comment: strings.Repeat("a\tcomment ", 60) + "end"}, sameResult: true},
	{name: "change request", options: writeOptions{ChangeTitle: "for review"}},
	{name: "guard option", options: writeOptions{Guard: "off"}},
	{name: "missing environment", environment: "nowhere"},
	{name: "protected environment", setup: "protected"},
	{name: "freeze", setup: "frozen"},
	{name: "viewer token", token: "viewer"},
	{name: "editor token", token: "editor"},
	{name: "approver token", token: "approver"},
	{name: "token of another team", token: "team"},
	{name: "token of another environment", token: "staging"},
	{name: "break-glass token", token: "emergency"},
}

// textVariants apply to the cases that contain $text.
var textVariants = []parityVariant{
	{name: "empty text", text: emptyText},
	{name: "long text", text: strings.Repeat("alert text ", 60) + "end", sameResult: true},
	{name: "very long text", text: strings.Repeat("ü", 3000), sameResult: true},
	{name: "multi-line text", text: `errors since 14:02\r\nsee incident 7`, sameResult: true},
	{name: "control characters", text: `a\u0000b\u001b[31m\u202e`, sameResult: true},
}

const emptyText = "(empty)"

// variants returns the conditions under which a case is sent.
func (c parityCase) variants() []parityVariant {
	variants := []parityVariant{{name: "plain", sameResult: true}}
	if c.typical {
		variants = append(variants, parityVariants...)
	}
	if strings.Contains(c.rest, "$text") {
		variants = append(variants, textVariants...)
	}
	// Without a Connect request, only the expected result can be checked.
	return slices.DeleteFunc(variants, func(v parityVariant) bool { return c.connect == "" && !v.sameResult })
}

func TestProtocolParity_EveryWrite_Long(t *testing.T) {
	t.Parallel()
	fixture := newParityFixture(t)
	for area, cases := range parityCases() {
		t.Run(area, func(t *testing.T) {
			t.Parallel()
			// Starting a server costs ten times as much as a write, so the cases of an area reset the state of the same two servers.
			connectServer, restServer := startParityServer(t, apitest.NewNode(t)), startParityServer(t, apitest.NewNode(t))
			for _, c := range cases {
				for _, v := range c.variants() {
					t.Run(c.name+"/"+v.name, func(t *testing.T) { fixture.testParity(t, connectServer, restServer, c, v) })
				}
			}
		})
	}
}

func TestProtocolParity_TableListsEveryWrite(t *testing.T) {
	t.Parallel()
	server := startParityServer(t, apitest.NewNode(t))
	listed := map[string]bool{}
	for _, procedure := range connectOnlyWrites {
		listed["/hoist.v1."+procedure] = true
	}
	for _, c := range slices.Concat(slices.Collect(maps.Values(parityCases()))...) {
		if !c.typical {
			continue
		}
		if procedure, _, _ := strings.Cut(c.connect, " "); procedure != "" {
			require.NotContains(t, connectOnlyWrites, procedure)
			listed["/hoist.v1."+procedure] = true
		}
		method, target, _ := splitRESTRequest(c.rest)
		route, _, _ := strings.Cut(target, "?")
		listed[server.api.PatternOf(method, route)] = true
	}
	for pattern, verb := range server.api.Verbs() {
		if verb != "public" && !fsm.Reads(verb) {
			assert.True(t, listed[pattern], "%s needs a typical case, or an entry in connectOnlyWrites", pattern)
			delete(listed, pattern)
		}
	}
	require.Empty(t, listed, "these are not writes")
}

// parityFixture holds the states that servers start from.
type parityFixture struct {
	snapshots map[string]paritySnapshot // by key of paritySetups
	tokens    map[string]string         // credentials by name
	variables []string                  // pairs of $name and value
}

type paritySnapshot struct {
	data  []byte
	index uint64
	hash  string
}

func newParityFixture(t *testing.T) *parityFixture {
	f := &parityFixture{snapshots: map[string]paritySnapshot{}, tokens: map[string]string{}}
	node := apitest.NewNodeAtNewestVersion(t)
	for _, name := range slices.Sorted(maps.Keys(parityGrants)) {
		f.tokens[name] = node.CreateToken(t, name, parityGrants[name])
	}
	server := startParityServer(t, node)
	f.populate(t, server, paritySetupSteps())
	f.snapshots[""] = server.snapshot(t)
	for name, steps := range paritySetups {
		server.reset(t, f.snapshots[""])
		f.populate(t, server, steps)
		f.snapshots[name] = server.snapshot(t)
	}
	return f
}

// setupStep is a write that prepares the fixture.
type setupStep struct {
	request  string // like parityCase.connect or parityCase.rest
	token    string // default: author
	variable string // if set, $variable is the ID or the credential that the write returns, and $variableRevision is its revision
}

func (f *parityFixture) populate(t *testing.T, server *parityServer, steps []setupStep) {
	for _, step := range steps {
		send := server.sendREST
		if first, _, _ := strings.Cut(step.request, " "); strings.Contains(first, "/") {
			send = server.sendConnect
		}
		got := send(t, f.expand(step.request, parityVariant{}), f.tokens[cmp.Or(step.token, "author")], parityVariant{})
		require.Empty(t, got.code, "%s: %s", step.request, got.Body)
		if step.variable == "" {
			continue
		}
		id := cmp.Or(got.guardID, path.Base(got.Header.Get("Location")))
		if secret, ok := apitest.JSONField(t, got.Body, "secret").(string); ok {
			f.tokens[step.variable] = secret
		}
		f.variables = append(f.variables, "$"+step.variable+"Revision", got.Header.Get("Hoist-Revision"), "$"+step.variable, id)
	}
}

// expand replaces the variables in a request.
func (f *parityFixture) expand(request string, v parityVariant) string {
	text := strings.TrimPrefix(cmp.Or(v.text, "routine work"), emptyText)
	return strings.NewReplacer(append([]string{"$env", cmp.Or(v.environment, "dev"), "$text", text}, f.variables...)...).Replace(request)
}

func (f *parityFixture) testParity(t *testing.T, connectServer, restServer *parityServer, c parityCase, v parityVariant) {
	token := f.tokens[cmp.Or(v.token, c.token, "root")]
	restServer.reset(t, f.snapshots[v.setup])
	before := restServer.node.Store.State()
	rest := restServer.sendREST(t, f.expand(c.rest, v), token, v)
	after := restServer.node.Store.State()
	if v.sameResult {
		assert.Equal(t, c.want, rest.code, "REST: %.400s", rest.Body)
		assert.Contains(t, strings.Join(rest.warnings, "\n"), c.warning, "REST warnings")
	}
	if v.options.DryRun {
		assert.NotEqual(t, http.StatusCreated, rest.Status, "a dry run creates nothing")
		assert.Empty(t, rest.Header.Get("Location"), "a dry run creates nothing")
		assert.Equal(t, before.FullHash(), after.FullHash(), "a dry run changes nothing")
	}
	if v.token == "viewer" {
		assert.Equal(t, before.DomainHash(), after.DomainHash(), "a viewer changes nothing")
	}
	if c.connect == "" {
		return
	}

	connectServer.reset(t, f.snapshots[v.setup])
	connect := connectServer.sendConnect(t, f.expand(c.connect, v), token, v)
	if rest.Status == http.StatusPreconditionFailed &&
		(connect.code == string(model.KindConflict) || connect.code == string(model.KindExists)) {
		rest.code = connect.code // HTTP has its own status for a conflict with If-Match
	}
	if connect.code != rest.code {
		t.Fatalf("Connect returns %q and REST %q\nConnect: %.400s\nREST: %.400s", connect.code, rest.code, connect.Body, rest.Body)
	}
	assert.Equal(t, connect.warnings, rest.warnings, "warnings of Connect (expected) and REST (actual)")
	assert.Equal(t, connect.guardID, rest.guardID, "guard")
	if connect.changeID != "" {
		assert.Equal(t, "/api/v1/config/approvals/"+connect.changeID, rest.Header.Get("Location"), "the write waits in a change request")
	}
	if !c.encrypted && connectServer.node.Store.State().DomainHash() != after.DomainHash() {
		t.Errorf("the states differ\nConnect proposed: %.600s\nREST proposed: %.600s", connectServer.proposals(), restServer.proposals())
	}
	assert.Equal(t, connectServer.auditEventsAfter(before, c.encrypted), restServer.auditEventsAfter(before, c.encrypted),
		"audit events of Connect (expected) and REST (actual)")
}

// parityServer is a server with authentication that is called without a network.
type parityServer struct {
	api  *transport.Server
	node *parityNode
}

// parityNode keeps out of the state what differs between two servers by nature: the time, and the request ID, which each protocol derives
// in its own way.
type parityNode struct {
	*apitest.Node
	onApplied func() // may be nil
}

func (n *parityNode) Propose(ctx context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	n.Proposals = append(n.Proposals, *p)
	state, stamped := n.Store.State(), *p
	stamped.At, stamped.RequestID = state.Now(), fmt.Sprint("request-", state.Index())
	var out fsm.Outcome
	err := changecheck.Submit(ctx, n.Store.State, &stamped, func(validated *fsm.Proposal) error {
		out = n.Store.Apply([]fsm.Entry{{Index: state.Index() + 1, Term: 1, Data: validated.Encode()}})[0]
		return out.Err
	})
	if n.onApplied != nil {
		n.onApplied()
	}
	return out.Receipt, err
}

func startParityServer(t *testing.T, base *apitest.Node) *parityServer {
	node := &parityNode{Node: base}
	api, err := transport.NewCore(transport.Config{Store: node.Store, Node: node, Calendars: apitest.MidnightCalendar{},
		Plans: apitest.JSONPlans{}, Notifications: newPermissiveTargetConfig(t)})
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, api.Close()) })
	return &parityServer{api, node}
}

func (s *parityServer) snapshot(t *testing.T) paritySnapshot {
	var saved bytes.Buffer
	state := s.node.Store.State()
	require.NoError(t, state.Save(&saved))
	return paritySnapshot{saved.Bytes(), state.Index(), state.FullHash()}
}

// reset replaces the server's state with a snapshot.
func (s *parityServer) reset(t *testing.T, to paritySnapshot) {
	s.node.Proposals = nil
	if state := s.node.Store.State(); state.Index() != to.index || state.FullHash() != to.hash {
		require.NoError(t, s.node.Store.Load(bytes.NewReader(to.data)))
	}
}

// proposals describes what the server proposed, for failure messages.
func (s *parityServer) proposals() (text string) {
	for _, p := range s.node.Proposals {
		text += fmt.Sprintf("comment %.40q, command %q; ", p.Comment, p.Command)
	}
	return text
}

// auditEventsAfter returns the audit events that the earlier state does not have.
func (s *parityServer) auditEventsAfter(earlier *fsm.State, withoutHashes bool) (events []model.Audit) {
	last, _ := earlier.AuditHead()
	for _, event := range s.node.Store.State().Audit(last, 100) {
		if withoutHashes {
			event.After, event.Hash = "", ""
		}
		events = append(events, event)
	}
	return events
}

// writeResult is a response in terms that both protocols share.
type writeResult struct {
	apitest.Response
	code              string   // the error code; empty if the write was accepted
	warnings          []string // sorted
	changeID, guardID string
}

func (s *parityServer) send(t *testing.T, r *http.Request, token string) writeResult {
	r.Header.Set("Authorization", "Bearer "+token)
	r.Header.Set("Content-Type", "application/json")
	r.Header.Set("X-Tenant-ID", "default")
	r.Header.Set("X-Correlation-ID", "parity")
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	s.node.onApplied = nil
	if strings.EqualFold(path.Base(r.URL.Path), "test") { // the test of a notification target would wait for a controller to deliver it
		s.node.onApplied = cancel
	}
	w := httptest.NewRecorder()
	s.api.ServeHTTP(w, r.WithContext(ctx))
	got := writeResult{Response: apitest.Response{Status: w.Code, Header: w.Header(), Body: w.Body.String()}}
	var body struct {
		Code     string
		Warnings []string
		Receipt  struct {
			Warnings          []string
			ChangeID, GuardID string
		}
		State json.RawMessage
	}
	require.NoError(t, json.Unmarshal(w.Body.Bytes(), &body), got.Body)
	require.Less(t, got.Status, http.StatusInternalServerError, got.Body)

	got.changeID, got.guardID = body.Receipt.ChangeID, cmp.Or(body.Receipt.GuardID, got.Header.Get("Hoist-Guard-Id"))
	got.code = cmp.Or(hoistErrorCode(got.Response), body.Code)
	if got.code == string(model.KindMalformed) { // which problems appear during decoding depends on the encoding
		got.code = string(model.KindInvalid)
	}
	got.warnings = slices.Concat(body.Warnings, body.Receipt.Warnings)
	if r.URL.Path == hoistv1connect.FlagServicePutProcedure && got.changeID == "" && body.State != nil { // REST has the findings in headers
		var state struct {
			Findings []struct{ Field, Message string }
		}
		require.NoError(t, json.Unmarshal(body.State, &state))
		for _, finding := range state.Findings {
			got.warnings = append(got.warnings, finding.Field+": "+finding.Message)
		}
	}
	for _, quoted := range got.Header.Values("Hoist-Warning") {
		warning, err := strconv.Unquote(quoted)
		require.NoError(t, err)
		got.warnings = append(got.warnings, warning)
	}
	for i, warning := range got.warnings {
		// Connect returns only the name of a field that a promotion does not use
		warning, _, _ = strings.Cut(warning, " is not used by ")
		got.warnings[i], _, _ = strings.Cut(warning, " has counted only since ") // the two servers may have started in different seconds
	}
	got.warnings = slices.Compact(slices.Sorted(slices.Values(got.warnings)))
	return got
}

// sendConnect sends "Service/Method BODY". It adds the write options, and the environment if the message has that field.
func (s *parityServer) sendConnect(t *testing.T, request, token string, v parityVariant) writeResult {
	procedure, body, _ := strings.Cut(request, " ")
	descriptor, err := protoregistry.GlobalFiles.FindDescriptorByName(
		protoreflect.FullName("hoist.v1." + strings.Replace(procedure, "/", ".", 1)))
	require.NoError(t, err)
	var fields map[string]any
	require.NoError(t, json.Unmarshal([]byte(body), &fields), body)
	schema := descriptor.(protoreflect.MethodDescriptor).Input().Fields()
	if schema.ByName("environment") != nil && fields["environment"] == nil {
		fields["environment"] = cmp.Or(v.environment, "dev")
	}
	options := v.options
	options.RequestID = "parity" // as over REST, a rejection is then recorded
	options.Confirmed = true     // these servers do not know the usage of flags
	if own, ok := fields["write"].(map[string]any); ok {
		comment, _ := own["comment"].(string)
		options.Comment = cmp.Or(options.Comment, comment)
		if _, ok := own["expectedRevision"]; ok {
			options.ExpectedRevision = new(uint64(own["expectedRevision"].(float64)))
		}
	}
	if schema.ByName("write") != nil {
		fields["write"] = options
	}
	message, err := json.Marshal(fields)
	require.NoError(t, err)
	return s.send(t, httptest.NewRequest(http.MethodPost, "/hoist.v1."+procedure, bytes.NewReader(message)), token)
}

// sendREST sends "METHOD /path BODY" with the write options and the environment.
func (s *parityServer) sendREST(t *testing.T, request, token string, v parityVariant) writeResult {
	method, target, body := splitRESTRequest(request)
	r := httptest.NewRequest(method, target, strings.NewReader(body))
	query, err := url.ParseQuery(r.URL.RawQuery)
	require.NoError(t, err)
	if !slices.ContainsFunc(pathsWithoutEnvironment, func(prefix string) bool { return strings.HasPrefix(target, "/api/v1"+prefix) }) {
		query.Set("environment", cmp.Or(v.environment, "dev"))
	}
	if v.options.DryRun {
		query.Set("dryRun", "true")
	}
	r.URL.RawQuery = query.Encode()
	if revision := v.options.ExpectedRevision; revision != nil {
		r.Header.Set("If-Match", fmt.Sprintf(`"%d"`, *revision))
	}
	optionHeaders := map[string]string{
		"Hoist-Comment": v.options.Comment, "Hoist-Change": v.options.ChangeTitle, "Hoist-Guard": v.options.Guard,
		"Hoist-Confirm": "true",
	}
	for name, value := range optionHeaders {
		if value != "" {
			r.Header.Set(name, value)
		}
	}
	return s.send(t, r, token)
}

func splitRESTRequest(request string) (method, target, body string) {
	method, request, _ = strings.Cut(request, " ")
	target, body, _ = strings.Cut(request, " ")
	return method, "/api/v1" + target, body
}
