package input

import (
	"errors"
	"fmt"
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

func (p percent) Set(text string) (err error) {
	*p.to, err = ParsePercent(text)
	return err
}

// ParsePercent reads the percentage in any option: 2.5, 2.5% or 2.5 %.
func ParsePercent(text string) (float64, error) {
	n, err := strconv.ParseFloat(Trim(strings.TrimSuffix(Trim(text), "%")), 64)
	if err != nil || math.IsNaN(n) || math.IsInf(n, 0) {
		return 0, errors.New("expected a percentage such as 2.5 or 10%")
	}
	return n, nil
}

// percentList is the pflag.Value of an option with several percentages, which are separated by commas.
type percentList struct{ to *[]float64 }

// PercentListFlag adds an option that takes a list of percentages.
func PercentListFlag(f *pflag.FlagSet, to *[]float64, name, help string) {
	f.Var(percentList{to}, name, help)
}

func (l percentList) String() string { return strings.Trim(fmt.Sprint(*l.to), "[]") }

func (l percentList) Type() string { return "percents" }

func (l percentList) Set(text string) error {
	for part := range strings.SplitSeq(text, ",") {
		n, err := ParsePercent(part)
		if err != nil {
			return err
		}
		*l.to = append(*l.to, n)
	}
	return nil
}
