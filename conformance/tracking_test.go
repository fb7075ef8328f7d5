package conformance

import (
	"io"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// The hooks of examples/ofrep-tracking, used as their comments say.
func TestOFREPProviders_ReportOutcomes(t *testing.T) {
	t.Parallel()
	running := startDevServer(t, "../examples/shop")
	running.runCLI(t, "flag", "create", "button", "--type", "string", "--variant", "red=red",
		"--variant", "blue=blue", "--default", "red", "--enabled")
	running.runCLI(t, "metric", "put", "sales", "--event", "purchase")
	running.runCLI(t, "experiment", "create", "colour", "--flag", "button", "--split", "red,blue",
		"--metric", "sales", "--split-by", "account")
	running.runCLI(t, "experiment", "start", "colour")
	send := func(t *testing.T, batch string) string {
		r, err := http.NewRequest(http.MethodPost, running.url+"/api/v1/events", strings.NewReader(batch))
		require.NoError(t, err)
		r.Header = http.Header{"Authorization": {"Bearer " + running.serverToken}, "Content-Type": {"application/json"}}
		response, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		require.NoError(t, err)
		return string(body)
	}
	for language, script := range map[string][]string{
		"node": {"--input-type=module", "-e", `
import { OpenFeature } from '@openfeature/server-sdk';
import { OFREPProvider } from '@openfeature/ofrep-provider';
import { tracking } from '../../examples/ofrep-tracking/tracking.mjs';
const [, baseUrl, token] = process.argv;
await OpenFeature.setProviderAndWait(Object.assign(new OFREPProvider({ baseUrl }), { track: tracking(baseUrl, token) }));
OpenFeature.getClient().track('purchase', { targetingKey: 'ann', account: 'node', born: new Date(), tags: [{}], none: null }, { value: 20 });
OpenFeature.getClient().track('purchase', { targetingKey: 'bob' });`},
		"python": {"-B", "-c", `
import sys
sys.path.append("../../examples/ofrep-tracking")
from ofrep_tracking import *
from openfeature import api
api.set_provider(TrackingProvider(*sys.argv[1:]))
from datetime import datetime
about = EvaluationContext("ann", {"account": "python", "born": datetime.now(), "tags": [{}]})
api.get_client().track("purchase", about, TrackingEventDetails(value=20))
api.get_client().track("purchase", EvaluationContext("bob"))`},
	} {
		t.Run(language, func(t *testing.T) {
			who := `"units":{"account":"` + language + `"}`
			exposure := `{"flag":"button","label":"experiment/colour",` + who + `,"variant":`
			require.Contains(t, send(t, `{"exposures":[`+exposure+`"red"},`+exposure+`"blue"}]}`),
				`"counted"`, "one of them is the assigned variant")
			program := exec.Command(installDriver(t, language).run[0], append(script, running.url, running.serverToken)...)
			program.Dir = language
			message, err := program.CombinedOutput()
			require.NoError(t, err, "%s", message)
			require.Contains(t, string(message), "identifies users by account", "what is not counted is logged")
			require.Contains(t, send(t, `{"outcomes":[{"event":"purchase",`+who+`}]}`), `"repeated"`,
				"the server knows of a purchase already: %s", message)
		})
	}
}
