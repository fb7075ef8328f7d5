package transport_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"connectrpc.com/connect"
	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	flagdv1 "github.com/hoistflags/hoist/transport/api/hoist/flagd/v1"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/internal/apitest"
)

func hundredByteKeys(prefix string, count int) (keys []string) {
	for i := range count {
		keys = append(keys, fmt.Sprintf("%s%099d", prefix, i))
	}
	return keys
}

// flagsOmittedForFlagd connects a flagd provider to server b, and returns the flags that it does not get.
func (f *fleet) flagsOmittedForFlagd(t *testing.T) []string {
	stream, err := connect.NewClient[flagdv1.SyncRequest, flagdv1.SyncResponse](f.network.httpClient,
		"http://b/flagd.sync.v1.FlagSyncService/SyncFlags").CallServerStream(t.Context(), connect.NewRequest(&flagdv1.SyncRequest{}))
	require.NoError(t, err)
	defer stream.Close()
	require.True(t, stream.Receive(), stream.Err())
	var document struct{ HoistLeftOut map[string]string }
	require.NoError(t, json.Unmarshal([]byte(stream.Msg().GetFlagConfiguration()), &document))
	return slices.Sorted(maps.Keys(document.HoistLeftOut))
}

func TestWarnings_NameEachFlagBeyondTheSizeLimit_Long(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		f.startServerWithConfig("b", nil)
		flagOfSegment := func(key string) string {
			return flagServingOff(key, ruleServingOnIf(`{"operator":"segment","values":["paying"]}`))
		}
		f.node.Write(t,
			fsm.PutSegment{Scope: apitest.DevScope, Segment: &evaluator.Segment{Key: "paying", Include: hundredByteKeys("a", 1000)}})
		for i := range 36 {
			f.node.PutFlagJSON(t, flagOfSegment(fmt.Sprintf("premium-%02d", i)))
		}
		omitted := f.flagsOmittedForFlagd(t)
		require.Empty(t, f.putFlagAndGetWarnings(flagOfSegment("x-fits")))
		requireNamed := func(warnings []string, atLeast int) {
			t.Helper()
			now, text := f.flagsOmittedForFlagd(t), strings.Join(warnings, "\n")
			require.GreaterOrEqual(t, len(now)-len(omitted), atLeast)
			require.Contains(t, text, "exceed the 3.75 MiB that flagd clients accept")
			for i := range 36 {
				key := fmt.Sprintf("premium-%02d", i)
				require.Equal(t, slices.Contains(now, key) && !slices.Contains(omitted, key), strings.Contains(text, key), "%s in %s",
					key, text)
			}
			omitted = now
		}
		requireNamed(append(f.putFlagAndGetWarnings(flagOfSegment("y")), f.putFlagAndGetWarnings(flagOfSegment("z"))...), 1)

		var warnings []string
		for i := range 4 {
			warnings = append(warnings, f.putFlagAndGetWarnings(
				fmt.Sprintf(`{"key":"text-%d","kind":"config","type":"object","value":{"a":%q}}`, i, strings.Repeat("x", 30_000)))...)
		}
		requireNamed(warnings, 1)

		addMembers := func(count int, dryRun bool) []string {
			done, err := hoistv1connect.NewSegmentServiceClient(f.network.httpClient, "http://a").EditMembers(t.Context(),
				&hoistv1.EditMembersRequest{Key: "paying", Add: hundredByteKeys("b", count), Write: &hoistv1.WriteOptions{DryRun: dryRun}})
			require.NoError(t, err)
			return done.GetReceipt().GetWarnings()
		}
		predicted := addMembers(1000, true)
		require.NotEqual(t, predicted, addMembers(100, true), "a dry run leaves no translations behind")
		require.Equal(t, predicted, addMembers(1000, false))
		requireNamed(predicted, 11)

		_, err := f.flagServiceOfServerA().Kill(t.Context(), &hoistv1.KillRequest{Key: "premium-00"})
		require.NoError(t, err)
		require.NotContains(t, f.flagsOmittedForFlagd(t), "premium-00")
	})
}
