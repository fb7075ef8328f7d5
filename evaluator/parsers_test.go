package evaluator

import (
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/Masterminds/semver/v3"
	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/hoistflags/hoist/internal/testsupport/proptest"
)

// The parsers tested here replace those of the standard library and Masterminds/semver, which allocate. Each is compared with the parser
// that it replaces.

func stringsMatchingAny(alphabets ...string) *rapid.Generator[string] {
	generators := make([]*rapid.Generator[string], len(alphabets))
	for i, a := range alphabets {
		generators[i] = rapid.StringMatching(a)
	}
	return rapid.OneOf(generators...)
}

func TestParseAddress_AgreesWithNetip(t *testing.T) {
	address := stringsMatchingAny(`[0-9]{1,3}(\.[0-9]{1,3}){3}`, `[0-9.]{0,16}`, `[0-9a-fA-F:]{0,40}`, `[0-9a-f]{0,4}(:[0-9a-f]{0,4}){1,8}`,
		`([0-9a-f]{1,4}:){6}[0-9]{1,3}(\.[0-9]{1,3}){3}`, `::(ffff:)?[0-9]{1,2}(\.[0-9]{1,2}){3}`, `[0-9a-f:.]{0,24}`)
	text := rapid.OneOf(address, rapid.Custom(func(t *rapid.T) string {
		a := address.Draw(t, "host")
		if rapid.Bool().Draw(t, "brackets") {
			a = "[" + a + "]"
		}
		return a + ":" + rapid.StringMatching(`[0-9]{0,6}`).Draw(t, "port")
	}))
	proptest.Check(t, func(t *rapid.T) {
		s := text.Draw(t, "text")
		want, err := netip.ParseAddr(s)
		got, ok := parseAddress(s, false)
		require.Equal(t, err == nil, ok, s)
		if err == nil {
			require.Equal(t, want.Unmap(), got)
			return
		}
		pair, err := netip.ParseAddrPort(s)
		got, ok = parseAddress(s, true)
		require.Equal(t, err == nil, ok, s)
		if ok {
			require.Equal(t, pair.Addr().Unmap(), got)
		}
	})
}

// validVersion reports whether Masterminds/semver accepts text. In strict mode, missing minor and patch numbers are padded first. In loose
// mode, surrounding spaces and one leading v or V are removed first.
func validVersion(text string, loose bool) bool {
	if loose {
		text = trimLoose(text)
		if strings.HasPrefix(text, "v") {
			return false // NewVersion would accept a second v
		}
		_, err := semver.NewVersion(text)
		return err == nil
	}
	_, err := semver.StrictNewVersion(padVersion(text))
	return err == nil
}

// padVersion completes 2 and 2.1 to 2.0.0 and 2.1.0.
func padVersion(text string) string {
	core, rest := text, ""
	if i := strings.IndexAny(text, "-+"); i >= 0 {
		core, rest = text[:i], text[i:]
	}
	for range 2 - min(2, strings.Count(core, ".")) {
		core += ".0"
	}
	return core + rest
}

// Stored logs were validated with validVersion, so parseVersion must accept exactly the same strings.
func TestParseVersion_AcceptsSameShortStringsAsMasterminds(t *testing.T) {
	var extend func(s string, left int)
	extend = func(s string, left int) {
		for _, loose := range []bool{false, true} {
			if _, ok := parseVersion(s, loose); ok != validVersion(s, loose) {
				t.Fatalf("parseVersion(%q, %t) reports %t", s, loose, ok)
			}
		}
		if left > 0 {
			for _, next := range "01.-+v _" {
				extend(s+string(next), left-1)
			}
		}
	}
	for _, prefix := range []string{
		"", "1.0.", "1.0.0-a", "1844674407370955161", "18446744073709551615", "18446744073709551616", strings.Repeat("0", 254),
		"1-" + strings.Repeat("a", 248), "1.0.0+" + strings.Repeat("a", 248),
	} {
		extend(prefix, 4)
	}
}

func TestParseVersion_AgreesWithMasterminds(t *testing.T) {
	text := stringsMatchingAny(`[vV ]{0,2}[0-9]{1,2}(\.[0-9]{1,2}){0,3}(-[0-9a-zA-Z.-]{0,8})?(\+[0-9a-z.-]{0,5})?`,
		`(0|[1-9]{1,2})(\.(0|[1-9][0-9]?)){0,2}(-[0-9ab]{1,3}(\.[0-9ab]{1,3}){0,3})?(\+b)?`, `[0-9]{1,22}\.0\.0(-[0-9]{18,22})?`, `.{0,6}`,
		`1(\.0)?-a{245,260}`)
	masterminds := func(s string, loose bool) *semver.Version {
		if !validVersion(s, loose) {
			return nil
		}
		if !loose {
			s = padVersion(s)
		} else {
			s = trimLoose(s)
		}
		v, err := semver.NewVersion(s)
		require.NoError(t, err)
		return v
	}
	proptest.Check(t, func(t *rapid.T) {
		x, y, loose := text.Draw(t, "x"), text.Draw(t, "y"), rapid.Bool().Draw(t, "loose")
		wantX, wantY := masterminds(x, loose), masterminds(y, loose)
		gotX, okX := parseVersion(x, loose)
		gotY, okY := parseVersion(y, loose)
		require.Equal(t, wantX != nil, okX, x)
		require.Equal(t, wantY != nil, okY, y)
		if okX && okY {
			require.Equal(t, wantX.Compare(wantY), gotX.compare(gotY), "%s %s", x, y)
		}
	})
}

// strictRFC3339 is the RFC 3339 grammar that hoist accepts. time.Parse also accepts a comma before the fraction and a one-digit hour.
var strictRFC3339 = regexp.MustCompile(`^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]([01]\d|2[0-3]):[0-5]\d)$`)

func TestParseInstant_AgreesWithTimeParse(t *testing.T) {
	text := stringsMatchingAny(
		`[0-9]{4}-[01][0-9]-[0-3][0-9]T[0-2][0-9]:[0-6][0-9]:[0-6][0-9](\.[0-9]{1,12})?(Z|[+-][0-2][0-9]:[0-6][0-9])`,
		`(2000|1900|2024|0000|9999)-(02|12|01)-(28|29|30|31)T23:59:59(Z|[+-]23:59)`, `20[0-9T:.,zZ+-]{15,25}`)
	proptest.Check(t, func(t *rapid.T) {
		s := text.Draw(t, "text")
		want, err := time.Parse(time.RFC3339, s)
		got, ok := parseInstant(s)
		require.Equal(t, err == nil && strictRFC3339.MatchString(s), ok, s)
		if ok {
			require.Equal(t, instant{want.Unix(), int32(want.Nanosecond())}, got, s)
		}
	})
}

func TestAppendLower_AgreesWithToLower(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		s := rapid.String().Draw(t, "text")
		if rapid.Bool().Draw(t, "broken") {
			s += string([]byte{0xff, 0xc3})
		}
		require.Equal(t, strings.ToLower(s), string(appendLower(nil, s)))
		if isLower(s) {
			require.Equal(t, strings.ToLower(s), s)
		}
	})
}

func TestNumberLiteral_AgreesWithJSON(t *testing.T) {
	proptest.Check(t, func(t *rapid.T) {
		s := stringsMatchingAny(`-?[0-9]{1,18}(\.[0-9]{0,5})?([eE][+-]?[0-9]{0,4})?`, `[-+0-9.eE ]{0,8}`).Draw(t, "text")
		raw, integer, ok := numberLiteral(s)
		var v Value
		err := v.UnmarshalJSON([]byte(s))
		whole := ok && len(raw) == len(s)
		require.Equal(t, err == nil, whole || strings.TrimSpace(s) != s && err == nil, s)
		if whole {
			f, exact := parseNumber(raw, integer)
			require.Equal(t, exact, v.Kind() == KindNumber)
			require.Equal(t, exact, v.Equal(Number(f)))
		}
	})
}
