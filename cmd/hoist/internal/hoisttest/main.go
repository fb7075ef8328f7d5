// Package hoisttest runs the hoist CLI in the tests of the packages under cmd/hoist.
//
// It cannot import package program, because that would be an import cycle. Each package passes program.Run from an external test, in
// main_test.go:
//
//	func TestMain(m *testing.M) { hoisttest.Main(m, program.Run) }
package hoisttest

import (
	"context"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/hoistflags/hoist/cmd/hoist/internal/input"
)

// program is program.Run.
var program func(ctx context.Context, args []string, vars input.Variables, stdout, stderr io.Writer) int

// Main runs the tests of a package. With BE_HOIST=1 the test binary runs as hoist instead, which lets demo and bench start it as a child
// process.
func Main(m *testing.M, run func(ctx context.Context, args []string, vars input.Variables, stdout, stderr io.Writer) int) {
	program = run
	if err := os.Unsetenv("GOGC"); err != nil { // make sets GOGC for speed, but servers must choose their own value, as in production
		panic(err)
	}
	// Without this, a test that forgets its S3 keys would query the instance metadata of the machine that runs it.
	if err := os.Setenv("AWS_EC2_METADATA_DISABLED", "true"); err != nil {
		panic(err)
	}
	if os.Getenv("BE_HOIST") == "1" && !slices.Contains(os.Args, "-test.fuzzworker") {
		os.Exit(run(context.Background(), os.Args[1:], nil, os.Stdout, os.Stderr))
	}
	if err := os.Setenv("BE_HOIST", "1"); err != nil { // for child processes
		panic(err)
	}
	os.Exit(m.Run())
}

// RunProgram runs one command line in this process, with the variables of the test, and returns its exit code.
func RunProgram(ctx context.Context, t *testing.T, args []string, stdout, stderr io.Writer) int {
	return program(ctx, args, Variables(t), stdout, stderr)
}
