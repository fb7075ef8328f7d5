package operator_test

import (
	"testing"

	"github.com/hoistflags/hoist/cmd/hoist/internal/hoisttest"
	"github.com/hoistflags/hoist/cmd/hoist/internal/program"
)

func TestMain(m *testing.M) { hoisttest.Main(m, program.Run) }
