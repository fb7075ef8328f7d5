package sample

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

func TestSample_Passes(t *testing.T) {
	proptest.Check(t, func(*rapid.T) {})
}

func TestSample_Fails(t *testing.T) {
	t.Fatal("first seed", proptest.Seeds(t, 1)[0])
}

func TestSample_HasNoSeed(t *testing.T) {
	t.Fatal("not a property test")
}
