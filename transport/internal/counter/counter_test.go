package counter

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"unsafe"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/proto"

	"github.com/hoistflags/hoist/evaluator"
)

// compileFlag returns a new compilation of a flag, as after an edit.
func compileFlag(t testing.TB, key string) *evaluator.Compiled {
	t.Helper()
	f, err := evaluator.DecodeFlag(fmt.Appendf(nil,
		`{"key":%q,"type":"string","variants":[{"key":"on","value":"x"}],"default":{"variant":"on"}}`, key))
	require.NoError(t, err)
	f.Key = strings.Clone(f.Key)
	compiled, err := evaluator.Compile(f)
	require.NoError(t, err)
	return compiled
}

// takeCountsInto adds everything that c has to totals, under "flag/variant", "?key" and "dropped".
func takeCountsInto(c *Counter, totals map[string]uint64) map[string]uint64 {
	for more := true; more; {
		u, again := c.Take()
		for _, count := range u.GetCounts() {
			totals[count.GetFlag()+"/"+count.GetVariant()] += count.GetCount()
		}
		for _, count := range u.GetUnknownKeys() {
			totals["?"+count.GetKey()] += count.GetCount()
		}
		if n := u.GetDroppedEvaluations(); n > 0 {
			totals["dropped"] += n
		}
		more = again
	}
	return totals
}

func TestCounter_ExactWhileTakingAndEditing(t *testing.T) {
	const goroutines, rounds = 8, 20_000
	var versions []*evaluator.Compiled
	for range 50 {
		versions = append(versions, compileFlag(t, "edited"))
	}
	rare := compileFlag(t, "rare")
	var c Counter
	var wg sync.WaitGroup
	for range goroutines {
		wg.Go(func() {
			for i := range rounds {
				c.Evaluated(versions[i%len(versions)], []string{"on", "off"}[i/100%2], nil)
				c.Unknown("typo", nil)
				if i%1000 == 0 {
					c.Evaluated(rare, "", nil)
					c.Add("rare", "", 2)
				}
			}
		})
	}
	done := make(chan struct{})
	go func() { wg.Wait(); close(done) }()
	totals := map[string]uint64{}
	for running := true; running; takeCountsInto(&c, totals) {
		select {
		case <-done:
			running = false
		default:
		}
	}
	const all = goroutines * rounds
	require.Equal(t, map[string]uint64{"edited/on": all / 2, "edited/off": all / 2, "rare/": 3 * all / 1000, "?typo": all}, totals)
}

func TestCounter_RetiredCellLosesNothing(t *testing.T) {
	var c Counter
	flag := compileFlag(t, "f")
	c.Evaluated(flag, "on", nil)
	stale := c.index.Load()
	for range idleTakes + 1 {
		c.Take()
	}
	require.Empty(t, c.variants)
	require.Negative(t, stale.find(flag.Key(), "on").add(1), "a goroutine that still holds the cell must notice")
	c.Evaluated(flag, "on", nil)
	require.Equal(t, map[string]uint64{"f/on": 1}, takeCountsInto(&c, map[string]uint64{}))
}

func TestCounter_EditsDoNotGrowTheIndex(t *testing.T) {
	var c Counter
	for range 500 {
		c.Evaluated(compileFlag(t, "f"), "on", nil)
	}
	require.LessOrEqual(t, len(c.index.Load().slots), 8)
	require.Equal(t, map[string]uint64{"f/on": 500}, takeCountsInto(&c, map[string]uint64{}))
}

func TestCounter_BoundsHostileInput(t *testing.T) {
	var c Counter
	c.SampleContexts()
	flag, long := compileFlag(t, "f"), strings.Repeat("é", 5000)
	c.Unknown("x"+long, evaluator.NewContext("", evaluator.Attribute{Name: long, Value: evaluator.Bool(true)}))
	c.Unknown("\xff", evaluator.NewContext("", evaluator.Attribute{Name: "\xff", Value: evaluator.Bool(true)}))
	c.Evaluated(flag, "on", evaluator.NewContext("large", evaluator.Attribute{Name: "text", Value: evaluator.String(long)}))
	for i := range 1000 {
		about := evaluator.NewContext(fmt.Sprint(i),
			evaluator.Attribute{Name: fmt.Sprintf("%0128d", i), Value: evaluator.String(long[:1800])})
		c.Unknown(fmt.Sprintf("%0256d", i), about)
		c.Evaluated(flag, fmt.Sprint(i%20), about)
	}
	for i := range 2 * countsPerTake {
		c.Add(fmt.Sprintf("%0128d", i), long[:128], 1)
	}
	u, more := c.Take()
	require.True(t, more)
	require.Len(t, u.GetCounts(), countsPerTake)
	require.Len(t, u.GetUnknownKeys(), maxUnknownKeys)
	require.EqualValues(t, 1002-maxUnknownKeys, u.GetDroppedEvaluations())
	require.Len(t, u.GetAttributes(), maxAttributes)
	require.True(t, u.GetAttributesTruncated())
	require.Len(t, u.GetSampledContexts(), maxContexts)
	encoded, err := proto.Marshal(u)
	require.NoError(t, err, "every string is valid UTF-8")
	require.Less(t, len(encoded), 850<<10)
	require.Len(t, takeCountsInto(&c, map[string]uint64{}), countsPerTake+21)

	c.Unknown("later", nil)
	require.Equal(t, map[string]uint64{"?later": 1}, takeCountsInto(&c, map[string]uint64{}), "the next report has the whole limit again")
}

func TestCounter_CopiesRequestBuffers(t *testing.T) {
	var c Counter
	buffer := []byte("name")
	text := unsafe.String(&buffer[0], len(buffer))
	c.Unknown(text, &evaluator.Context{Attributes: []evaluator.Attribute{{Name: text, Value: evaluator.Bool(true)}}})
	c.Add(text, text, 1)
	copy(buffer, "XXXX")
	u, _ := c.Take()
	require.NotContains(t, u.String(), "XXXX")
}

func TestCounter_ReportsAttributeTypesWithoutValues(t *testing.T) {
	var c Counter
	flag := compileFlag(t, "f")
	for _, text := range []string{
		`{"targetingKey":"secret","age":30,"beta":true,"none":null,"tags":["secret"],"teams":{"secret":1}}`,
		`{"age":"secret","id":123456789012345678901234567890}`,
	} {
		about := &evaluator.Context{}
		require.NoError(t, evaluator.ParseContext([]byte(text), about))
		c.Evaluated(flag, "on", about)
	}
	u, _ := c.Take()
	require.NotContains(t, u.String(), "secret")
	types := map[string]string{}
	for _, a := range u.GetAttributes() {
		types[a.GetName()] = strings.Join(a.GetTypes(), ",")
	}
	require.Equal(t, map[string]string{
		"targetingKey": "string", "age": "number,string", "beta": "boolean", "tags": "list", "teams": "object", "id": "number",
	}, types)
	u, _ = c.Take()
	require.Nil(t, u)
}

func TestCounter_SamplesEachUserOnce(t *testing.T) {
	var c Counter
	c.SampleContexts()
	flag := compileFlag(t, "f")
	anonymous := evaluator.NewContext("", evaluator.Attribute{Name: "plan", Value: evaluator.String("pro")})
	for range 2 {
		for _, about := range []*evaluator.Context{nil, {}, evaluator.NewContext("u"), evaluator.NewContext("u"), anonymous, anonymous} {
			c.Evaluated(flag, "on", about)
		}
		u, _ := c.Take()
		require.Equal(t, [][]byte{[]byte(`{"plan":"pro"}`), []byte(`{"targetingKey":"u"}`)}, u.GetSampledContexts())
	}
}

func TestCounter_DropsEvaluationsBeyondVariantLimit(t *testing.T) {
	var c Counter
	for i := range maxVariants {
		c.Add("full", fmt.Sprint(i), 1)
	}
	c.Evaluated(compileFlag(t, "f"), "on", nil)
	totals := takeCountsInto(&c, map[string]uint64{})
	require.EqualValues(t, 1, totals["dropped"])
	require.Zero(t, totals["f/on"])
}
