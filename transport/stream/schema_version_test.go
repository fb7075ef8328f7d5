package stream_test

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/stream"
)

// summarizeRecords summarizes each record of a frame: its body, "form N" if the body is omitted, or "gone" for a removal.
func summarizeRecords(m *hoistv1.FollowResponse) map[string]string {
	out := map[string]string{}
	for _, r := range slices.Concat(m.GetSnapshot().GetRecords(), m.GetDifference().GetUpserts()) {
		out[r.GetKey()] = string(r.GetBody())
		if r.GetForm() != 0 {
			out[r.GetKey()] = fmt.Sprint("form ", r.GetForm())
		}
	}
	for _, r := range m.GetDifference().GetRemovals() {
		out[r.GetKey()] = "gone"
	}
	return out
}

// Each subscriber gets the records that its format supports, and never a flag without its segments and prerequisites.
func TestHub_FiltersRecordsBySubscriberSchemaVersion(t *testing.T) {
	const (
		head  = `"type":"boolean","enabled":true,"variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off"`
		newer = `"if":[{"attribute":"plan","operator":"share","values":["20%"],"salt":"s"}]`
		on    = `,"default":{"variant":"on"}}`
		off   = `,"default":{"variant":"off","label":"kill"}}`
	)
	const newest = evaluator.NewestSchemaVersion
	synctest.Test(t, func(t *testing.T) {
		s := newFakeEnvironment()
		h := s.newHub()
		defer h.Close()
		put := func(flags, segments []string) {
			now := s.live.Snapshot()
			c := evaluator.Changes{Revision: now.Revision() + 1}
			for _, text := range flags {
				f, err := evaluator.DecodeFlag([]byte(text))
				require.NoError(t, err)
				compiled, err := evaluator.Compile(f)
				require.NoError(t, err)
				c.Flags = append(c.Flags, compiled)
			}
			for _, text := range segments {
				g, err := evaluator.DecodeSegment([]byte(text))
				require.NoError(t, err)
				compiled, err := evaluator.CompileSegment(g)
				require.NoError(t, err)
				c.Segments = append(c.Segments, compiled)
			}
			s.live.Publish(now.With(c))
		}
		permission := `{"key":"asks",` + head +
			`,"rules":[{"id":"a","if":[{"operator":"segment","values":["group"]}],"then":{"variant":"off"}}]` + on
		needs := `{"key":"needs",` + head + `,"prerequisites":[{"flag":"newer","variants":["on"]}]` + on
		group, newerGroup := `{"key":"group","include":["a"]}`, `{"key":"group","include":["a"],"rules":[{`+newer+`}]}`
		plain := `{"key":"plain",` + head + on
		newerFlag := `{"key":"newer",` + head + `,"rules":[{"id":"a",` + newer + `,"then":{"variant":"off"}}]` + on
		put([]string{permission, needs, plain, `{"key":"newer",` + head + on}, []string{group})

		followers := map[uint32]*stream.Cursor{}
		for _, schemaVersion := range []uint32{1, newest} {
			c, err := h.Follow(t.Context(), stream.Request{Environment: "dev", SchemaVersion: schemaVersion})
			require.NoError(t, err)
			defer c.Close()
			require.Len(t, summarizeRecords(decodeFrame(t, nextFrame(t, c))), 5)
			require.NotNil(t, decodeFrame(t, nextFrame(t, c)).GetProgress())
			followers[schemaVersion] = c
		}
		hear := func(want map[uint32]map[string]string) {
			t.Helper()
			for schemaVersion, c := range followers {
				m := decodeFrame(t, nextFrame(t, c))
				for m.GetProgress() != nil {
					m = decodeFrame(t, nextFrame(t, c))
				}
				got := summarizeRecords(m)
				for key, body := range want[schemaVersion] {
					require.Equal(t, body, got[key], "%s in form %d", key, schemaVersion)
				}
				require.Len(t, got, len(want[schemaVersion]), "form %d: %v", schemaVersion, got)
			}
		}
		const left = "form 3" // that of the operator share
		put([]string{newerFlag}, nil)
		hear(map[uint32]map[string]string{
			1: {"newer": left, "needs": left}, newest: {"newer": newerFlag},
		})
		put(nil, []string{newerGroup})
		hear(map[uint32]map[string]string{
			1: {"group": left, "asks": left}, newest: {"group": newerGroup},
		})
		time.Sleep(11 * time.Second)                   // until the shared snapshot is rebuilt
		for _, schemaVersion := range []uint32{0, 1} { // a new subscriber gets the same records
			c, err := h.Follow(t.Context(), stream.Request{Environment: "dev", SchemaVersion: schemaVersion})
			require.NoError(t, err)
			got := summarizeRecords(decodeFrame(t, nextFrame(t, c)))
			require.Equal(t, plain, got["plain"])
			require.Len(t, got, 5)
			c.Close()
		}
		killed := `{"key":"newer",` + head + off
		put([]string{killed}, nil)
		hear(map[uint32]map[string]string{
			1: {"newer": killed, "needs": needs}, newest: {"newer": killed},
		})
		disabled := `{"key":"asks","type":"boolean","variants":[{"key":"on","value":true},{"key":"off","value":false}],"off":"off"`
		rest := `,"rules":[{"id":"a",` + newer + `,"then":{"variant":"off"}}]`
		put([]string{disabled + rest + on}, nil)
		hear(map[uint32]map[string]string{1: {"asks": disabled + on}, newest: {"asks": disabled + rest + on}})
		put(nil, []string{group})
		hear(map[uint32]map[string]string{1: {"group": group}, newest: {"group": group}})
		tried := `{"key":"plain",` + head + `,"rules":[{"id":"x",` + newer + `,"then":{"variant":"off","label":"experiment/x"}}]` + on
		put([]string{tried}, nil)
		hear(map[uint32]map[string]string{1: {"plain": plain}, newest: {"plain": tried}})
	})
}
