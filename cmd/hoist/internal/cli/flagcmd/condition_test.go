package flagcmd

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestParseCondition_BuildsClause(t *testing.T) {
	for text, want := range map[string]string{
		`plan in pro, team`:            `{"attribute":"plan","operator":"in","values":["pro","team"]}`,
		` city  not in New York `:      `{"attribute":"city","operator":"in","values":["New York"],"negate":true}`,
		`org in "A, B and C","5"" x"`:  `{"attribute":"org","operator":"in","values":["A, B and C","5\" x"]}`,
		`zip in 01067,10115`:           `{"attribute":"zip","operator":"in","values":["01067","10115"],"coerce":true}`,
		`age gte 18`:                   `{"attribute":"age","operator":"gte","values":[18]}`,
		`app semver-gte 3.2`:           `{"attribute":"app","operator":"semver-gte","values":["3.2"]}`,
		`t after 2030-01-01T00:00:00Z`: `{"attribute":"t","operator":"after","values":["2030-01-01T00:00:00Z"]}`,
		`id matches ^a{1,3}$`:          `{"attribute":"id","operator":"matches","values":["^a{1,3}$"]}`,
		`email not exists`:             `{"attribute":"email","operator":"exists","negate":true}`,
		`not segment staff,beta`:       `{"operator":"segment","values":["staff","beta"],"negate":true}`,
		`segment in retail`:            `{"attribute":"segment","operator":"in","values":["retail"]}`,
		`plan=pro`:                     `{"attribute":"plan","operator":"in","values":["pro"]}`,
		`plan != pro`:                  `{"attribute":"plan","operator":"in","values":["pro"],"negate":true}`,
		`plan NOT IN pro`:              `{"attribute":"plan","operator":"in","values":["pro"],"negate":true}`,
		`segment == retail`:            `{"attribute":"segment","operator":"in","values":["retail"]}`,
		`url contains a=b`:             `{"attribute":"url","operator":"contains","values":["a=b"]}`,
		`price >= 3.10`:                `{"attribute":"price","operator":"gte","values":[3.1]}`,
		`t after 2030-01-01`:           `{"attribute":"t","operator":"after","values":["2030-01-01T00:00:00Z"],"coerce":true}`,
		`app semver-gte v3.2.0`:        `{"attribute":"app","operator":"semver-gte","values":["3.2.0"],"as":"tagged-version"}`,
		`payments prerequisite on`:     `{"attribute":"payments","operator":"prerequisite","values":["on"]}`,
	} {
		clause, err := parseCondition(text)
		require.NoError(t, err, text)
		got, err := json.Marshal(clause)
		require.NoError(t, err)
		require.JSONEq(t, want, string(got), text)
	}
}

func TestParseCondition_RejectsMalformedText(t *testing.T) {
	for text, want := range map[string]string{
		``:                              "expected an attribute, an operator and values",
		`plan`:                          "expected an attribute, an operator and values",
		`plan =~ pro`:                   "cidr, exists",
		`plan equals pro`:               "use in;",
		`plan neq pro`:                  `use in with "not" before it`,
		`app_version gte 3.2.0`:         "use semver-gte",
		`app_version >= 3.10`:           "use semver-gte",
		`created > 2030-01-01`:          "use before or after",
		`total > 1,000`:                 "write 1000",
		`plan in`:                       "expected a value after in",
		`segment`:                       "expected a value after segment",
		`plan in pro,`:                  "a value is empty",
		`plan in [pro, team]`:           "without brackets",
		`plan in "pro`:                  "must enclose a whole value",
		`plan in pro and country in DE`: "one --if for each condition",
		`age gt NaN`:                    "needs numbers",
		`app semver-gte new`:            "not a semantic version",
		`email exists true`:             "does not accept values",
		`id share 10%`:                  "hoist flag edit",
	} {
		_, err := parseCondition(text)
		require.ErrorContains(t, err, want, text)
	}
}
