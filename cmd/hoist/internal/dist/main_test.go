package main

import (
	"os"
	"testing"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/program"
	"github.com/hoistflags/hoist/internal/testsupport/fault"
)

// plantDefectsVariable makes a child process a release with the defects of package fault.
const plantDefectsVariable = "PLANT_DEFECTS"

func TestMain(m *testing.M) {
	if os.Getenv(plantDefectsVariable) != "" {
		fault.Plant()
	}
	hoisttest.Main(m, program.Run)
}
