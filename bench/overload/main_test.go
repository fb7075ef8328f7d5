package main

import (
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/hoistflags/hoist/bench/internal/harness"
)

func TestPrintRows_FailsIfAnyRowIsOutsideItsLimit(t *testing.T) {
	measure := func(met bool, err error) measurement {
		return measurement{run: func(*benchmark) ([]row, error) { return []row{{met: true}, {met: met}}, err }}
	}
	for want, selected := range map[error][]measurement{
		nil:                     {measure(true, nil), measure(true, nil)},
		harness.ErrOutsideLimit: {measure(false, nil), measure(true, nil)},
		io.ErrUnexpectedEOF:     {measure(true, io.ErrUnexpectedEOF), measure(false, nil)},
	} {
		var table strings.Builder
		err := new(benchmark).printRows(&table, selected)
		if !errors.Is(err, want) || strings.Count(table.String(), "\n") != 4 {
			t.Errorf("want four rows and %v, got %v and\n%s", want, err, &table)
		}
	}
}
