package keyfile_test

import (
	"encoding/binary"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/charmap"

	"github.com/hoistflags/hoist/cmd/hoist/internal/keyfile"
)

func encodeUTF16(order binary.AppendByteOrder, text string) string {
	var data []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		data = order.AppendUint16(data, unit)
	}
	return string(data)
}

func columnOptions(name string) keyfile.Options { return keyfile.Options{Column: name} }

// The web UI's test runs the same cases.
func TestParse_SharedCases(t *testing.T) {
	data, err := os.ReadFile("testdata/cases.json")
	require.NoError(t, err)
	var cases []struct {
		keyfile.Options
		Name, Text, Encoding, Error string
		Keys                        []string
	}
	require.NoError(t, json.Unmarshal(data, &cases))
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) {
			latin1, _ := charmap.ISO8859_1.NewEncoder().String(c.Text)
			file := map[string]string{
				"": c.Text, "latin1": latin1,
				"utf-16le": encodeUTF16(binary.LittleEndian, c.Text), "utf-16be": encodeUTF16(binary.BigEndian, c.Text),
			}[c.Encoding]
			got, err := keyfile.Parse([]byte(file), c.Options)
			if c.Error != "" {
				require.ErrorContains(t, err, c.Error)
				return
			}
			require.NoError(t, err)
			require.Equal(t, c.Keys, got.Keys)
		})
	}
}

func TestParse_NotesWhatItSkips(t *testing.T) {
	got, err := keyfile.Parse([]byte("Export\nsum, net;id\n1,5;41\n2,5;42.0\n3,5;\nsum, net;id\n4,5;41\n5,5;NULL\n"), columnOptions("id"))
	require.NoError(t, err)
	require.Equal(t, []string{"41", "42.0", "NULL"}, got.Keys)
	require.Equal(t, []string{
		"skipped 1 row above the header",
		`skipped the header "id" in line 2`,
		"skipped 1 repeated header, the first in line 6",
		"skipped 1 duplicate key, the first in line 7",
		"warning: skipped 1 row without a key, the first in line 5",
	}, got.Notes[:5])
	require.Regexp(t, "^warning: 2 key.* formatted numbers.* line 4$", got.Notes[5])
}

func TestParse_NamesTheLineAndTheOption(t *testing.T) {
	for name, c := range map[string]struct {
		text    string
		options keyfile.Options
		want    string
	}{
		"empty":           {text: "\ufeff\r\n", want: "the input is empty"},
		"only a header":   {text: "id\n", options: keyfile.Options{Header: true}, want: "no keys found below the header"},
		"header or key":   {text: "\nCompany\n1\n", want: "line 2 could be a header or a key; pass --header to skip it, or --no-header"},
		"several columns": {text: "Title\nid;name\n1;a\n", want: `line 2 has ["id" "name"]; choose one with --column`},
		"unknown column": {
			text: "id,name\n1,a\n", options: columnOptions("key"), want: `column "key" not found: line 1 has ["id" "name"]`,
		},
		"column number":      {text: "a,b\n", options: columnOptions("2"), want: "add --header or --no-header"},
		"column 0":           {text: "1,a\n", options: columnOptions("0"), want: "count from 1"},
		"column too large":   {text: "1,a\n", options: columnOptions("3"), want: "column 3 is empty or does not exist"},
		"duplicate column":   {text: "id,ID\n1,2\n", options: columnOptions("id"), want: "several columns named"},
		"name and no header": {text: "id\n1\n", options: keyfile.Options{Column: "id", NoHeader: true}, want: "needs a header"},
		"two delimiters":     {text: "1,5;a\n2,5;b\n", options: columnOptions("1"), want: "choose one with --delimiter"},
		"bad delimiter":      {text: "a\n", options: keyfile.Options{Delimiter: "ab"}, want: "invalid --delimiter"},
		"decimal comma":      {text: "id\n1,23457E+11\n", want: "line 2: invalid key \"1,23457E+11\": a spreadsheet has rounded it"},
		"long key":           {text: strings.Repeat("k", 513), want: "longer than 512 bytes"},
		"Latin-1":            {text: "bob\njos\xe9\n", want: `line 2: invalid key "jos\xe9": it is not UTF-8`},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := keyfile.Parse([]byte(c.text), c.options)
			require.ErrorContains(t, err, c.want)
		})
	}
}

func TestParse_RejectsTitleThatIsDeclaredAsHeader(t *testing.T) {
	for column, text := range map[string]string{"": "Customers\nID\n7\n42\n", "1": "Customers,\nID,name\n7,a\n42,b\n"} {
		_, err := keyfile.Parse([]byte(text), keyfile.Options{Column: column, Header: true})
		require.ErrorContains(t, err, `pass --column "ID"`)
		result, err := keyfile.Parse([]byte(text), keyfile.Options{Column: "ID"})
		require.NoError(t, err)
		require.Equal(t, []string{"7", "42"}, result.Keys)
	}
}
