package input

import (
	"errors"
	"math"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
)

// percent is the pflag.Value of a percentage option. It accepts both 2.5 and 2.5%.
type percent struct{ to *float64 }

// PercentFlag adds a percentage option.
func PercentFlag(f *pflag.FlagSet, to *float64, name, help string) { f.Var(percent{to}, name, help) }

func (p percent) String() string {
	if p.to == nil || *p.to == 0 {
		return ""
	}
	return strconv.FormatFloat(*p.to, 'f', -1, 64)
}

func (p percent) Type() string { return "percent" }

func (p percent) Set(text string) error {
	n, err := strconv.ParseFloat(strings.TrimSuffix(text, "%"), 64)
	if err != nil || math.IsNaN(n) || math.IsInf(n, 0) {
		return errors.New("expected a percentage such as 2.5")
	}
	*p.to = n
	return nil
}
