package transport_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

// nodePair are two nodes that share one log. While held, a proposal commits only when a second one is waiting, so two concurrent calls have
// both been validated before either is applied.
type nodePair struct {
	t    *testing.T
	urls [2]string

	mu                      sync.Mutex
	partnerArrived          *sync.Cond
	held                    bool
	waitingProposals        int // proposals that are waiting for a partner
	pairedProposals         int // pairs of proposals that have met
	stores                  [2]*fsm.Store
	index                   uint64
	keyCounter              int // counter for the idempotency keys of setup requests
	commitsBeforeLeaderLoss int // proposals that commit before the leader is lost; 0: all
}

// pairedNode is one of the two nodes.
type pairedNode struct {
	*nodePair
	store *fsm.Store
}

func newNodePair(t *testing.T) *nodePair {
	w := &nodePair{t: t, stores: [2]*fsm.Store{fsm.NewStore(), fsm.NewStore()}}
	w.partnerArrived = sync.NewCond(&w.mu)
	for i, store := range w.stores {
		server, err := transport.NewCore(transport.Config{
			Store: store, Node: pairedNode{w, store}, NoAuth: true, Calendars: apitest.MidnightCalendar{}, Plans: apitest.JSONPlans{},
			Notifications: newPermissiveTargetConfig(t),
		})
		require.NoError(t, err)
		web := httptest.NewServer(server)
		w.urls[i] = web.URL
		t.Cleanup(func() { require.NoError(t, server.Close()); web.Close() })
	}
	for _, c := range fsm.BootstrapCommands("s1", apitest.ClusterID, apitest.Epoch) {
		command, err := fsm.EncodeCommand(c)
		require.NoError(t, err)
		_, err = pairedNode{w, w.stores[0]}.Propose(t.Context(),
			&fsm.Proposal{Actor: model.Actor{Kind: model.ActorSystem}, Command: command})
		require.NoError(t, err)
	}
	return w
}

// Propose applies the entry on both nodes and returns the result of this one.
func (n pairedNode) Propose(_ context.Context, p *fsm.Proposal) (fsm.Receipt, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.held {
		if n.waitingProposals++; n.waitingProposals == 2 {
			n.waitingProposals = 0
			n.pairedProposals++
			n.partnerArrived.Broadcast()
		} else {
			for pairs := n.pairedProposals; n.pairedProposals == pairs && n.held; {
				n.partnerArrived.Wait()
			}
		}
	}
	if n.commitsBeforeLeaderLoss > 0 {
		if n.commitsBeforeLeaderLoss--; n.commitsBeforeLeaderLoss == 0 {
			return fsm.Receipt{}, &model.Error{Kind: model.KindUnknownOutcome, Op: "propose", Detail: "the leader is gone"}
		}
	}
	stamped := *p
	stamped.At = time.Now().UnixMilli()
	n.index++
	var out fsm.Outcome
	for _, store := range n.stores {
		o := store.Apply([]fsm.Entry{{Index: n.index, Term: 1, Data: stamped.Encode()}})[0]
		if store == n.store {
			out = o
		}
	}
	return out.Receipt, out.Err
}

func (n pairedNode) ReadIndex(context.Context) (uint64, error) { return n.store.State().Index(), nil }

func (n pairedNode) Age() time.Duration { return 0 }

func (p *nodePair) holdProposals(held bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.held, p.waitingProposals = held, 0
	p.partnerArrived.Broadcast()
}

// sendToNode calls one node, as the operator ann unless the headers specify another.
func (p *nodePair) sendToNode(node int, method, path, body string, headers ...string) apitest.Response {
	return apitest.Do(p.t, method, p.urls[node]+"/api/v1"+path, body,
		append([]string{"X-Tenant-ID", "default", "X-User-ID", "ann"}, headers...)...)
}

// callConcurrently makes two concurrent calls to the given nodes.
func (p *nodePair) callConcurrently(nodes [2]int, call func(node, which int)) {
	p.holdProposals(true)
	defer p.holdProposals(false)
	var both sync.WaitGroup
	for which, node := range nodes {
		both.Go(func() { call(node, which) })
	}
	both.Wait()
}

func (p *nodePair) createCheckoutSpareAndStaff() {
	for _, f := range []string{apitest.CheckoutFlagJSON, strings.ReplaceAll(apitest.CheckoutFlagJSON, "checkout", "spare")} {
		require.Equal(p.t, 201, p.sendToNode(0, "POST", "/config/feature-flags?environment=dev", f).Status)
	}
	require.Equal(p.t, 201, p.sendToNode(0, "POST", "/config/segments?environment=dev", `{"key":"staff","include":["u1"]}`).Status)
}

// createDevToStagingPromotion creates a promotion, performs the given actions on it and returns its path.
func (p *nodePair) createDevToStagingPromotion(actions ...string) string {
	made := p.sendToNode(0, "POST", "/config/promotions", apitest.PromotionBody("dev", "staging", "FULL", ""))
	require.Equal(p.t, 201, made.Status, made.Body)
	at := "/config/promotions/" + apitest.JSONField(p.t, made.Body, "promotionId").(string)
	for _, action := range actions {
		user := "ann"
		if action == "approve" {
			user = "bob"
		}
		done := p.sendToNode(0, "POST", at+"/"+action, "", "X-User-ID", user)
		require.Equal(p.t, 200, done.Status, done.Body)
	}
	return at
}

const futureScheduleBody = `{"scheduledAt":"2190-12-24T18:00:00Z"}`

// Two concurrent calls with the same Idempotency-Key and body, on one node or two, execute once and get the same response. So does a third
// call after later writes.
func TestIdempotency_ConcurrentDuplicatesExecuteOnce(t *testing.T) {
	big := []string{}
	for i := range 40 {
		big = append(big, fmt.Sprintf(`{"key":"c%d","kind":"config","type":"string","value":%q}`, i, strings.Repeat("v", 8<<10)))
	}
	action := func(name, user, body string, before ...string) func(w *nodePair) (string, string, string, string) {
		return func(w *nodePair) (string, string, string, string) {
			return "POST", w.createDevToStagingPromotion(before...) + "/" + name, body, user
		}
	}
	plain := func(method, path, body string) func(*nodePair) (string, string, string, string) {
		return func(*nodePair) (string, string, string, string) { return method, path, body, "ann" }
	}
	undo := func(w *nodePair, path string) {
		w.sendToNode(0, "POST", path[:strings.LastIndex(path, "/")]+"/rollback", `{}`, "X-User-ID", "cid")
	}
	touch := func(w *nodePair, _ string) {
		w.sendToNode(0, "PUT", "/config/feature-flags/checkout?environment=dev",
			strings.Replace(apitest.CheckoutFlagJSON, `"enabled":true`, `"enabled":false,"name":"other"`, 1))
		w.sendToNode(0, "PUT", "/config/segments/staff?environment=dev", `{"key":"staff","include":["u2"]}`)
	}
	for name, c := range map[string]struct {
		call   func(w *nodePair) (method, path, body, user string)
		later  func(w *nodePair, path string) // changes the object before the third call; may be nil
		status int
	}{
		"create": {
			plain("POST", "/config/feature-flags?environment=dev", strings.ReplaceAll(apitest.CheckoutFlagJSON, "checkout", "fresh")),
			touch, 201,
		},
		"put a new one": {
			plain("PUT", "/config/feature-flags/fresh?environment=dev", strings.ReplaceAll(apitest.CheckoutFlagJSON, "checkout", "fresh")),
			touch, 201,
		},
		"put": {
			plain("PUT", "/config/feature-flags/checkout?environment=dev",
				strings.Replace(apitest.CheckoutFlagJSON, `"enabled":true`, `"enabled":true,"name":"n"`, 1)), touch, 200,
		},
		"put a segment":  {plain("PUT", "/config/segments/staff?environment=dev", `{"key":"staff","include":["u1","u3"]}`), touch, 200},
		"toggle":         {plain("POST", "/config/feature-flags/checkout/toggle?environment=dev", ""), touch, 200},
		"kill":           {plain("POST", "/config/feature-flags/checkout/kill?environment=dev", `{"reason":"r"}`), nil, 200},
		"delete":         {plain("DELETE", "/config/feature-flags/spare?environment=dev", ""), touch, 200},
		"staged import":  {plain("POST", "/config/configs/import?environment=dev", `{"items":[`+strings.Join(big, ",")+`]}`), touch, 200},
		"environment":    {plain("POST", "/config/environments", `{"key":"qa"}`), touch, 201},
		"ask for toggle": {plain("POST", "/config/approvals/flags/checkout/toggle?environment=dev", `{"justification":"j"}`), touch, 201},
		"schedule": {plain("POST", "/config/schedules/one-time", `{"flagId":"checkout","environment":"dev","name":"x","action":"DISABLE",
			"startTime":"2190-12-24T18:00","timezone":"Europe/Berlin"}`), nil, 201},
		"promotion":          {plain("POST", "/config/promotions", apitest.PromotionBody("dev", "staging", "FULL", "")), nil, 201},
		"validate":           {action("validate", "ann", ""), nil, 200},
		"approve":            {action("approve", "bob", `{"comment":"good"}`, "validate"), nil, 200},
		"reject":             {action("reject", "bob", `{"comment":"bad"}`, "validate"), nil, 200},
		"execute":            {action("execute", "ann", "", "validate", "approve"), undo, 200},
		"schedule promotion": {action("schedule", "ann", futureScheduleBody, "validate", "approve"), nil, 200},
		"rollback":           {action("rollback", "ann", "", "validate", "approve", "execute"), nil, 200},
	} {
		for topology, nodes := range map[string][2]int{"one node": {0, 0}, "two nodes": {0, 1}} {
			t.Run(name+" at "+topology, func(t *testing.T) {
				w := newNodePair(t)
				w.createCheckoutSpareAndStaff()
				method, path, body, user := c.call(w)
				before, _ := w.stores[0].State().AuditHead()
				headers := []string{"Idempotency-Key", "k", "X-User-ID", user}
				var got [2]apitest.Response
				w.callConcurrently(nodes, func(node, which int) { got[which] = w.sendToNode(node, method, path, body, headers...) })
				requireSameResponse(t, c.status, got[0], got[1])
				require.NotEqual(t, got[0].Header.Get("Idempotent-Replay"), got[1].Header.Get("Idempotent-Replay"), "one of them happened")
				rows := w.stores[0].State().Audit(before, 1000)
				require.NotEmpty(t, rows)
				seen := map[string]bool{}
				for _, row := range rows {
					require.Equal(t, rows[0].Index, row.Index, "one entry has all the effect")
					require.False(t, seen[row.Verb+row.Target], "%s %s: one row for one effect", row.Verb, row.Target)
					seen[row.Verb+row.Target] = true
				}
				require.Equal(t, got[0].Header.Get("Hoist-Revision"), fmt.Sprint(rows[0].Index))
				require.Equal(t, w.stores[0].State().FullHash(), w.stores[1].State().FullHash())
				if c.later != nil {
					c.later(w, path)
				}
				third := w.sendToNode(1, method, path, body, headers...)
				requireSameResponse(t, c.status, got[0], third)
				require.Equal(t, "true", third.Header.Get("Idempotent-Replay"))
			})
		}
	}
}

func requireSameResponse(t *testing.T, status int, a, b apitest.Response) {
	t.Helper()
	require.Equal(t, status, a.Status, a.Body)
	require.Equal(t, status, b.Status, b.Body)
	require.JSONEq(t, a.Body, b.Body)
	for _, name := range []string{"Hoist-Epoch", "Hoist-Revision", "ETag", "Location", "Idempotency-Key"} {
		require.Equal(t, a.Header.Get(name), b.Header.Get(name), name)
	}
}

// The same key with a different body is rejected even while the first call is in flight, in either order.
func TestIdempotency_RejectsDifferentBodyForKeyInFlight(t *testing.T) {
	for topology, nodes := range map[string][2]int{"one node": {0, 0}, "two nodes": {0, 1}} {
		t.Run(topology, func(t *testing.T) {
			w := newNodePair(t)
			w.createCheckoutSpareAndStaff()
			at := w.createDevToStagingPromotion("validate", "approve")
			for _, c := range []struct {
				path   string
				bodies [2]string
			}{
				{"/config/feature-flags/checkout/kill?environment=dev", [2]string{`{"reason":"one"}`, `{"reason":"other"}`}},
				{at + "/schedule", [2]string{futureScheduleBody, `{"scheduledAt":"2190-12-25T18:00:00Z"}`}},
			} {
				before, _ := w.stores[0].State().AuditHead()
				var got [2]apitest.Response
				w.callConcurrently(nodes, func(node, which int) {
					got[which] = w.sendToNode(node, "POST", c.path, c.bodies[which], "Idempotency-Key", "k")
				})
				if got[0].Status != http.StatusOK {
					got[0], got[1] = got[1], got[0]
				}
				require.Equal(t, http.StatusOK, got[0].Status, got[0].Body)
				require.Equal(t, http.StatusUnprocessableEntity, got[1].Status, got[1].Body)
				require.Equal(t, "VAL_REQUEST_REUSED", apitest.JSONField(t, got[1].Body, "code"))
				require.Len(t, w.stores[0].State().Audit(before, 10), 1)
			}
		})
	}
}

// Over Connect the caller supplies the request ID, with the same guarantee.
func TestIdempotency_ConcurrentDuplicatesOverConnect(t *testing.T) {
	for topology, nodes := range map[string][2]int{"one node": {0, 0}, "two nodes": {0, 1}} {
		t.Run(topology, func(t *testing.T) {
			w := newNodePair(t)
			w.createCheckoutSpareAndStaff()
			id := strings.TrimPrefix(w.createDevToStagingPromotion("validate"), "/config/promotions/")
			before, _ := w.stores[0].State().AuditHead()
			write := &hoistv1.WriteOptions{RequestId: fsm.NewRequestID(time.Now().UnixMilli(), [16]byte{1})}
			var got [2]*hoistv1.MovePromotionResponse
			approve := func(node int, comment string) (*hoistv1.MovePromotionResponse, error) {
				ctx, call := connect.NewClientContext(t.Context())
				call.RequestHeader().Set("X-User-ID", "bob")
				return hoistv1connect.NewPromotionServiceClient(http.DefaultClient, w.urls[node]).Move(ctx,
					&hoistv1.MovePromotionRequest{Id: id, Move: "approve", Comment: comment, Write: write})
			}
			errs := [2]error{}
			w.callConcurrently(nodes, func(node, which int) { got[which], errs[which] = approve(node, "good") })
			require.NoError(t, errs[0])
			require.NoError(t, errs[1])
			require.NotEqual(t, got[0].GetReceipt().GetReplayed(), got[1].GetReceipt().GetReplayed())
			alike := func(m *hoistv1.MovePromotionResponse) string {
				m = proto.CloneOf(m)
				m.Receipt.Replayed, m.Receipt.Effect = false, nil
				text, err := json.Marshal(m)
				require.NoError(t, err)
				return string(text)
			}
			require.JSONEq(t, alike(got[0]), alike(got[1]))
			require.Equal(t, string(fsm.ChangeApproved), got[0].GetPromotion().GetStatus())
			require.Len(t, w.stores[0].State().Audit(before, 10), 1)

			require.Equal(t, 200, w.sendToNode(0, "POST", "/config/promotions/"+id+"/execute", "").Status)
			again, err := approve(nodes[1], "good")
			require.NoError(t, err)
			require.Equal(t, string(fsm.ChangeApproved), again.GetPromotion().GetStatus(), "as that request left it")
			require.Nil(t, again.GetPromotion().GetExecutedAt())
			_, err = approve(nodes[1], "other")
			require.Equal(t, connect.CodeInvalidArgument, connect.CodeOf(err), err)
		})
	}
}

// The response to a retry does not reflect later actions on the change request.
func TestIdempotency_RetryReturnsChangeAsOfAction(t *testing.T) {
	w := newNodePair(t)
	w.createCheckoutSpareAndStaff()
	at := w.createDevToStagingPromotion()
	responses := map[string]apitest.Response{}
	steps := []struct{ action, user, body, status string }{
		{"validate", "ann", "", "VALIDATED"}, {"approve", "bob", "", "APPROVED"}, {"schedule", "ann", futureScheduleBody, "SCHEDULED"},
		{"approve", "cid", "", "SCHEDULED"},
	}
	for _, s := range steps {
		got := w.sendToNode(0, "POST", at+"/"+s.action, s.body, "X-User-ID", s.user, "Idempotency-Key", s.user)
		require.Equal(t, s.status, apitest.JSONField(t, got.Body, "status"), got.Body)
		responses[s.action+s.user] = got
	}
	require.Equal(t, 200, w.sendToNode(0, "DELETE", at, "").Status)
	for _, s := range steps {
		again := w.sendToNode(1, "POST", at+"/"+s.action, s.body, "X-User-ID", s.user, "Idempotency-Key", s.user)
		require.Equal(t, s.status, apitest.JSONField(t, again.Body, "status"))
		for _, name := range []string{"approvals", "requiredApprovals", "revision", "executedAt", "reason", "scheduledAt", "validation"} {
			var was, is map[string]any
			require.NoError(t, json.Unmarshal([]byte(responses[s.action+s.user].Body), &was))
			require.NoError(t, json.Unmarshal([]byte(again.Body), &is))
			require.Equal(t, was[name], is[name], "%s after %s", name, s.action)
		}
	}
}
