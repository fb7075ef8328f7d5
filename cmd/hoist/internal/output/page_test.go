package output

import (
	"math"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

func TestWrap_BreaksAtSpacesAndSplitsLongWords(t *testing.T) {
	for text, want := range map[string][]string{
		"":                {""},
		"one two three":   {"one two", "three"},
		"a abcdefghijklm": {"a", "abcdefgh", "ijklm"},
		"up to 40 %":      {"up to", "40 %"},
		"a冬のセール開催":        {"a冬のセ", "ール開催"},
	} {
		assert.Equal(t, want, wrap(text, 8), text)
	}
}

func TestPage_AlignsWideCharacters(t *testing.T) {
	p := &Page{}
	p.Table([]string{"VALUE", "KEY"}, [][]string{{"冬のセール", "ja"}, {"sale", "en"}})
	assert.Equal(t, "VALUE       KEY\n冬のセール  ja\nsale        en\n", p.String())
}

func TestPage_MovesColumnsThatDoNotFitBelowTheirRow(t *testing.T) {
	const id = "0192f000-0000-7000-8000-000000000001"
	p := &Page{width: 50}
	p.Table([]string{"ID", "STATUS", "TITLE"}, [][]string{{id, "PENDING", "Winter campaign"}})
	assert.Equal(t, pad("ID", 38)+"STATUS\n"+id+"  PENDING\n  title: Winter campaign\n", p.String())
}

func TestPage_FitsAndEscapesAllText(t *testing.T) {
	text := "\x1b[2J\n" + strings.Repeat("冬", 70) + strings.Repeat(" word", 30) + " END"
	for width := minWidth; width <= 120; width++ {
		p := &Page{width: width}
		p.Title(text, Plain.Of(text), Plain.Of("fact"))
		p.Marked(Failed, text)
		p.Field("Label", text)
		p.Rows([][]Cell{{Passed, Plain.Of(text), Bad.Of(text), Faint.Of(text)}})
		p.Table([]string{"A", "B", "C"}, [][]string{{text, text, text}})
		assert.NotContains(t, p.String(), "\x1b")
		assert.Equal(t, 10, strings.Count(p.String(), "END"))
		for _, line := range p.lines {
			assert.LessOrEqual(t, textWidth(line), width, line)
		}
	}
}

func TestSparkline_ScalesFromZero(t *testing.T) {
	assert.Equal(t, "▁▂▅·█", Sparkline([]float64{0, 0.1, 5, math.NaN(), 10}, 0))
	assert.Equal(t, "▁▁", Sparkline([]float64{0, 0}, 0))
	assert.Equal(t, "▂▂", Sparkline([]float64{0.1, 0.3}, 5))
	assert.Equal(t, "▁█", Sparkline([]float64{-math.MaxFloat64, math.MaxFloat64}, 0))
}
