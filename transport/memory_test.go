package transport_test

import (
	"fmt"
	"runtime/debug"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
)

func TestAFullServerRefusesLargeRequestsAndTakesSmallOnes(t *testing.T) {
	n := newNode(t)
	before := debug.SetMemoryLimit(4 << 20) // a server plans with the limit that it starts under
	web, _ := serve(t, n)
	debug.SetMemoryLimit(before)
	flags := func(count int, operator, values string) *hoistv1.ApplyRequest {
		m := &hoistv1.Manifest{}
		for i := range count {
			m.Flags = append(m.Flags, fmt.Appendf(nil, `{"key":"f%d","type":"number","variants":[{"key":"on","value":1}],"default":{"variant":"on"},`+
				`"rules":[{"id":"a","if":[{"attribute":"a","operator":%q,"values":[%s]}],"then":{"variant":"on"}}]}`, i, operator, values))
		}
		return &hoistv1.ApplyRequest{Manifest: m, Write: &hoistv1.WriteOptions{RequestId: "the-same"}}
	}
	index := n.store.State().Index()
	for when, request := range map[string]*hoistv1.ApplyRequest{
		"while it arrives":     flags(20_000, "in", "1"),
		"before it is decoded": flags(20, "in", strings.Repeat("1,", 9000)+"no JSON"),
		"before it is written": flags(1000, "matches", `"a{200}"`),
	} {
		t.Run(when, func(t *testing.T) {
			for _, how := range [][]connect.ClientOption{nil, {connect.WithProtoJSON()}, {connect.WithSendGzip()}, {connect.WithGRPCWeb()}} {
				_, err := hoistv1connect.NewManifestServiceClient(web.Client(), web.URL, how...).Apply(t.Context(), request)
				requireError(t, err, connect.CodeResourceExhausted, "TOO_LARGE")
				require.ErrorContains(t, err, "send less at once")
			}
		})
	}
	require.Equal(t, index, n.store.State().Index(), "nothing is in the log")
	c := connectTo(t, web.URL)
	_, err := c.Manifests.Apply(t.Context(), flags(100, "in", "1"))
	require.NoError(t, err)
	_, err = c.Flags.Kill(t.Context(), &hoistv1.KillRequest{Key: "f1"})
	require.NoError(t, err)

	for i := range 2500 {
		n.put(t, fmt.Sprintf(`{"key":"c%d","kind":"config","type":"number","value":1}`, i))
	}
	promotions := hoistv1connect.NewPromotionServiceClient(web.Client(), web.URL)
	promote := &hoistv1.CreatePromotionRequest{SourceEnvironment: "dev", TargetEnvironment: "staging", PromotionType: "FULL", Validate: true}
	_, err = promotions.Create(t.Context(), promote)
	requireError(t, err, connect.CodeResourceExhausted, "TOO_LARGE")
	promote.PromotionType, promote.KeyPatterns = "PATTERN", []string{"f*"}
	_, err = promotions.Create(t.Context(), promote)
	require.NoError(t, err)
}
