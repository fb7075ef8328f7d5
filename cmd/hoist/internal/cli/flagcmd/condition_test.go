package flagcmd

import (
	"encoding/json"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
)

func TestParseCondition_BuildsClause(t *testing.T) {
	for text, want := range map[string]string{
		`plan in pro, team`:            `{"attribute":"plan","operator":"in","values":["pro","team"]}`,
		` city  not in New York `:      `{"attribute":"city","operator":"in","values":["New York"],"negate":true}`,
		`org in "A, B and C","5"" x"`:  `{"attribute":"org","operator":"in","values":["A, B and C","5\" x"]}`,
		`zip in 01067,10115`:           `{"attribute":"zip","operator":"in","values":["01067","10115"],"coerce":true}`,
		`age gte 18`:                   `{"attribute":"age","operator":"gte","values":[18]}`,
		`app semver-gte 3.2`:           `{"attribute":"app","operator":"semver-gte","values":["3.2.0"]}`,
		`app < V4-RC.1`:                `{"attribute":"app","operator":"semver-lt","values":["4.0.0-RC.1"],"as":"tagged-version"}`,
		`t after 2030-01-01T00:00:00Z`: `{"attribute":"t","operator":"after","values":["2030-01-01T00:00:00Z"],"coerce":true}`,
		`id matches ^a{1,3}$`:          `{"attribute":"id","operator":"matches","values":["^a{1,3}$"]}`,
		`email not exists`:             `{"attribute":"email","operator":"exists","negate":true}`,
		`not segment staff,beta`:       `{"operator":"segment","values":["staff","beta"],"negate":true}`,
		`plan is not free`:             `{"attribute":"plan","operator":"in","values":["free"],"negate":true}`,
		`email ends with @acme.com`:    `{"attribute":"email","operator":"ends-with","values":["@acme.com"]}`,
		`in segment beta`:              `{"operator":"segment","values":["beta"]}`,
		`plan=pro`:                     `{"attribute":"plan","operator":"in","values":["pro"]}`,
		`plan != pro`:                  `{"attribute":"plan","operator":"in","values":["pro"],"negate":true}`,
		`plan NOT IN pro`:              `{"attribute":"plan","operator":"in","values":["pro"],"negate":true}`,
		`/segment == retail`:           `{"attribute":"/segment","operator":"in","values":["retail"]}`,
		`url contains a=b`:             `{"attribute":"url","operator":"contains","values":["a=b"]}`,
		`price >= 3.10`:                `{"attribute":"price","operator":"gte","values":[3.1]}`,
		`t after 2030-01-01`:           `{"attribute":"t","operator":"after","values":["2030-01-01T00:00:00Z"],"coerce":true}`,
		`app semver-gte v3.2.0`:        `{"attribute":"app","operator":"semver-gte","values":["3.2.0"],"as":"tagged-version"}`,
		`payments prerequisite on`:     `{"attribute":"payments","operator":"prerequisite","values":["on"]}`,
	} {
		clause, _, err := parseCondition(text)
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
		`app_version >= 24.04.1`:        "not a semantic version",
		`email exists true`:             "does not accept values",
		`id share 10%`:                  "hoist flag edit",
	} {
		_, _, err := parseCondition(text)
		require.ErrorContains(t, err, want, text)
	}
}

func TestParseCondition_RejectsProbableMistakes(t *testing.T) {
	for text, want := range map[string]string{
		`cart_total gt 1,000`:                   "write 1000",
		`cart_total = 1,000`:                    "write 1000",
		`email = @shop.example`:                 "use ends-with",
		`price gte 9,99`:                        "decimal comma",
		`price > 1.000`:                         "write 1000, or 1",
		`price > 1.500`:                         "write 1500, or 1.5",
		`age between 18,65`:                     "is unknown",
		`age gte 18,65`:                         "has 2 values",
		`age > 18 and < 65`:                     "one --if for each",
		`18 < age < 65`:                         "needs numbers",
		`age => 18`:                             "is unknown",
		`total > $100`:                          "needs numbers",
		`total > 10k`:                           "needs numbers",
		`total > 1 000`:                         "needs numbers",
		`rate > 5%`:                             "needs numbers",
		`app semver-gte 3.2.0,4.0.0`:            "has 2 values",
		`app semver-gte 3.x`:                    "not a semantic version",
		`app semver-gte ^3.2.0`:                 "not a semantic version",
		`app gte v3.2.0`:                        "use semver-gte",
		`total >= 1.000.000`:                    "compares numbers",
		`created >= 31.12.2026`:                 "compares numbers",
		`created <= 2026-01-01`:                 "use before or after",
		`targetingKey in 10%`:                   "use a split",
		`created after 2026`:                    "milliseconds since 1970",
		`created before 20260101`:               "milliseconds since 1970",
		`created before 202601011200`:           "milliseconds since 1970",
		`created after 1767225600`:              "if it is seconds",
		`created after 01/02/2026`:              "write a date as",
		`created after yesterday`:               "write a date as",
		`created after 2026-02-30`:              "write a date as",
		`created after 2026-01-01 10:00`:        "write a date as",
		`created after 2026-01-01,2026-02-01`:   "has 2 values",
		`country not in DE AT`:                  "not a list",
		`currency in USD EUR`:                   "not a list",
		`country in DE;AT`:                      "not a list",
		`country in DE|AT`:                      "not a list",
		`country in DE/AT`:                      "not a list",
		`plan = pro | team`:                     "not a list",
		`plan in pro;`:                          "not a list",
		`id in 1;2;3`:                           "not a list",
		`email in ann@a.example bob@a.example`:  "not a list",
		`email ends-with @a.example|@b.example`: "not a list",
		`plan in pro or team`:                   "separate the values of one attribute with commas",
		`plan is not set`:                       "use != or not in",
		`email matches %@shop.example`:          "wildcard",
		`plan in (pro,team)`:                    "without brackets",
		`plan in {pro,team}`:                    "without brackets",
		`plan = 'pro'`:                          "single quotes",
		`plan in “pro”`:                         "quotation marks",
		`plan in „pro“,„team“`:                  "quotation marks",
		`plan = ‘pro’`:                          "quotation marks",
		`"plan" = pro`:                          "begins with punctuation",
		`!beta = true`:                          "begins with punctuation",
		`plan in not free`:                      "including its operator",
		`plan = !free`:                          "including its operator",
		`user in segment staff`:                 "use the operator segment",
		`plan in pro, country in DE`:            "not a condition",
		`plan=pro,country=DE`:                   "one --if for each",
		`plan=pro country=DE`:                   "not a condition",
		`plan=pro&country=DE`:                   "not a condition",
		`plan == pro && seats > 5`:              "one --if for each",
		`email matches @shop and plan in pro`:   "condition at its end",
		`email matches '@shop$'`:                "quotation marks",
		`email matches "a","b"`:                 "quotation marks",
		`email matches /@shop$/i`:               "JavaScript",
		`email matches *@shop.example`:          "pattern",
		`email = *@shop.example`:                "not a wildcard",
		`email in ann*@shop.example`:            "wildcard",
		`email contains %shop%`:                 "wildcard",
		`plan = *`:                              "wildcard",
		`email ends-with @shop\.example$`:       "use matches",
		`path starts-with ^admin`:               "use matches",
		`email = null`:                          "operator exists",
		`ip in 10.0.0.0/8`:                      "use the operator cidr",
		`ip cidr 10.0.0.*`:                      "not an address",
		`segment staff beta`:                    "key",
	} {
		t.Run(text, func(t *testing.T) {
			_, _, err := parseCondition(text)
			require.ErrorContains(t, err, want)
		})
	}
}

func TestParseCondition_NotesPlausibleMistakes(t *testing.T) {
	for _, text := range []string{
		`plan in pro team`, `city = New York`, `status = not started`, `country in de at`, `id in 1 2 3`, `plan in pro/team`,
		`plan in pro country in DE`, `age in 18-25`, `age in 18..25`, `age in >18`, `age in 65+`, `app = 3.x`,
		`email matches @a.example,@b.example`, `plan matches pro or team`,
		`total = 1,500`, `signup = 2024-01-01`, `email matches /acme/`, `app_version >= 3.2`, `country in DE，AT`,
		`ios >= 17.10`, `total = 9,99`, `company = Smith, Inc.`, `plan = None`, `plan = $PLAN`, `plan = ${PLAN}`, `user in 10%`,
		`beta = yes`, `email matches admin*`, `id matches test-*-eu`, `ios >= 17.9`, `macOS lt 10.9`, `user.plan = pro`,
		`account.plan = pro`, `ip in 192.0.2.7`,
	} {
		t.Run(text, func(t *testing.T) {
			_, note, err := parseCondition(text)
			require.NoError(t, err)
			require.NotEmpty(t, note)
		})
	}
}

func TestParseCondition_SelectsIntendedUsers(t *testing.T) {
	// The attribute, as JSON, of a user who meets the condition and of one who does not.
	for text, attributes := range map[string][2]string{
		`plan = pro`:                 {`"pro"`, `"free"`},
		`age = 18.0`:                 {`18`, `180`},
		`status in 200,404`:          {`404`, `200404`},
		`plan === pro`:               {`"pro"`, `"free"`},
		`plan !== free`:              {`"pro"`, `"free"`},
		`seats ≥ 5`:                  {`5`, `4`},
		`country = NO`:               {`"NO"`, `false`},
		`app >= v3.2.0`:              {`"v3.10.0"`, `"3.1.9"`},
		`app_version<3.10.0`:         {`"3.9.0"`, `"3.10.0"`},
		`created < 2026-01-01`:       {`"2025-12-31T23:59:59Z"`, `"2026-01-01"`},
		`created >= 2026-01-01`:      {`"2026-01-01"`, `"2025-12-31T23:59:59Z"`},
		`created>=2026-01-01`:        {`"2026-01-02"`, `"unknown"`},
		`not created >= 2026-01-01`:  {`"2025-12-31"`, `"2026-01-01"`},
		`id matches admin.*`:         {`"admin1"`, `"admi"`},
		`plan==pro`:                  {`"pro"`, `"=pro"`},
		`plan != free`:               {`"pro"`, `"free"`},
		`plan <> free`:               {`"pro"`, `"free"`},
		`plan IN pro, team`:          {`"team"`, `"pro, team"`},
		`plan = "pro"`:               {`"pro"`, `"\"pro\""`},
		`not plan in free`:           {`"pro"`, `"free"`},
		`country not in DE,AT`:       {`"FR"`, `"AT"`},
		`code in "DE AT"`:            {`"DE AT"`, `"DE"`},
		`city = "New York"`:          {`"New York"`, `"York"`},
		`name = O'Brien`:             {`"O'Brien"`, `"OBrien"`},
		`city in München,Zürich`:     {`"Zürich"`, `"Zurich"`},
		`id in auth0|5f7c`:           {`"auth0|5f7c"`, `"auth0"`},
		`label in env=prod,env=test`: {`"env=test"`, `"env"`},
		`email = ann+1@a.example`:    {`"ann+1@a.example"`, `"ann@a.example"`},
		`email != null`:              {`"ann@a.example"`, `null`},
		`plan != nil`:                {`"pro"`, `null`},
		`android >= 14`:              {`14`, `9`},
		`ratios > 1.5`:               {`2`, `1`},
		`app = v3.2.0`:               {`"3.2.0"`, `"v3.2.1"`},
		`app != v3.2.0`:              {`"3.2.1"`, `"3.2.0"`},
		`beta = true`:                {`true`, `false`},
		`beta in True`:               {`true`, `false`},
		`beta = FALSE`:               {`"FALSE"`, `true`},
		`beta = "True"`:              {`"True"`, `true`},
		`seats = 5`:                  {`5`, `50`},
		`zip in 01067`:               {`"01067"`, `"1067"`},
		`seats>=10`:                  {`10`, `9`},
		`seats > 10`:                 {`11`, `10`},
		`balance < -5`:               {`-6`, `-5`},
		`price <= 9.99`:              {`9.99`, `10`},
		`rate > 0.250`:               {`0.3`, `0.25`},
		`id modulo 2,0`:              {`4`, `5`},
		`targetingKey = 12345`:       {`"12345"`, `"1234"`},
		`targetingKey > 100`:         {`"101"`, `"99"`},
		`targetingKey modulo 2,0`:    {`"4"`, `"5"`},
		`created after 2026-01-01`:   {`"2026-01-02"`, `"2025-12-31"`},
		`created before 2026-01-01`:  {`"2025-12-31T23:00:00Z"`, `"2026-01-01"`},
		`created after 2026-01-01T12:00:00+01:00`: {`"2026-01-02"`, `"2026-01-01"`},
		`created after 1767225600000`:             {`"2026-01-02"`, `1767225500000`},
		`app semver-gte v3.2.0`:                   {`"v3.10.0"`, `"3.1.9"`},
		`app semver-lt 3.10`:                      {`"3.9.0"`, `"3.10.0"`},
		`app semver-eq 3.2.0,3.3.0`:               {`"3.3.0"`, `"3.4.0"`},
		`email ends-with @a.example,@b.example`:   {`"x@b.example"`, `"x@c.example"`},
		`path starts-with /api/`:                  {`"/api/v1"`, `"/app"`},
		`email not matches "@shop\.example$"`:     {`"ann@a.example"`, `"ann@shop.example"`},
		`plan matches ^(pro|team)$`:               {`"team"`, `"free"`},
		`id matches ^a{1,3}$`:                     {`"aa"`, `"aaaa"`},
		`ip cidr 10.0.0.0/8`:                      {`"10.1.2.3"`, `"11.0.0.1"`},
		`email exists`:                            {`"x"`, `null`},
	} {
		t.Run(text, func(t *testing.T) {
			clause, note, err := parseCondition(text)
			require.NoError(t, err)
			require.Empty(t, note)
			require.True(t, meetsClause(t, clause, attributes[0]))
			require.False(t, meetsClause(t, clause, attributes[1]))
		})
	}
}

// meetsClause evaluates a clause for a context whose attribute has this JSON value.
func meetsClause(t *testing.T, clause evaluator.Clause, value string) bool {
	t.Helper()
	flag := flagWithEditedTargets(t)
	flag.Enabled, flag.Rules = true, []evaluator.Rule{{ID: "r", If: []evaluator.Clause{clause}, Then: evaluator.Serve{Variant: "on"}}}
	compiled, err := evaluator.Compile(flag)
	require.NoError(t, err)
	user := &evaluator.Context{}
	require.NoError(t, evaluator.ParseContext([]byte(`{"`+clause.Attribute+`":`+value+`}`), user))
	return new(evaluator.Snapshot).EvaluateCompiled(compiled, user).Variant == "on"
}
