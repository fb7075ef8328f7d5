package main

import (
	"encoding/json"
	"fmt"
	"math"
	"strings"
)

// The tables are small, so that values often meet, and hold what the standard libraries of languages disagree about.

// letters have, behind ASCII: special cases of case folding, digits and spaces of other scripts, a combining mark, and characters
// that UTF-16 sorts differently.
var letters = []rune("aaabbABkKsSiI019_-.:@+ \n\r\t\v\x00" + "éÉßẞİıſ\u212aΣσςǅȺⱥµя中" +
	"٣１\u00a0\u0085\u2028\ufeff" + "\u0307" + "😀𐐀𐐨\ufffd")

// newLetters only got a case with Unicode 16, so ignoreCase must not fold them. Every engine for patterns brings its own
// tables, so a file has either these or patterns.
var newLetters = []rune("\ua7cbɤ\u1c89\u1c8a")

func (g *generator) letter() string {
	if g.newUnicode && g.oneIn(3) {
		return string(pick(g, newLetters...))
	}
	return string(pick(g, letters...))
}

func (g *generator) text() string {
	return strings.Join(several(pick(g, 0, 1, 1, 2, 2, 3, 3, 4, 7), g.letter), "")
}

// word is a text without control characters, as salts and the lists of segments must be.
func (g *generator) word() string {
	return strings.Join(several(1+g.IntN(9), func() string { return pick(g, "a", "B", "1", "-", ".", "é", "中", "😀") }), "")
}

// number is spelled as JSON.stringify would where the spelling matters: JavaScript cannot tell 1e20 from the same number in digits.
func (g *generator) number() any {
	if g.oneIn(4) {
		return g.NormFloat64() * math.Pow10(g.IntN(24)-9)
	}
	return pick[json.Number](g, "0", "-0", "-0.0", "1", "1.0", "-1", "2", "7", "10", "1e1",
		"0.1", "1.5", "0.30000000000000004", "0.0001", "0.00001", "1e-7",
		"100000.5", "1000000", "1234567.5", "4294967296", "9007199254740991", "-9007199254740991", "9007199254740992", "9007199254740993",
		"1e21", "1e300", "5e-324")
}

func (g *generator) numberText() string {
	return pick(g, fmt.Sprint(g.number()),
		pick(g, "1e+21", "1e-05", "1e-07", "1.2345675e+06", "1e20", "1E2", "1e999", "1e-999", "01", "+1", "1.", ".5", " 1", "1\n",
			"0x10", "1_0", "NaN", "Infinity", "٣", "", "10000000000000000000000"))
}

func (g *generator) scalar() any {
	return pick[any](g, g.text(), g.text(), g.text(), g.number(), g.number(), g.numberText(), pick[any](g, true, false, "true", "False"))
}

func (g *generator) anything() any {
	return pick[any](g, g.scalar(), g.scalar(), g.scalar(), nil, "", object{}, object{"id": 1}, []any{}, []any{nil, []any{"a"}})
}

func (g *generator) bucketingKey() any {
	return pick[any](g, fmt.Sprint("user-", g.IntN(1e6)), g.word(), strings.Repeat(g.word(), 1+g.IntN(12)), g.IntN(1e9)-1e3, g.scalar())
}

func (g *generator) pattern() any {
	if g.oneIn(20) { // these keep an engine that backtracks busy for years
		return pick(g, `^(a+)+$`, `(a|aa)*c`, `^(\w*)*\d$`, `(.*a){12}x`)
	}
	return pick(g, "", "", "", "", "(?i)", "(?s)", "(?m)", "(?U)") + pick(g, "", "", "^", `\A`, `\b`) +
		g.sequence(2) + pick(g, "", "", "$", `\z`, `\b`, `\B`)
}

func (g *generator) sequence(depth int) string {
	return strings.Join(several(pick(g, 1, 1, 1, 2, 3), func() string {
		atom := pick(g, g.letter(), ".", pick(g, `\d`, `\D`, `\w`, `\W`, `\s`, `\S`),
			pick(g, `[a-k]`, `[^a-s]`, `[]a]`, `[\d-]`, `[^\W_]`, `[à-ſ]`, `[[:alpha:]]`,
				`[[:^space:]]`, `\pL`, `\p{Lu}`, `\PN`, `\p{Greek}`, `\p{^Han}`, `\x41`, `\x{1F600}`,
				`\101`, `\Q.+\E`, `\.`, `\n`, `\v`, `a{,2}`),
			pick(g, g.letter(),
				pick(g, `\p{greek}`, `\p{Lowercase_Letter}`, `[\p{ASCII}é]`, `\P{Assigned}`, `\p{LC}`, `\pl`, `[(?P<a>]`, `\Q\pl\E`)))
		if depth > 0 && g.oneIn(6) {
			atom = pick(g, "(", "(?:", "(?i:", "(?-i:", "(?P<name>") + g.sequence(depth-1) + pick(g, "", "|"+g.sequence(depth-1)) + ")"
		}
		return atom + pick(g, "", "", "", "", "", "+", "+", "*", "?", "+?", "{2}", "{1,3}")
	}), "")
}

// subject is what patterns are tried on. The long ones stand on both sides of the limit of 512 bytes.
func (g *generator) subject() any {
	if g.oneIn(10) {
		return pick(g, strings.Repeat("a", 60)+"!", strings.Repeat("a", 512+g.IntN(2)),
			strings.Repeat("é", 256+g.IntN(2)), strings.Repeat("😀", 128+g.IntN(2)))
	}
	return pick[any](g, g.letter(), g.text(), g.text(), g.scalar())
}

func (g *generator) date() string {
	return pick(g, "2024-02-29", "2024-02-29", "2024-03-01",
		pick(g, "1970-01-01", "1969-12-31", "0000-02-29", "0099-01-01", "9999-12-31", "2100-02-29", "2024-04-31"))
}

func (g *generator) clock() string {
	return pick(g, "00:00:00", "00:00:00", "01:00:00", "23:59:59", pick(g, "23:00:00", "24:00:00", "23:59:60")) +
		pick(g, "", "", pick(g, ".0", ".001", ".0005", ".000000001", ".0000000009", ".999999999", ".", ",5"))
}

func (g *generator) instant() any {
	if g.oneIn(4) {
		return pick[json.Number](g, "1709164800000", "1709164800001", "1709164800000.5",
			"1709251199999", "0", "-1", "-0.5", "9007199254740991", "1e300")
	}
	return g.date() + "T" + g.clock() + pick(g, "Z", "Z", "+01:00", "-01:00", pick(g, "-00:00", "+23:59", "+24:00"))
}

func (g *generator) looseInstant() any {
	if g.oneIn(4) {
		return pick(g, g.date(), g.date(), "1709164800000", "0001709164800001", "00001709164800001", "-1", "20240229")
	}
	return g.date() + pick(g, "T", "t", " ") + pick(g, g.clock(), "00:00", "01:00") + pick(g, "", "", " ") +
		pick(g, "", "Z", "z", "UTC", "GMT", "CET", "+01", "-0100", "+01:00", "+1", "+01:") + pick(g, "", "", "", "[Europe/Paris]", "[\n]")
}

func (g *generator) version() any {
	number := func() string {
		if g.oneIn(12) {
			return pick(g, "01", "", "9007199254740992", "9007199254740993", "18446744073709551615", "18446744073709551616")
		}
		return pick(g, "0", "1", "1", "1", "2", "10")
	}
	text := pick(g, "1.0.0", strings.Join(several(pick(g, 1, 2, 3, 3, 3, 4, 5), number), "."))
	if g.oneIn(2) {
		text += "-" +
			strings.Join(several(1+g.IntN(3), func() string { return pick(g, number(), pick(g, "rc", "RC", "a-1", "-", "1a")) }), ".")
	}
	if g.oneIn(4) {
		return pick[any](g, "v"+text, " V"+text+"\n", "vv"+text, "\u00a0"+text, text+"+build.01",
			text+"+", "1-"+strings.Repeat("a", 249+g.IntN(8)), g.number())
	}
	return text
}

func (g *generator) ipv4() string {
	return fmt.Sprintf("%s.0.%s.%s", pick(g, "10", "10", "192", "255"), pick(g, "0", "1", "128"),
		pick(g, "0", "1", "1", "2", "255", pick(g, "256", "01")))
}

func (g *generator) ipv6() string {
	return pick(g, "2001:db8::", "2001:DB8:8000::", "::", "fe80::", "2001:db8:0:0:0:0:0:",
		"2001:db8:0:0:0:0:", "1:2:3:4:5:6:7::", "::ffff:", "0:0:0:0:0:ffff:") +
		pick(g, "", "1", "1", "0001", "a00:1", g.ipv4(), pick(g, "00001", "1%eth0", "1::", ":1"))
}

func (g *generator) prefix() any {
	return pick(g, g.ipv4()+pick(g, "", "/0", "/1", "/8", "/17", "/24", "/31", "/32"),
		g.ipv6()+pick(g, "", "/0", "/10", "/32", "/33", "/64", "/127", "/128"))
}

func (g *generator) address() any {
	host := pick(g, g.ipv4(), g.ipv6())
	return pick(g, host, host, pick(g, host, "["+host+"]")+pick(g, ":80", ":80", ":000080", ":65535", ":65536", ":", ""))
}
