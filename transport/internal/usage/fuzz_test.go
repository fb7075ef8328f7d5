package usage_test

import (
	"log/slog"
	"math"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/internal/nodetest"
	"github.com/hoistflags/hoist/transport/internal/peers"
	"github.com/hoistflags/hoist/transport/internal/usage"
)

// fuzzFixture opens stores in memory, for an environment with the flag checkout.
type fuzzFixture struct {
	node *nodetest.Node
	env  *fsm.Environment
}

func newFuzzFixtureWithCheckout(f *testing.F) fuzzFixture {
	n := nodetest.NewNode(f)
	n.PutFlagJSON(f, nodetest.BoolFlagServing("checkout", "on"))
	env, _ := n.Store.State().Environment(nodetest.DevScope.Tenant, nodetest.DevScope.Environment)
	return fuzzFixture{n, env}
}

func (f fuzzFixture) openStore(files map[string][]byte) *usage.Store {
	return usage.OpenWithFiles(usage.Config{State: f.node.Store.State, Peers: &peers.Local{}, Logger: slog.New(slog.DiscardHandler)}, files)
}

// listUsage returns all usage, and requires that it can be sent to a client.
func (f fuzzFixture) listUsage(t *testing.T, s *usage.Store) *hoistv1.ListUsageResponse {
	t.Helper()
	response := s.List(t.Context(), f.env, usage.Query{
		Window: 3 * day, Flags: true, Keys: []string{"checkout"}, UnknownKeys: true, Attributes: true,
	})
	_, err := protojson.Marshal(response)
	require.NoError(t, err)
	return response
}

func firstFlagEvaluations(r *hoistv1.ListUsageResponse) uint64 {
	return r.GetFlags()[0].GetEvaluations()
}

func saturatingSum(a, b uint64) uint64 { return a + min(b, math.MaxUint64-a) }

func requireSameUsage(t *testing.T, want, got *hoistv1.ListUsageResponse) {
	t.Helper()
	if !proto.Equal(want, got) {
		t.Fatalf("want %v\ngot  %v", want, got)
	}
}

func sampleBatch() *hoistv1.UsageBatch {
	return batchWithSessionAndSequence("session", 1, applicationEvaluationCount("shop", "checkout", "on", 300),
		applicationEvaluationCount("", "*", "subscription", 0), &hoistv1.ApplicationUsage{
			Application: "web\u202e\n", ClientToken: true, DroppedEvaluations: 1,
			Counts:      []*hoistv1.VariantCount{{Flag: "checkout", Variant: "not a key", Count: 1 << 63}, {Flag: "deleted", Count: 2}},
			UnknownKeys: []*hoistv1.UnknownKeyCount{{Key: "chekout", Count: 3}},
			Attributes:  []*hoistv1.ContextAttribute{{Name: "plan", Types: []string{"string", "date"}}},
		})
}

// FuzzReport checks that a batch counts exactly once, directly or through an edge, that its names become short and printable, and that a
// restart changes nothing.
func FuzzReport(f *testing.F) {
	x := newFuzzFixtureWithCheckout(f)
	retried := batchWithSessionAndSequence("edge", 7, applicationEvaluationCount("shop", "checkout", "on", math.MaxUint64),
		applicationEvaluationCount("shop", "checkout", "off", 1))
	retried.Retry, retried.AgeMs, retried.Includes = true, 90_000, []*hoistv1.UsageBatchId{{Session: "sdk", Sequence: 2}}
	for _, batch := range []*hoistv1.UsageBatch{sampleBatch(), retried} {
		data, err := proto.Marshal(batch)
		require.NoError(f, err)
		f.Add(data)
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		batch := &hoistv1.UsageBatch{}
		if proto.Unmarshal(data, batch) != nil {
			return
		}
		// The handler rejects a batch without a sequence.
		batch.Id = &hoistv1.UsageBatchId{Session: batch.GetId().GetSession(), Sequence: max(batch.GetId().GetSequence(), 1)}
		var evaluations uint64
		for _, u := range batch.GetApplications() {
			for _, c := range u.GetCounts() {
				if c.GetFlag() == "checkout" {
					evaluations = saturatingSum(evaluations, c.GetCount())
				}
			}
		}
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(30 * time.Minute) // the age of a batch has no effect at the start of an hour
			files := map[string][]byte{}
			s := x.openStore(files)
			require.NoError(t, s.Accept(t.Context(), nodetest.DevScope, batch))
			first := x.listUsage(t, s)
			require.Equal(t, evaluations, firstFlagEvaluations(first))
			requirePrintableNames(t, first)

			s.Close()
			s = x.openStore(files)
			require.NoError(t, s.Accept(t.Context(), nodetest.DevScope, batch))
			if len(data) < 400 { // too short for a limit, at which the order of a merge decides which names are kept
				requireSameUsage(t, first, x.listUsage(t, s))
			}
			require.Equal(t, evaluations, firstFlagEvaluations(x.listUsage(t, s)))

			batch.Retry, s = false, x.openStore(map[string][]byte{}) // an edge forwards a retry unchanged
			relay := usage.NewRelay(evaluator.NewLive(x.env.Snapshot()), nil)
			require.NoError(t, usage.Relays{nodetest.DevScope: relay}.Accept(t.Context(), nodetest.DevScope, batch))
			for aggregated, _ := relay.Take(); aggregated != nil; aggregated, _ = relay.Take() {
				require.NoError(t, s.Accept(t.Context(), nodetest.DevScope, aggregated))
			}
			require.Equal(t, evaluations, firstFlagEvaluations(x.listUsage(t, s)))
		})
	})
}

func requirePrintableNames(t *testing.T, r *hoistv1.ListUsageResponse) {
	t.Helper()
	check := func(name string, limit int) {
		if len(name) > limit || !utf8.ValidString(name) || strings.ContainsFunc(name, isUnprintable) {
			t.Fatalf("%q is not a printable name of at most %d bytes", name, limit)
		}
	}
	for _, u := range r.GetFlags()[0].GetApplications() {
		check(u.GetApplication(), 128)
	}
	for variant := range r.GetFlags()[0].GetVariants() {
		check(variant, 128)
	}
	for _, u := range r.GetUnknownKeys() {
		check(u.GetKey(), 256)
	}
	for _, a := range r.GetAttributes() {
		check(a.GetName(), 128)
	}
}

func isUnprintable(r rune) bool {
	return unicode.In(r, unicode.Cc, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

// FuzzFiles opens a store on an arbitrary hour file, day file and status file, as if their checksums were valid. Queries must have a valid
// response, the store must continue to count, and it must report the counts that it loses.
func FuzzFiles(f *testing.F) {
	x := newFuzzFixtureWithCheckout(f)
	dir := usage.DirectoryOf(x.env)
	hourFile, dayFile := dir+"/hour-2000-01-03T00", dir+"/day-2000-01-01"
	flag, _ := x.env.Flag("checkout")
	start := time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // of a synctest bubble
	f.Add(uint8(0), usage.SampleFile(start.Add(2*day), time.Hour, flag, sampleBatch()))
	f.Add(uint8(1), usage.SampleFile(start, day, flag, sampleBatch()))
	f.Add(uint8(2),
		[]byte(
			`{"StartedMs":946684800000,"Preexisting":99,"Saved":946857000,"Running":true,"Losses":[{"From":946684800,"To":946688400}],"Sessions":"AQI="}`,
		))
	f.Add(uint8(2), []byte(`{"StartedMs":946684800000000000,"Preexisting":99}`))
	f.Add(uint8(2), []byte(`{"Losses":[{"To":946688400000000}]}`))
	f.Add(uint8(2), []byte(`{"Saved":-946857000000,"Running":true}`))
	f.Add(uint8(0), []byte{1})
	f.Fuzz(func(t *testing.T, choice uint8, data []byte) {
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(2 * day)
			reportsLoss := func(r *hoistv1.ListUsageResponse) bool {
				return slices.Contains(coverageGaps(t, r.GetCoverage()), "lost local")
			}
			name := []string{hourFile, dayFile, "status"}[choice%3]
			files := map[string][]byte{name: data}
			s := x.openStore(files)
			before := x.listUsage(t, s)
			for _, response := range []proto.Message{
				s.Get(t.Context(), x.env, flag, time.Hour, time.Minute),
				s.List(t.Context(), x.env, usage.Query{Window: 3 * day, Flags: true}),
			} {
				_, err := protojson.Marshal(response)
				require.NoError(t, err)
			}

			require.NoError(
				t,
				s.Accept(t.Context(), nodetest.DevScope,
					batchWithSessionAndSequence("shop", math.MaxUint64, applicationEvaluationCount("shop", "checkout", "on", 1))),
			)
			s.Close()
			after := x.listUsage(t, x.openStore(files))
			if name == hourFile && !usage.IsBlock(data) { // it was replaced, even if the first query skipped the invalid record
				require.EqualValues(t, 1, firstFlagEvaluations(after))
				require.True(t, reportsLoss(after))
				return
			}
			require.Equal(t, saturatingSum(firstFlagEvaluations(before), 1), firstFlagEvaluations(after))
			require.Equal(t, reportsLoss(before), reportsLoss(after))
		})
	})
}
