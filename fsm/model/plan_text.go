package model

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	strict "github.com/go-json-experiment/json"

	"github.com/hoistflags/hoist/fsm/replay/duration"
)

// The errors of the Unmarshal methods in this file can be the result of a malformed log entry, which older state versions hash. Do not edit
// them.

// Duration is a duration in milliseconds. Its text form is like "1m30s".
type Duration int64

// Of converts d to a time.Duration.
func (d Duration) Of() time.Duration { return time.Duration(d) * time.Millisecond }

// String formats the duration, such as "1m30s".
func (d Duration) String() string { return d.Of().String() }

// MarshalText encodes the duration as String does.
func (d Duration) MarshalText() ([]byte, error) { return []byte(d.String()), nil }

// UnmarshalText parses a duration such as "90s" or "7d". MarshalText never writes days or weeks, so the log does not contain them.
func (d *Duration) UnmarshalText(text []byte) error {
	span, err := duration.Parse(string(text))
	if err != nil {
		return err
	}
	if span < 0 || span%time.Millisecond != 0 { // a log entry can contain such a value, so this message must not change
		return fmt.Errorf("%q is no span of time; write 30s, 10m or 1h30m", text)
	}
	*d = Duration(span / time.Millisecond)
	return nil
}

// Percent is a percentage in thousandths of a percent. In JSON it is a number in percent, such as 12.5.
type Percent int

// All is one hundred percent.
const All Percent = 100_000

// String formats the percentage, such as "12.5%".
func (p Percent) String() string { return p.number() + "%" }

func (p Percent) number() string {
	text := fmt.Sprintf("%d.%03d", p/1000, p%1000)
	return strings.TrimRight(strings.TrimRight(text, "0"), ".")
}

// MarshalJSON encodes the percentage as a number.
func (p Percent) MarshalJSON() ([]byte, error) { return []byte(p.number()), nil }

// UnmarshalJSON decodes a percentage with up to three decimals.
func (p *Percent) UnmarshalJSON(data []byte) error {
	f, err := strconv.ParseFloat(string(data), 64)
	n := int(f*1000 + 0.5) // rounded; the round trip below detects a fourth decimal
	if err != nil || f < 0 || f > 100 || float64(n)/1000 != f {
		return fmt.Errorf("%s is no share: a percentage from 0 to 100 with at most three places", data)
	}
	*p = Percent(n)
	return nil
}

// Hold is a waiting step. In a plan it is a duration, or {} to wait until an operator promotes.
type Hold struct {
	For Duration
	// For counts from the last raise instead of the step's start. Set only in generated blue-green steps; not encoded in JSON
	FromRaise bool
}

// Forever reports whether the wait lasts until an operator promotes.
func (h Hold) Forever() bool { return h.For == 0 }

// MarshalJSON encodes the wait as a duration such as "10m0s", or as {}.
func (h Hold) MarshalJSON() ([]byte, error) {
	if h.Forever() {
		return []byte("{}"), nil
	}
	return json.Marshal(h.For.String())
}

// UnmarshalJSON decodes a duration or {}.
func (h *Hold) UnmarshalJSON(data []byte) error {
	data = bytes.TrimSpace(data)
	if bytes.Equal(data, []byte("{}")) {
		*h = Hold{}
		return nil
	}
	var text string
	if err := json.Unmarshal(data, &text); err != nil {
		return errors.New("a hold is a span such as 10m, or {} for one that a person ends")
	}
	if err := h.For.UnmarshalText([]byte(text)); err != nil {
		return err
	}
	if h.For == 0 {
		return errors.New("a hold of no time is none; write {} for one that a person ends")
	}
	return nil
}

// plainAnalysis is Analysis without its JSON methods, which would otherwise recurse.
type plainAnalysis Analysis

// IsZero reports whether the plan omits the analysis field.
func (a Analysis) IsZero() bool {
	return !a.None && a.Background == nil && len(a.DryRun) == 0 && len(a.Args) == 0
}

// MarshalJSON encodes the analysis as "none" or as an object.
func (a Analysis) MarshalJSON() ([]byte, error) {
	if a.None {
		return []byte(`"none"`), nil
	}
	return strict.Marshal(plainAnalysis(a), strict.Deterministic(true))
}

// UnmarshalJSON reads the word none or an object.
func (a *Analysis) UnmarshalJSON(data []byte) error {
	if data = bytes.TrimSpace(data); len(data) > 0 && data[0] == '"' {
		if string(data) != `"none"` {
			return fmt.Errorf("%s is no analysis; write none, or what is measured", data)
		}
		*a = Analysis{None: true}
		return nil
	}
	return strict.Unmarshal(data, (*plainAnalysis)(a), strict.RejectUnknownMembers(true))
}
