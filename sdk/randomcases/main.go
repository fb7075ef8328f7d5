// Randomcases writes random flags and contexts with the answers of the Go evaluator, in the form of evaluator/testdata/cases.
// `make same-answers` holds the SDKs of other languages to them. The same seed gives the same files.
//
//	go run ./sdk/randomcases -seed 1 -cases 100000 -out bin/cases
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"

	"github.com/hoistflags/hoist/evaluator"
)

const (
	casesPerFile    = 1000
	casesPerFlag    = 5
	segmentsPerFile = 20
)

// caseFile is one environment and the questions asked of it.
type caseFile struct {
	About    string            `json:"about"`
	Flags    []json.RawMessage `json:"flags"`
	Segments []json.RawMessage `json:"segments"`
	Cases    []testCase        `json:"cases"`
}

type testCase struct {
	Name    string           `json:"name"`
	Flag    string           `json:"flag"`
	Context json.RawMessage  `json:"context"`
	Expect  evaluator.Result `json:"expect"`
}

func main() {
	seed := flag.Uint64("seed", 1, "decides everything that is random")
	cases := flag.Int("cases", 100_000, "how many evaluations")
	out := flag.String("out", "", "the folder for the files")
	flag.Parse()
	if err := write(*out, *seed, *cases); err != nil {
		fmt.Fprintln(os.Stderr, "randomcases:", err)
		os.Exit(1)
	}
}

func write(folder string, seed uint64, cases int) error {
	if folder == "" || cases < 1 {
		return errors.New("name a folder with -out, and at least one case with -cases")
	}
	if err := os.MkdirAll(folder, 0o755); err != nil {
		return err
	}
	for number := 0; number*casesPerFile < cases; number++ {
		file, err := generate(seed, number, min(casesPerFile, cases-number*casesPerFile))
		if err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(folder, fmt.Sprintf("random-%04d.json", number)), encode(file), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// generate makes one file. It depends on no other, so a smaller run repeats the beginning of a larger one.
func generate(seed uint64, number, cases int) (caseFile, error) {
	g := &generator{Rand: rand.New(rand.NewPCG(seed, uint64(number))), probes: map[string][]probe{}, newUnicode: number%10 == 9}
	file := caseFile{About: fmt.Sprintf("Random cases of seed %d, file %d.", seed, number)}
	changes := evaluator.Changes{Revision: 1}
	for i := range segmentsPerFile {
		segment, err := valid(g, segmentKey(i), g.segment, evaluator.DecodeSegment, evaluator.CompileSegment)
		if err != nil {
			return file, err
		}
		changes.Segments, file.Segments = append(changes.Segments, segment), append(file.Segments, segment.Record())
	}
	for ; g.flags*casesPerFlag < cases; g.flags++ {
		f, err := valid(g, flagKey(g.flags), g.flag, evaluator.DecodeFlag, evaluator.Compile)
		if err != nil {
			return file, err
		}
		changes.Flags, file.Flags = append(changes.Flags, f), append(file.Flags, f.Record())
	}
	snapshot := evaluator.EmptySnapshot("random").With(changes)
	for i := range cases {
		c := testCase{Name: fmt.Sprint("case ", i), Flag: flagKey(i / casesPerFlag)}
		c.Context = encode(g.context(g.probes[c.Flag]))
		var context evaluator.Context
		if err := evaluator.ParseContext(c.Context, &context); err != nil {
			return file, fmt.Errorf("context %s: %w", c.Context, err)
		}
		c.Expect = snapshot.Evaluate(c.Flag, &context)
		c.Expect.Detail = "" // human-readable, and not part of the contract
		file.Cases = append(file.Cases, c)
	}
	return file, nil
}

// valid draws definitions until the evaluator accepts one, so that its limits are not repeated here.
func valid[D, C any](
	g *generator, key string, draw func() object, decode func([]byte) (*D, error), compile func(*D) (*C, error),
) (c *C, err error) {
	for range 1000 {
		g.key, g.probes[key] = key, nil
		var definition *D
		if definition, err = decode(encode(draw())); err != nil {
			break
		}
		if c, err = compile(definition); err == nil {
			return c, nil
		}
	}
	return nil, fmt.Errorf("%s: %w", key, err)
}

func encode(v any) []byte {
	data, err := json.Marshal(v)
	if err != nil {
		panic(err) // a mistake in the tables of this program
	}
	return data
}
