// Package pattern measures and compiles regular expressions that users write, so that a short pattern cannot take much memory.
package pattern

import (
	"regexp"
	"regexp/syntax"
)

// Sizes in Go's compiled programs, in bytes.
const (
	instructionBytes = 40
	runeBytes        = 4 // one bound of a range in a character class
	onePassRuneBytes = 6 // the same in a one-pass program, with its part of the jump table

	maxOnePassBytes = 16 << 10
)

// Size describes the compiled form of a pattern.
type Size struct {
	Instructions int // matching takes at most one step per instruction and byte of input
	Bytes        int // of the instructions and their character classes

	onePassBytes int // upper bound of the classes in the one-pass program
}

// Measure returns the size of an RE2 pattern, or its syntax error. The caller must limit the length of text.
func Measure(text string) (Size, error) {
	parsed, err := Parse(text)
	if err != nil {
		return Size{}, err
	}
	program, err := syntax.Compile(parsed.Simplify())
	if err != nil {
		return Size{}, err
	}
	seen := map[*rune]bool{} // the instructions of a repetition share one class
	var distinctRunes, allRunes, branches int
	for _, instruction := range program.Inst {
		class := instruction.Rune
		if len(class) == 0 {
			branches++
			continue
		}
		runes := max(len(class), 2) // a literal becomes a range
		if allRunes += runes; !seen[&class[0]] {
			seen[&class[0]] = true
			distinctRunes += runes
		}
	}
	return Size{Instructions: len(program.Inst), Bytes: instructionBytes*len(program.Inst) + runeBytes*distinctRunes,
		onePassBytes: onePassRuneBytes * (allRunes + branches*distinctRunes)}, nil
}

// Compile is regexp.Compile without a large one-pass program. Go builds that program for an anchored pattern, and copies a character class
// for each instruction: 8 MB for ^\pL{990}$. An empty group before the anchor prevents it, and the pattern matches the same strings.
// The result's String and submatches may include that group.
func Compile(text string) (*regexp.Regexp, error) {
	size, err := Measure(text)
	if err != nil {
		return nil, err
	}
	if size.onePassBytes > maxOnePassBytes {
		text = "()" + text
	}
	return regexp.Compile(forParser(text))
}
