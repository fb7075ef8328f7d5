package usage

import (
	"fmt"
	"math"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBlock_FoldsBeyondItsMemoryBudget(t *testing.T) {
	b, key := newBlock(0, minute, 60), recordKey{kindFlag, "checkout", 1}
	b.count(key, Application{Name: "shop"}, "on", 1, 1)
	b.clientUsed.bytes = clientLimits.bytes
	b.count(key, Application{"browser", true}, "off", 20, 1)
	b.count(key, Application{Name: "billing"}, "off", math.MaxUint64-1, 1)
	b.count(key, Application{Name: "billing"}, "off", 5, 1)

	got, r := map[string]uint64{}, b.records[key]
	for _, c := range r.cells {
		got[b.applications[c.application].Name+" "+r.variants[c.variant].name] = c.count
	}
	require.Equal(t, map[string]uint64{"shop on": 1, "(other) (other)": 20, "billing off": math.MaxUint64}, got)
}

func TestDecodeBlock_RejectsValuesThatNoServerWrites(t *testing.T) {
	key := recordKey{kindFlag, "checkout", 1}
	for name, edit := range map[string]func(*block){
		"application in invalid UTF-8": func(b *block) { b.applications[0].Name = "\xff" },
		"variant in invalid UTF-8":     func(b *block) { b.records[key].variants[0].name = "\xff" },
		"key in invalid UTF-8":         func(b *block) { b.records[recordKey{kind: kindUnknown, name: "\xff"}] = &record{} },
		"use before the block":         func(b *block) { b.records[key].cells[0].last = hour - 1 },
		"damage before the block":      func(b *block) { b.damaged = []span{{0, hour}} },
		"damage without a valid end":   func(b *block) { b.damaged = []span{{hour, math.MaxInt64}} },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBlock(hour, minute, 60)
			b.count(key, Application{Name: "shop"}, "on", 300, hour+61)
			_, err := decodeBlock(b.encode(), selection{})
			require.NoError(t, err)
			edit(b)
			_, err = decodeBlock(b.encode(), selection{})
			require.ErrorIs(t, err, errEncoding)
		})
	}
}

// FuzzDecodeBlock checks that no input makes a server panic.
func FuzzDecodeBlock(f *testing.F) {
	b := newBlock(hour, minute, 60)
	b.count(recordKey{kindFlag, "checkout", 1}, Application{Name: "shop"}, "on", 300, hour+61)
	b.count(recordKey{kind: kindAttribute, name: "plan"}, Application{"web", true}, "string", 0, hour)
	b.damaged = []span{{hour, 2 * hour}}
	valid := b.encode()
	for i := range valid {
		f.Add(valid[:i])
		f.Add(append(append(valid[:i:i], 0x7f), valid[i+1:]...))
	}
	f.Fuzz(func(_ *testing.T, data []byte) {
		for _, s := range []selection{{}, {anonymous: true}} {
			if decoded, err := decodeBlock(data, s); err == nil {
				whole := newBlock(0, hour, 24)
				whole.merge(decoded, s)
				whole.encode()
			}
		}
	})
}

// BenchmarkBlock_FullHour measures an hour in which 50 applications get two variants of each of 10,000 flags in every minute.
func BenchmarkBlock_FullHour(b *testing.B) {
	heap := func() float64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc) / 1e6
	}
	before, full := heap(), newBlock(0, minute, 60)
	for flag := range 10_000 {
		key := recordKey{kindFlag, fmt.Sprint("team-checkout.feature-", flag), uint64(flag)}
		for application := range 50 {
			a := Application{Name: fmt.Sprint("service-", application)}
			for at := int64(application % 2); at < hour; at += hour / 2 {
				full.count(key, a, "on", 5000, at)
				full.count(key, a, "off", 5000, at)
			}
		}
		for i := range full.records[key].variants {
			for at := int64(0); at < hour; at += minute {
				full.addToSeries(&full.records[key].variants[i], at, 8000)
			}
		}
	}
	memory, data := heap()-before, full.encode()
	require.Len(b, full.applications, 50, "no application is folded")
	selections := map[string]selection{
		"one flag": {keep: func(key recordKey) bool { return key.created == 7 }}, "all flags": {anonymous: true},
	}
	for name, s := range selections {
		b.Run("read "+name, func(b *testing.B) {
			for b.Loop() {
				decoded, err := decodeBlock(data, s)
				require.NoError(b, err)
				newBlock(0, minute, 1).merge(decoded, s)
			}
		})
	}
	b.Run("encode", func(b *testing.B) {
		for b.Loop() {
			full.encode()
		}
		b.ReportMetric(memory, "heap-MB")
		b.ReportMetric(float64(len(data))/1e6, "file-MB")
	})
}
