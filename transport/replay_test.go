package transport_test

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// writeRequest is one write as a client sends it.
type writeRequest struct{ method, path, body, user string }

func requestAs(user, method, path, body string) writeRequest {
	return writeRequest{method, path, body, user}
}

func restCall(method, path, body string) writeRequest {
	return requestAs("ann", method, "/api/v1"+path, body)
}

// connectCall returns a Connect call with a JSON body.
func connectCall(procedure, body string) writeRequest {
	return requestAs("ann", "POST", "/hoist.v1."+procedure, body)
}

func (r writeRequest) isConnect() bool { return strings.HasPrefix(r.path, "/hoist.v1.") }

// sendWithIdempotencyKey sends an operation with an idempotency key.
func (p *nodePair) sendWithIdempotencyKey(node int, e writeRequest, key string) apitest.Response {
	headers := []string{"X-Tenant-ID", "default", "X-User-ID", e.user, "Idempotency-Key", key}
	if e.isConnect() {
		headers = append(headers[:4:4], "Content-Type", "application/json")
		e.body = strings.TrimSuffix(e.body, "}") + `,"write":{"requestId":"` + key + `"}}`
		e.body = strings.Replace(e.body, "{,", "{", 1)
	}
	return apitest.Do(p.t, e.method, p.urls[node]+e.path, e.body, headers...)
}

// mustSend sends an operation that must succeed.
func (p *nodePair) mustSend(e writeRequest) apitest.Response {
	p.t.Helper()
	p.keyCounter++
	got := p.sendWithIdempotencyKey(0, e, fmt.Sprintf("setup-%d", p.keyCounter))
	require.Less(p.t, got.Status, 300, "%v: %s", e, got.Body)
	return got
}

// createReplayObjects creates the objects that the replay cases need.
func (p *nodePair) createReplayObjects() {
	for _, e := range []writeRequest{
		restCall("POST", flagsPath, apitest.CheckoutFlagJSON),
		restCall("POST", flagsPath, strings.ReplaceAll(apitest.CheckoutFlagJSON, "checkout", "spare")),
		restCall("POST", configsPath, configJSON("c1", "one")), restCall("POST", segmentsPath, segmentJSON("staff", "u1")),
	} {
		p.mustSend(e)
	}
}

// editAllObjects simulates other operators by changing every object that a write may have touched.
func (p *nodePair) editAllObjects() {
	try := func(e writeRequest) {
		p.keyCounter++
		p.sendWithIdempotencyKey(0, e, fmt.Sprintf("edit-%d", p.keyCounter))
	}
	for _, key := range []string{"checkout", "spare", "fresh"} {
		try(restCall("PUT", flagsPath+"/"+key, strings.ReplaceAll(editedCheckoutFlagJSON, "checkout", key)))
		try(restCall("POST", flagsPath+"/"+key+"/kill", `{"reason":"edit"}`))
		try(restCall("POST", flagsPath+"/"+key+"/toggle", `{}`))
	}
	for _, key := range []string{"c1", "c2"} {
		try(restCall("PUT", configsPath+"/"+key, configJSON(key, "edited")))
	}
	for _, key := range []string{"staff", "crew"} {
		try(restCall("PUT", segmentsPath+"/"+key, segmentJSON(key, "edited")))
	}
	for _, c := range p.changeRequests() {
		at := "/config/promotions/" + c.ID
		for _, action := range []string{"validate", "approve", "execute", "rollback"} {
			try(requestAs("eve", "POST", "/api/v1"+at+"/"+action, ""))
		}
		try(requestAs("eve", "POST", "/api/v1/config/approvals/"+c.ID+"/approve", ""))
		try(requestAs("eve", "POST", "/api/v1/config/approvals/"+c.ID+"/apply", ""))
	}
	for _, s := range p.scheduleIDs() {
		try(restCall("POST", "/config/schedules/"+s+"/pause", ""))
	}
	try(restCall("PUT", "/config/environments/dev/policy", `{"maxStep":50000}`))
	try(restCall("POST", "/config/environments", `{"key":"zoo"}`))
	try(connectCall("RolloutService/Freeze", `{"reason":"edit"}`))
	try(connectCall("RolloutService/SetBudget", `{}`))
	for _, r := range p.devEnvironment().LiveRollouts() {
		try(restCall("POST", "/rollouts/"+r.ID+"/abort", `{}`))
	}
	try(connectCall("RolloutService/Unfreeze", `{}`))
}

// deleteAllObjects deletes everything.
func (p *nodePair) deleteAllObjects() {
	try := func(e writeRequest) {
		p.keyCounter++
		p.sendWithIdempotencyKey(0, e, fmt.Sprintf("clear-%d", p.keyCounter))
	}
	for _, c := range p.changeRequests() {
		try(restCall("DELETE", "/config/promotions/"+c.ID, ""))
		try(restCall("POST", "/config/approvals/"+c.ID+"/cancel", ""))
	}
	for _, s := range p.scheduleIDs() {
		try(restCall("DELETE", "/config/schedules/"+s, ""))
	}
	for _, x := range p.devEnvironment().Experiments() {
		try(restCall("POST", "/experiments/"+x.Key+"/keep", ""))
	}
	for _, f := range p.devEnvironment().Flags() {
		path := flagsPath
		if strings.HasPrefix(f.Key, "c") && f.Key != "checkout" {
			path = configsPath
		}
		try(restCall("DELETE", path+"/"+f.Key, ""))
	}
	for _, s := range p.devEnvironment().Segments() {
		try(restCall("DELETE", segmentsPath+"/"+s.Key, ""))
	}
}

func (p *nodePair) devEnvironment() *fsm.Environment {
	e, _ := p.stores[0].State().Environment("default", "dev")
	return e
}

func (p *nodePair) changeRequests() (all []*fsm.Change) {
	for _, e := range p.stores[0].State().Environments("default") {
		all = append(all, e.Changes()...)
	}
	return all
}

func (p *nodePair) scheduleIDs() (ids []string) {
	for _, x := range p.devEnvironment().Scheduled() {
		ids = append(ids, x.Schedule.ID)
	}
	return ids
}

// writeEndpoints lists every route and procedure that writes. These are the procedures with WriteOptions, and the non-GET routes other than
// evaluations and event batches, which have their own IDs.
func writeEndpoints(t *testing.T, s *transport.Server) (patterns []string) {
	for pattern, verb := range s.Verbs() {
		method, path, rest := strings.Cut(pattern, " ")
		if rest && method != http.MethodGet && strings.HasPrefix(path, "/api/v1/") && !fsm.Reads(verb) {
			patterns = append(patterns, pattern)
		}
		service, name, ok := strings.Cut(strings.TrimPrefix(pattern, "/hoist.v1."), "/")
		if !rest && ok && strings.HasPrefix(pattern, "/hoist.v1.") {
			found, err := protoregistry.GlobalFiles.FindDescriptorByName(protoreflect.FullName("hoist.v1." + service))
			require.NoError(t, err)
			method := found.(protoreflect.ServiceDescriptor).Methods().ByName(protoreflect.Name(name))
			if method.Input().Fields().ByName("write") != nil {
				patterns = append(patterns, pattern)
			}
		}
	}
	slices.Sort(patterns)
	return patterns
}

// normalizeResponse removes what may differ between a first response and its replay: the replay marker, and fields derived from the current
// state.
func normalizeResponse(t *testing.T, e writeRequest, got apitest.Response) (whole, bare map[string]any) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(got.Body), &whole), "%v: %s", e, got.Body)
	if got.Status >= 400 {
		delete(whole, "revision") // the server's current position
		delete(whole, "hint")     // only in the first response, because the remedy may have changed
		if details, ok := whole["details"].([]any); ok {
			info := &hoistv1.ErrorInfo{}
			data, err := base64.RawStdEncoding.DecodeString(details[0].(map[string]any)["value"].(string))
			require.NoError(t, err)
			require.NoError(t, proto.Unmarshal(data, info))
			info.Revision, info.Replayed, info.Hint, info.Summary = 0, false, "", ""
			if detail := info.GetDetail(); detail != nil { // a stored error has no separate remedy; the whole message is still compared
				detail.Message, detail.Remedy, detail.Command, detail.Environment = "", "", "", ""
			}
			whole["details"] = info.String()
		}
		return whole, nil
	}
	receipt, connect := whole["receipt"].(map[string]any)
	if connect {
		delete(receipt, "replayed")
		delete(receipt, "effect") // only in the first response, like the warnings that compare with the state before the write
		warnings, _ := receipt["warnings"].([]any)
		receipt["warnings"] = append([]any{}, slices.DeleteFunc(warnings, func(w any) bool {
			return strings.HasPrefix(w.(string), "removed:") || strings.Contains(w.(string), "is paused instead of aborted") ||
				strings.Contains(w.(string), "policy changed: ")
		})...)
		details, _ := receipt["warningDetails"].([]any)
		receipt["warningDetails"] = append([]any{}, slices.DeleteFunc(details, func(w any) bool {
			code := w.(map[string]any)["code"]
			return code == "removed" || code == "kept-off" || code == "policy-changed"
		})...)
		bare = map[string]any{"receipt": receipt}
	} else {
		bare = map[string]any{"epoch": whole["epoch"], "revision": whole["revision"]}
	}
	for _, m := range []map[string]any{whole, objectField(whole, "promotion")} {
		if m["promotionId"] != nil || m["promotionType"] != nil {
			delete(m, "items")
			delete(m, "stale")
		}
	}
	for _, m := range []map[string]any{whole, objectField(whole, "guard"), objectField(whole, "change"), objectField(whole, "promotion")} {
		delete(m, "nextCommand")
		delete(m, "nextPurpose")
		delete(m, "writtenFlags")
	}
	items, _ := objectField(whole, "change")["items"].([]any)
	for _, item := range items { // an open request is also compared with the definitions as they are now
		for _, name := range []string{"beforeStart", "afterStart", "lines"} {
			delete(item.(map[string]any), name)
		}
	}
	if strings.Contains(e.path, "ollout") {
		delete(whole, "rollout") // rollouts advance on their own
	}
	delete(whole, "changes") // a manifest's diff is only in the first response
	delete(whole, "warnings")
	delete(whole, "selectedRevision") // likewise for a revert
	delete(whole, "report")           // and for an offboarding
	return whole, bare
}

func objectField(m map[string]any, name string) map[string]any {
	inner, _ := m[name].(map[string]any)
	return inner
}

func newPopulatedNodePair(t *testing.T) *nodePair {
	w := newNodePair(t)
	w.createReplayObjects()
	return w
}

// requireReplay repeats an operation on the other node. It checks that nothing is written, and that the status and the object, or with
// mayBeBare only the position, match the first response.
func (p *nodePair) requireReplay(e writeRequest, key string, first apitest.Response, mayBeBare bool, why string) {
	p.t.Helper()
	domain, head := p.stores[0].State().DomainHash(), p.auditHead()
	got := p.sendWithIdempotencyKey(1, e, key)
	require.Equal(p.t, first.Status, got.Status, "%s: first %s\nthen %s", why, first.Body, got.Body)
	was, wasBare := normalizeResponse(p.t, e, first)
	is, _ := normalizeResponse(p.t, e, got)
	if mayBeBare && len(is) <= len(wasBare) {
		was = wasBare
		if _, connect := was["receipt"]; connect && is["receipt"] == nil {
			was = map[string]any{}
		}
	}
	require.Equal(p.t, was, is, why)
	names := []string{"Location", "Idempotency-Key"}
	if first.Status < 300 {
		names = append(names, "Hoist-Epoch", "Hoist-Revision")
		if !e.isConnect() {
			require.Equal(p.t, "true", got.Header.Get("Idempotent-Replay"), why)
		}
	}
	for _, name := range names {
		require.Equal(p.t, first.Header.Get(name), got.Header.Get(name), "%s: %s", why, name)
	}
	require.Equal(p.t, domain, p.stores[0].State().DomainHash(), "%s: it happened again", why)
	require.Equal(p.t, head, p.auditHead(), why)
	require.Equal(p.t, p.stores[0].State().FullHash(), p.stores[1].State().FullHash())
}

func (p *nodePair) auditHead() uint64 {
	seq, _ := p.stores[0].State().AuditHead()
	return seq
}

// Every REST and Connect write is replayed on another node: immediately, after all objects were edited, and after they were deleted. The
// response must match the first. A different body with the same key is rejected.
func TestReplay_EveryWriteReturnsFirstResponse_Long(t *testing.T) {
	seen := map[string]bool{}
	for i, row := range replayCases() {
		seen[row.pattern] = true
		if row.write == nil {
			continue
		}
		t.Run(fmt.Sprintf("%02d %s", i, row.pattern), func(t *testing.T) {
			w := newPopulatedNodePair(t)
			e := row.write(w)
			first := w.sendWithIdempotencyKey(0, e, "key")
			require.Less(t, first.Status, 300, first.Body)
			w.requireReplay(e, "key", first, false, "at once")
			before := w.stores[0].State().DomainHash()
			w.editAllObjects()
			require.NotEqual(t, before, w.stores[0].State().DomainHash())
			rollouts := strings.Contains(row.pattern, "ollout")
			w.requireReplay(e, "key", first, row.positionOnly || rollouts, "after edits")
			if row.otherBody != "" || e.method == http.MethodPost {
				other := e
				other.body = row.otherBody
				domain, head := w.stores[0].State().DomainHash(), w.auditHead()
				got := w.sendWithIdempotencyKey(0, other, "key")
				require.Contains(t, []int{http.StatusUnprocessableEntity, http.StatusBadRequest}, got.Status, got.Body)
				require.Contains(t, got.Body+hoistErrorCode(got), "VAL_REQUEST_REUSED")
				require.Equal(t, domain, w.stores[0].State().DomainHash())
				require.Equal(t, head, w.auditHead())
			}
			w.deleteAllObjects()
			require.Empty(t, w.devEnvironment().Flags())
			require.Empty(t, w.devEnvironment().Segments())
			w.requireReplay(e, "key", first, true, "after deletions")
		})
	}
	server, err := transport.NewCore(transport.Config{Store: fsm.NewStore(), Node: pairedNode{}, NoAuth: true})
	require.NoError(t, err)
	defer func() { require.NoError(t, server.Close()) }()
	for _, pattern := range writeEndpoints(t, server) {
		require.True(t, seen[pattern], "%s has no row in the table", pattern)
	}
}

// hoistErrorCode returns the hoist error code from the details of a Connect error.
func hoistErrorCode(got apitest.Response) string {
	var m struct{ Details []struct{ Value string } }
	if json.Unmarshal([]byte(got.Body), &m) != nil || len(m.Details) == 0 {
		return ""
	}
	data, err := base64.RawStdEncoding.DecodeString(m.Details[0].Value)
	info := &hoistv1.ErrorInfo{}
	if err != nil || proto.Unmarshal(data, info) != nil {
		return ""
	}
	return info.GetCode()
}

// A rejected write returns the same error on a retry, even after its cause is gone.
func TestReplay_EveryRejectionReturnsFirstError_Long(t *testing.T) {
	for i, row := range replayCases() {
		if row.rejectedWrite == nil {
			continue
		}
		t.Run(fmt.Sprintf("%02d %s", i, row.pattern), func(t *testing.T) {
			w := newPopulatedNodePair(t)
			e := row.rejectedWrite(w)
			first := w.sendWithIdempotencyKey(0, e, "key")
			require.GreaterOrEqual(t, first.Status, 400, first.Body)
			require.Less(t, first.Status, 500, first.Body)
			if row.fixRejection != nil {
				row.fixRejection(w)
			}
			w.requireReplay(e, "key", first, false, "after the reason is gone")
			w.editAllObjects()
			w.requireReplay(e, "key", first, false, "after edits")
		})
	}
}

// If only some parts of a large write were staged, its retry is rebuilt from the current state.
func TestReplay_RebuildsInterruptedLargeWrite(t *testing.T) {
	var items []string
	for i := range 40 {
		items = append(items, configJSON(fmt.Sprintf("c%d", i), strings.Repeat("v", 8<<10)))
	}
	var flags []string
	for _, item := range items {
		flags = append(flags, `"`+base64.StdEncoding.EncodeToString([]byte(item))+`"`)
	}
	for name, e := range map[string]writeRequest{
		"import": restCall("POST", configsPath+"/import", `{"items":[`+strings.Join(items, ",")+`]}`),
		"apply":  connectCall("ManifestService/Apply", `{"environment":"dev","force":true,"manifest":{"flags":[`+strings.Join(flags, ",")+`]}}`),
	} {
		t.Run(name, func(t *testing.T) {
			w := newPopulatedNodePair(t)
			w.commitsBeforeLeaderLoss = 4
			broken := w.sendWithIdempotencyKey(0, e, "key")
			require.Equal(t, http.StatusServiceUnavailable, broken.Status, broken.Body)
			w.editAllObjects()
			w.mustSend(restCall("PUT", configsPath+"/c0", items[0])) // the retry has one item fewer to write
			done := w.sendWithIdempotencyKey(1, e, "key")
			require.Equal(t, http.StatusOK, done.Status, done.Body)
			require.Contains(t, done.Body, ":39", "all that are left")
			w.editAllObjects()
			w.requireReplay(e, "key", done, false, "after edits")
		})
	}
}

func TestKillAll_ReturnsEndedRollouts(t *testing.T) {
	w := newPopulatedNodePair(t)
	w.mustSend(restCall("POST", flagsPath, apitest.BoolFlagServing("fresh", "off")))
	release := strings.NewReplacer("checkout", "fresh", `"off"`, `"on"`).Replace(rolloutPlanJSON)
	start := func(plan string) string {
		return apitest.JSONField(t, w.mustSend(restCall("POST", "/rollouts", plan)).Body, "rollout", "id").(string)
	}
	w.mustSend(restCall("POST", flagsPath, apitest.BoolFlagServing("other", "off")))
	w.mustSend(restCall("POST", "/rollouts/"+start(strings.ReplaceAll(release, "fresh", "other"))+"/abort", ""))
	live := start(release)
	for range 2 {
		got := w.sendWithIdempotencyKey(0, connectCall("RolloutService/KillAll", `{"environment":"dev","reason":"r"}`), "key")
		require.Equal(t, []any{live}, apitest.JSONField(t, got.Body, "ended"))
	}
}
