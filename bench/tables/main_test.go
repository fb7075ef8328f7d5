package main

import (
	"errors"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

func TestTable_CountsColumnWidthInCharacters(t *testing.T) {
	got := markdown("SIZE  CPU µS EACH  KIB\n1     -            -\n1000  14.7         30.4\n")
	want := "| size | cpu µs each | kib |\n|---|---|---|\n| 1 | - | - |\n| 1000 | 14.7 | 30.4 |\n"
	if got != want {
		t.Fatalf("got\n%swant\n%s", got, want)
	}
}

func TestWithout_RemovesColumnOnlyFromTablesThatHaveIt(t *testing.T) {
	got, err := without("goal", func(string) (string, error) { return "| a | goal |\n|---|---|\n| 1 | 2 |\n\n| b | c |\n", nil })("")
	if want := "| a |\n|---|\n| 1 |\n\n| b | c |\n"; err != nil || got != want {
		t.Fatalf("%v, got\n%s", err, got)
	}
}

func TestReplace_ChangesOnlyMarkedBlocks(t *testing.T) {
	got, err := replace([]byte("a\n<!-- begin x -->\nold\n<!-- end x -->\nb\n"), "x", "new\n")
	if want := "a\n<!-- begin x -->\nnew\n<!-- end x -->\nb\n"; err != nil || string(got) != want {
		t.Fatalf("%v, got\n%s", err, got)
	}
	if _, err := replace([]byte("a"), "x", ""); err == nil {
		t.Fatal("a page without marks was taken")
	}
}

func TestFindPage_FindsEverySection(t *testing.T) {
	for _, s := range append(sections(), section{name: "power"}) {
		if _, err := findPage("../../docs/reference/benchmarks.md", s.name); err != nil {
			t.Errorf("%s: %v", s.name, err)
		}
	}
}

func TestWriteSection_DividesVerdictsBetweenPages(t *testing.T) {
	doc := filepath.Join(t.TempDir(), "docs/reference/benchmarks.md")
	pages := []struct{ path, name, want string }{
		{doc, "verdicts", "| a |\n"},
		{filepath.Join(filepath.Dir(doc), furtherFigures), "power", "| b |\n\n| c |\n"},
	}
	marked := func(name, text string) string {
		return "<!-- begin " + name + " -->\n" + text + "<!-- end " + name + " -->\n"
	}
	for _, p := range pages {
		if err := os.MkdirAll(filepath.Dir(p.path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(p.path, []byte(marked(p.name, "old\n")), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if err := writeSection(doc, "verdicts", "| a |\n\n| b |\n\n| c |\n"); err != nil {
		t.Fatal(err)
	}
	for _, p := range pages {
		if got, err := os.ReadFile(p.path); err != nil || string(got) != marked(p.name, p.want+"\n"+measuredOn()+"\n") {
			t.Errorf("%s: %v, got\n%s", p.name, err, got)
		}
	}
}

func TestBaselines_ReplacesOnlyMeasuredGroup(t *testing.T) {
	groups := []baselineGroup{{name: "a", args: []string{"x"}}, {name: "a-b", args: []string{"y", "--z"}}}
	page := "| a | outside |\n<!-- begin baselines -->\n" + baselinesHeader +
		"| a-b | kept |\n| a | old |\n| removed | old |\n- a-b (then): `kept`\n- a (then): `old`\n<!-- end baselines -->\n"
	got, err := replaceBaselines([]byte(page), groups, "a", []baselineRow{
		{"slow", "3 s", "2 s", 1.5, atMost(1.25, "%.2f ×")}, {"fast", "3", "2", 1.5, atLeast(1.5, "%.1f")}})
	want := "| a | outside |\n<!-- begin baselines -->\n" + baselinesHeader + "| a | slow | 3 s | 2 s | 1.50 × |\n" +
		"| a | fast | 3 | 2 | 1.5 |\n| a-b | kept |\n\n- a (" + today() +
		"): `hoist bench x`\n- a-b (then): `kept`\n<!-- end baselines -->\n"
	if err != nil || string(got) != want {
		t.Fatalf("%v, got\n%s", err, got)
	}
}

func TestWriteBaselines_WritesMissedFigureAndFails(t *testing.T) {
	for value, want := range map[float64]error{1.25: nil, 1.251: harness.ErrOutsideLimit, 0.999: harness.ErrOutsideLimit, math.NaN(): harness.ErrOutsideLimit} {
		doc := filepath.Join(t.TempDir(), "page.md")
		if err := os.WriteFile(doc, []byte("<!-- begin baselines -->\n<!-- end baselines -->\n"), 0o644); err != nil {
			t.Fatal(err)
		}
		group := func(name string, g limit) baselineGroup {
			return baselineGroup{
				name: name,
				rows: func([]byte) ([]baselineRow, error) {
					return []baselineRow{{work: "measured", value: value, limit: g}}, nil
				},
			}
		}
		groups := []baselineGroup{group("a", atMost(1.25, "%.2f")), group("b", atLeast(1, "%.2f"))}
		if err := writeBaselines("", doc, groups, func(string) bool { return true }); !errors.Is(err, want) {
			t.Errorf("%g: got %v, want %v", value, err, want)
		}
		if page, err := os.ReadFile(doc); err != nil || strings.Count(string(page), "| measured |") != 2 {
			t.Errorf("%g: %v, got\n%s", value, err, page)
		}
	}
}

// A renamed JSON field decodes as zero, which would meet every upper limit.
func TestBaselines_RejectOutputWithoutMeasurements(t *testing.T) {
	for _, g := range baselineGroups("") {
		if rows, err := g.rows([]byte(`{"results":[{}]}`)); err == nil && len(rows) > 0 {
			t.Errorf("%s: got %v", g.name, rows)
		}
	}
}

func TestSectionNames_RejectUnknownName(t *testing.T) {
	_, err := harness.Choose("section", "ofrep,baselines,baselines/grpc,baselines/nope", sectionNames())
	if err == nil || !strings.Contains(err.Error(), `"baselines/nope"`) {
		t.Fatalf("got %v", err)
	}
}

func TestWithoutRelease_KeepsFiguresOfCheckout(t *testing.T) {
	for table, want := range map[string]string{
		"| what | checkout | `6074fd07` | limit | met |\n|---|---|---|---|---|\n| failover | 0.15 s | 0.75 s | at most 0.6 × | yes |\n": "" +
			"| what | measured |\n|---|---|\n| failover | 0.15 s |\n",
		"| checkout / baseline (ratio) | go | edge |\n|---|---|---|\n| pause, ms | 22 / 18 (1.24) | 15 / 18 (0.85) |\n": "" +
			"| what | go | edge |\n|---|---|---|\n| pause, ms | 22 | 15 |\n",
	} {
		if got := withoutRelease(table); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
