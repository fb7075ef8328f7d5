package evaluator

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/go-json-experiment/json"
)

// Stored definitions contain these bytes, so they must not depend on the version of Go.
func TestAppendNumber_WritesFractionsAsECMAScript(t *testing.T) {
	for number, want := range map[float64]string{
		0.1: "0.1", -2.5: "-2.5", 1e-6: "0.000001", 9.99e-7: "9.99e-7", -1e-9: "-1e-9",
		1e-10: "1e-10", 1.5e-100: "1.5e-100", 5e-324: "5e-324",
		4503599627370495.5: "4503599627370495.5",
	} {
		if got := string(appendNumber(nil, number)); got != want {
			t.Errorf("%g is written as %s, want %s", number, got, want)
		}
	}
	random := rand.New(rand.NewPCG(1, 1))
	for range 10000 {
		number := math.Ldexp(random.NormFloat64(), 50-random.IntN(400))
		want, err := json.Marshal(number)
		if got := appendNumber(nil, number); number != math.Trunc(number) && (err != nil || string(got) != string(want)) {
			t.Fatalf("%g is written as %s; the JSON library returns %s, %v", number, got, want, err)
		}
	}
}
