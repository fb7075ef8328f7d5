package keyfile_test

import (
	"encoding/binary"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/stretchr/testify/require"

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

func TestParse_ReadsTheSameKeysFromEveryFormat(t *testing.T) {
	for name, c := range map[string]struct {
		text    string
		options keyfile.Options
		note    string
	}{
		"lines":                  {text: "007\nzoë-8"},
		"BOM and CRLF":           {text: "\ufeff007\r\nzoë-8\r\n"},
		"CR":                     {text: "007\rzoë-8\r"},
		"spaces and blank lines": {text: "\n 007\u00a0\n\n  \nzoë-8\t\n"},
		"quotes":                 {text: "\"007\"\n\"zoë-8\"\n"},
		"UTF-16LE": {
			text: encodeUTF16(binary.LittleEndian, "\ufeffname\tid\r\nA\t007\r\n\tzoë-8\r\n"), options: columnOptions("id"),
		},
		"UTF-16BE without BOM":   {text: encodeUTF16(binary.BigEndian, "007\nzoë-8\n")},
		"UTF-16LE without BOM":   {text: encodeUTF16(binary.LittleEndian, "007\nzoë-8\n")},
		"known header":           {text: "Customer ID\n007\nzoë-8\n", note: `header "Customer ID" in line 1`},
		"common header":          {text: "user\n007\nzoë-8\n", note: "header"},
		"declared header":        {text: "Kunde\n007\nzoë-8\n", options: keyfile.Options{Header: true}},
		"empty columns":          {text: ";userId;\n;007;\n;;\n;zoë-8;\n"},
		"column by name":         {text: "name,ID\n\"Bond, \"\"J\"\"\",007\n\"two\nlines\", \"zoë-8\"\n", options: columnOptions("id")},
		"column by number":       {text: "a,007\nb,zoë-8\n", options: columnOptions("2")},
		"number and header":      {text: "email,Nummer\na@b,007\nc@d,zoë-8\n", options: columnOptions("2"), note: "header"},
		"semicolons and commas":  {text: "sum, net;id\n1,5;007\n2,5;zoë-8\n", options: columnOptions("id")},
		"Excel's delimiter hint": {text: "sep=|\nname|id\na|007\nb|zoë-8\n", options: columnOptions("id")},
		"explicit delimiter":     {text: "a|007\nb|zoë-8\n", options: keyfile.Options{Column: "2", Delimiter: "|"}},
		"text formulas":          {text: "n,id\na,=\"007\"\nb,\"=\"\"zoë-8\"\"\"\n", options: columnOptions("id")},
		"titles": {
			text: "Export, May\n\nname;id\na;007\nb;zoë-8\n", options: columnOptions("id"), note: "1 row above the header",
		},
		"trailing delimiters":  {text: "id,name\n007,a,\nzoë-8,b,\n", options: columnOptions("id")},
		"concatenated exports": {text: "\ufeffid\n007\n\ufeffid\nzoë-8\n", note: "1 repeated header, the first in line 3"},
		"duplicates":           {text: "007\nzoë-8\n007\n", note: "1 duplicate key, the first in line 3"},
		"rows without a key": {
			text: "name,id\na,007\nb,\nc,zoë-8\n", options: columnOptions("id"),
			note: "warning: skipped 1 row without a key, the first in line 3",
		},
		"Latin-1 in other column": {text: "name,id\nJos\xe9,007\nb,zoë-8\n", options: columnOptions("id")},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := keyfile.Parse([]byte(c.text), c.options)
			require.NoError(t, err)
			require.Equal(t, []string{"007", "zoë-8"}, got.Keys)
			require.Contains(t, strings.Join(got.Notes, "\n"), c.note)
		})
	}
}

func TestParse_KeepsUnusualKeys(t *testing.T) {
	for text, options := range map[string]keyfile.Options{
		"david\nalice\nbob":          {},
		"ann@x.org\nb1@x.org\nc2@x":  {},
		"auth0|12\nauth0|34":         {},
		"12e45\n0012\n1.10":          {},
		"id\nadmin\n7":               {NoHeader: true},
		"cn=a,dc=b\ncn=\"c\";d\n# 1": {Delimiter: "none"},
	} {
		got, err := keyfile.Parse([]byte(text), options)
		require.NoError(t, err, text)
		require.Equal(t, strings.Split(text, "\n"), got.Keys)
		require.Empty(t, got.Notes, text)
	}
	got, err := keyfile.Parse([]byte("id\n41\n42.0\nNULL\n"), keyfile.Options{})
	require.NoError(t, err)
	require.Equal(t, []string{"41", "42.0", "NULL"}, got.Keys)
	require.Regexp(t, "^warning: 2 key.* formatted numbers.* line 3$", got.Notes[1])
}

func TestParse_NamesTheCauseOfAmbiguity(t *testing.T) {
	for name, c := range map[string]struct {
		text    string
		options keyfile.Options
		want    string
	}{
		"empty":           {text: "\ufeff\r\n", want: "the input is empty"},
		"only a header":   {text: "id\n", want: "no keys found below the header"},
		"several columns": {text: "Title\nid;name\n1;a\n", want: `line 2 has ["id" "name"]; choose one with --column`},
		"one comma":       {text: "a1\nb,2\nc3\n", want: `line 2 has ["b" "2"]`},
		"unknown column": {
			text: "id,name\n1,a\n", options: columnOptions("key"), want: `column "key" not found: line 1 has ["id" "name"]`,
		},
		"column 0":           {text: "1,a\n", options: columnOptions("0"), want: "count from 1"},
		"column too large":   {text: "1,a\n", options: columnOptions("3"), want: "column 3 is empty or does not exist"},
		"duplicate column":   {text: "id,ID\n1,2\n", options: columnOptions("id"), want: "several columns named"},
		"name and no header": {text: "id\n1\n", options: keyfile.Options{Column: "id", NoHeader: true}, want: "needs a header"},
		"two delimiters":     {text: "1,5;a\n2,5;b\n", options: columnOptions("1"), want: "choose one with --delimiter"},
		"bad delimiter":      {text: "a\n", options: keyfile.Options{Delimiter: "ab"}, want: "invalid --delimiter"},
		"unknown header":     {text: "Kundennummer\n001\n002\n", want: `"Kundennummer" in line 1 could be a header or a key`},
		"capitalized header": {text: "Benutzer\nalice\nbob\n", want: "--no-header"},
		"header or login":    {text: "user\nadmin\nguest\n", want: "could be a header"},
		"title": {
			text: "Export 2030\n\nid\n1\n", want: `"id" in line 3 looks like a header, but is not in the first row; pass --column "id"`,
		},
		"shifted cells": {
			text: "name,id\na,1\nBond, J,7\n", options: columnOptions("id"), want: "line 3 has 3 columns, but line 1 has 2",
		},
		"caption": {text: "id,name\n1,a\nexported today\n", options: columnOptions("id"), want: "line 3 has 1 column"},
		"footer": {
			text: "id,sum\n1,5\nTotal,5\n", options: columnOptions("id"), want: "line 3: invalid key \"Total\": it looks like a footer",
		},
		"comment":          {text: "a1\n# staff\nb2\n", want: "line 2: invalid key \"# staff\""},
		"unclosed quote":   {text: "id,name\n1,\"a\n2,b\n", options: columnOptions("id"), want: "line 2: extraneous or missing"},
		"rounded number":   {text: "id\n1\n1.23457E+11\n", want: "line 3: invalid key \"1.23457E+11\": a spreadsheet has rounded it"},
		"decimal comma":    {text: "id\n1,23457E+11\n", want: "line 2: invalid key \"1,23457E+11\": a spreadsheet has rounded it"},
		"line break":       {text: "id\n\"a\nb\"\n", want: "line break"},
		"long key":         {text: strings.Repeat("k", 513), want: "longer than 512 bytes"},
		"Latin-1":          {text: "bob\njos\xe9\n", want: `line 2: invalid key "jos\xe9": the encoding`},
		"truncated UTF-16": {text: "\xff\xfea\x00b", want: "truncated"},
		"UTF-32":           {text: "\xff\xfe\x00\x00a\x00\x00\x00", want: "not UTF-8 or UTF-16"},
		"workbook":         {text: "PK\x03\x04\x14", want: "workbook"},
		"JSON":             {text: "[\n\"a\",\n\"b\"\n]\n", want: "this is JSON"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := keyfile.Parse([]byte(c.text), c.options)
			require.ErrorContains(t, err, c.want)
		})
	}
}
