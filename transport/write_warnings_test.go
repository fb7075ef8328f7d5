package transport_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/hoistflags/hoist/evaluator"
	"github.com/hoistflags/hoist/fsm"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/transport"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/api/hoist/v1/hoistv1connect"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/internal/apitest"
	"github.com/hoistflags/hoist/transport/wire"
)

// flagServingOff returns a boolean flag that serves off, with further fields.
func flagServingOff(key, fields string) string {
	return strings.TrimSuffix(apitest.BoolFlagServing(key, "off"), "}") + `,"off":"off"` + fields + "}"
}

func ruleServingOnIf(clause string) string {
	return `,"rules":[{"id":"r","if":[` + clause + `],"then":{"variant":"on"}}]`
}

// startServerWithConfig starts a member of the fleet with a changed configuration.
func (f *fleet) startServerWithConfig(name string, edit func(*transport.Config)) {
	cfg := transport.Config{Store: f.node.Store, Node: f.node, NoAuth: true, Peers: fleetMember{f, name}, Plans: apitest.JSONPlans{}}
	if edit != nil {
		edit(&cfg)
	}
	server, err := transport.NewCore(cfg)
	require.NoError(f.t, err)
	f.stopAtCleanup(f.network.serveAs(f.t, name, server))
}

// mustRequest sends a request that must succeed.
func (f *fleet) mustRequest(method, url, body string, headers ...string) apitest.Response {
	f.t.Helper()
	r, err := http.NewRequestWithContext(f.t.Context(), method, "http://"+url, strings.NewReader(body))
	require.NoError(f.t, err)
	headers = append(headers, "Content-Type", "application/json", "X-Tenant-ID", "default")
	for i := 0; i < len(headers); i += 2 {
		r.Header.Set(headers[i], headers[i+1])
	}
	response, err := f.network.httpClient.Do(r)
	require.NoError(f.t, err)
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	require.NoError(f.t, err)
	require.Less(f.t, response.StatusCode, 300, string(text))
	return apitest.Response{Status: response.StatusCode, Header: response.Header, Body: string(text)}
}

func (f *fleet) evaluateAsApplication(application, server, flag, context string) {
	f.t.Helper()
	f.mustRequest("POST", server+"/ofrep/v1/evaluate/flags"+strings.TrimSuffix("/"+flag, "/"),
		`{"context":`+context+`}`, "Hoist-Application", application)
}

func (f *fleet) flagServiceOfServerA() hoistv1connect.FlagServiceClient {
	return hoistv1connect.NewFlagServiceClient(f.network.httpClient, "http://a")
}

// putFlagAndGetWarnings writes a flag at server a, and returns the warnings, which must equal those of a dry run.
func (f *fleet) putFlagAndGetWarnings(definition string) []string {
	f.t.Helper()
	flag, err := evaluator.DecodeFlag([]byte(definition))
	require.NoError(f.t, err)
	var warnings [2][]string
	for i, dryRun := range []bool{true, false} {
		done, err := f.flagServiceOfServerA().Put(f.t.Context(), &hoistv1.PutFlagRequest{
			Flag: wire.EncodeFlag(flag), Write: &hoistv1.WriteOptions{DryRun: dryRun},
		})
		require.NoError(f.t, err)
		warnings[i] = done.GetReceipt().GetWarnings()
	}
	require.Equal(f.t, warnings[0], warnings[1], "the dry run differs")
	return warnings[1]
}

// withoutPartialDataWarning drops the warning about partial data, which servers that have just started can cause.
func withoutPartialDataWarning(warnings []string) (others []string) {
	for _, w := range warnings {
		if !strings.HasPrefix(w, "partial data: ") {
			others = append(others, w)
		}
	}
	return others
}

func TestWarnings_RemovingFlagInUse(t *testing.T) {
	const inUse = `in use: flag checkout is evaluated by "shop" (2 evaluations in 24h`
	for name, write := range map[string]func(f *fleet, o *hoistv1.WriteOptions) (*hoistv1.Receipt, error){
		"delete": func(f *fleet, o *hoistv1.WriteOptions) (*hoistv1.Receipt, error) {
			done, err := f.flagServiceOfServerA().Delete(f.t.Context(), &hoistv1.DeleteFlagRequest{Key: "checkout", Write: o})
			return done.GetReceipt(), err
		},
		"archive": func(f *fleet, o *hoistv1.WriteOptions) (*hoistv1.Receipt, error) {
			done, err := f.flagServiceOfServerA().SetArchived(f.t.Context(), &hoistv1.SetArchivedRequest{Key: "checkout", Archived: true, Write: o})
			return done.GetReceipt(), err
		},
		"prune": func(f *fleet, o *hoistv1.WriteOptions) (*hoistv1.Receipt, error) {
			done, err := hoistv1connect.NewManifestServiceClient(f.network.httpClient, "http://a").Apply(f.t.Context(),
				&hoistv1.ApplyRequest{Force: true, Prune: true, PruneInUse: true, Write: o})
			return done.GetReceipt(), err
		},
	} {
		t.Run(name, func(t *testing.T) {
			withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
				f.startServerWithConfig("a", nil)
				f.startServerWithConfig("b", nil)
				f.node.PutFlagJSON(t, flagServingOff("unused", ""))
				f.evaluateAsApplication("shop", "b", "checkout", `{}`)
				f.evaluateAsApplication("shop", "b", "checkout", `{}`)
				check := func(warnings []string, err error) {
					t.Helper()
					require.NoError(t, err)
					warnings = slices.DeleteFunc(warnings, func(w string) bool { return strings.HasSuffix(w, "so it is pruned") })
					require.Len(t, withoutPartialDataWarning(warnings), 1)
					require.Contains(t, warnings[0], inUse)
				}
				var id string
				writeOptions := []*hoistv1.WriteOptions{
					{DryRun: true}, {DryRun: true, ChangeTitle: "clean up"}, {ChangeTitle: "clean up"},
				}
				for _, o := range writeOptions {
					receipt, err := write(f, o)
					check(receipt.GetWarnings(), err)
					id = receipt.GetChangeId()
				}
				review, err := hoistv1connect.NewChangeServiceClient(f.network.httpClient, "http://b").Get(t.Context(),
					&hoistv1.GetChangeRequest{Id: id})
				check(review.GetChange().GetWarnings(), err)
				require.Contains(t, f.mustRequest("GET", "a/api/v1/config/approvals/"+id, "").Body, "in use: flag checkout")

				_, err = hoistv1connect.NewChangeServiceClient(f.network.httpClient, "http://a").Move(t.Context(),
					&hoistv1.MoveChangeRequest{Id: id, Move: "cancel"}) // the write would name it as blocked
				require.NoError(t, err)
				if name != "prune" {
					_, err = write(f, nil)
					require.Equal(t, "unconfirmed", client.Info(err).GetDetail().GetCode())
				}
				receipt, err := write(f, &hoistv1.WriteOptions{Confirmed: true})
				check(receipt.GetWarnings(), err)
			})
		})
	}
}

func TestDeleteFlag_NeedsConfirmationOnlyIfInUse(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		time.Sleep(time.Minute) // in a bubble; the server has counted for the whole life of the next flag
		f.node.PutFlagJSON(t, flagServingOff("unused", ""))
		f.evaluateAsApplication("shop", "a", "checkout", `{}`)
		f.mustRequest("DELETE", "a/api/v1/config/feature-flags/unused", "")

		archived, err := evaluator.DecodeFlag([]byte(flagServingOff("checkout", `,"archived":true`)))
		require.NoError(t, err)
		_, err = f.flagServiceOfServerA().Put(t.Context(), &hoistv1.PutFlagRequest{Flag: wire.EncodeFlag(archived)})
		require.Equal(t, "unconfirmed", client.Info(err).GetDetail().GetCode())
		f.evaluateAsApplication("shop", "a", "checkout", `{}`)
		f.mustRequest("DELETE", "a/api/v1/config/feature-flags/checkout", "", "Hoist-Confirm", "true")
	})
}

func TestRevert_NeedsConfirmationOnlyIfDeletedFlagIsInUse(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		time.Sleep(time.Minute) // in a bubble; the server has counted for the whole life of the next flags
		history := hoistv1connect.NewHistoryServiceClient(f.network.httpClient, "http://a")
		revert := &hoistv1.RevertRequest{At: fmt.Sprint(f.node.Store.State().Index())}
		f.node.PutFlagJSON(t, flagServingOff("unused", ""))
		_, err := history.Revert(t.Context(), revert)
		require.NoError(t, err)

		f.node.PutFlagJSON(t, flagServingOff("used", ""))
		f.evaluateAsApplication("shop", "a", "used", `{}`)
		_, err = history.Revert(t.Context(), revert)
		require.Equal(t, "unconfirmed", client.Info(err).GetDetail().GetCode())
		f.evaluateAsApplication("shop", "a", "used", `{}`)
		revert.Write = &hoistv1.WriteOptions{Confirmed: true}
		_, err = history.Revert(t.Context(), revert)
		require.NoError(t, err)
	})
}

func TestPromotionRollback_NeedsConfirmationIfDeletedFlagIsInUse(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		staging := model.Scope{Tenant: fsm.DefaultTenant, Environment: "staging"}
		f.node.Write(t, fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}})
		created := f.mustRequest("POST", "a/api/v1/config/promotions", apitest.PromotionBody("dev", "staging", "FULL", ""))
		id := apitest.JSONField(t, created.Body, "promotionId").(string)
		path := "a/api/v1/config/promotions/" + id
		f.mustRequest("POST", path+"/validate", "{}")
		f.mustRequest("POST", path+"/execute", "{}")
		f.mustRequest("POST", "a/ofrep/v1/evaluate/flags/checkout", apitest.OFREPRequestBody, "X-Hoist-Environment", "staging")
		_, err := hoistv1connect.NewPromotionServiceClient(f.network.httpClient, "http://a").Move(t.Context(),
			&hoistv1.MovePromotionRequest{Id: id, Move: "rollback"})
		require.Equal(t, "unconfirmed", client.Info(err).GetDetail().GetCode())
		f.mustRequest("POST", path+"/rollback", "{}", "Hoist-Confirm", "true")
	})
}

func TestRemoval_OfAFlagInUseNeedsConfirmationOnEveryPath(t *testing.T) {
	staging := model.Scope{Tenant: fsm.DefaultTenant, Environment: "staging"}
	promote := func(t *testing.T, f *fleet, o *hoistv1.WriteOptions, startAt string) error {
		f.node.Write(t, fsm.DeleteFlag{Scope: model.Scope{Tenant: fsm.DefaultTenant, Environment: "dev"}, Key: "checkout"})
		promotions := hoistv1connect.NewPromotionServiceClient(f.network.httpClient, "http://a")
		created, err := promotions.Create(t.Context(), &hoistv1.CreatePromotionRequest{
			SourceEnvironment: "dev", TargetEnvironment: "staging", PromotionType: "FULL", Validate: true,
			Write: &hoistv1.WriteOptions{StartAt: startAt, Confirmed: o.GetConfirmed()},
		})
		if err == nil && startAt == "" {
			_, err = promotions.Move(
				t.Context(),
				&hoistv1.MovePromotionRequest{Id: created.GetPromotion().GetId(), Move: "execute", Write: o},
			)
		}
		return err
	}
	for name, remove := range map[string]func(*testing.T, *fleet, *hoistv1.WriteOptions) (isStopped bool){
		"promotion": func(t *testing.T, f *fleet, o *hoistv1.WriteOptions) bool {
			return client.Info(promote(t, f, o, "")).GetDetail().GetCode() == "unconfirmed"
		},
		"planned promotion": func(t *testing.T, f *fleet, o *hoistv1.WriteOptions) bool {
			return client.Info(promote(t, f, o, "2099-01-01T00:00:00Z")).GetDetail().GetCode() == "unconfirmed"
		},
		"apply": func(t *testing.T, f *fleet, o *hoistv1.WriteOptions) bool {
			files := &hoistv1.Manifest{Flags: [][]byte{[]byte(flagServingOff("checkout", `,"archived":true`)), []byte(flagServingOff("other", ""))}}
			out, err := hoistv1connect.NewManifestServiceClient(f.network.httpClient, "http://a").Apply(t.Context(),
				&hoistv1.ApplyRequest{Environment: "staging", Manifest: files, Force: true, KnowsConflicts: true, Write: o})
			require.NoError(t, err)
			f.mustRequest("POST", "a/ofrep/v1/evaluate/flags/other", apitest.OFREPRequestBody, "X-Hoist-Environment", "staging")
			return slices.ContainsFunc(out.GetWarnings(), func(w *hoistv1.ManifestWarning) bool { return w.GetKind() == "conflict" })
		},
	} {
		for _, isConfirmed := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " ", isConfirmed), func(t *testing.T) {
				withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
					f.startServerWithConfig("a", nil)
					f.node.Write(t, fsm.SetPolicy{Scope: staging, Policy: model.Policy{RequiredApprovals: new(0)}})
					created := f.mustRequest("POST", "a/api/v1/config/promotions", apitest.PromotionBody("dev", "staging", "FULL", ""))
					path := "a/api/v1/config/promotions/" + apitest.JSONField(t, created.Body, "promotionId").(string)
					f.mustRequest("POST", path+"/validate", "{}")
					f.mustRequest("POST", path+"/execute", "{}")
					f.mustRequest("POST", "a/ofrep/v1/evaluate/flags/checkout", apitest.OFREPRequestBody, "X-Hoist-Environment", "staging")

					require.Equal(t, !isConfirmed, remove(t, f, &hoistv1.WriteOptions{Confirmed: isConfirmed}))
					env, _ := f.node.Store.State().Environment(staging.Tenant, staging.Environment)
					flag, _, _ := env.Snapshot().Flag("checkout")
					require.Equal(t, isConfirmed, flag.Archived() || len(env.ScheduledChanges()) > 0)
				})
			})
		}
	}
}

func TestWarnings_PromotionThatArchivesFlagInUse(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		staging := model.Scope{Tenant: fsm.DefaultTenant, Environment: "staging"}
		old, err := evaluator.DecodeFlag([]byte(flagServingOff("old", "")))
		require.NoError(t, err)
		f.node.Write(t, fsm.PutFlag{Scope: staging, Flag: old})
		f.mustRequest("POST", "a/ofrep/v1/evaluate/flags/old", apitest.OFREPRequestBody, "X-Hoist-Environment", "staging")

		forced := apitest.PromotionBody("dev", "staging", "FULL", `,"force":true`)
		id := apitest.JSONField(t, f.mustRequest("POST", "a/api/v1/config/promotions", forced).Body, "promotionId").(string)
		path := "a/api/v1/config/promotions/" + id
		require.Contains(t, f.mustRequest("POST", path+"/validate", "{}").Header.Get("Hoist-Warning"), "in use: flag old")
		require.Contains(t, f.mustRequest("GET", path, "").Body, "in use: flag old")
		got, err := hoistv1connect.NewPromotionServiceClient(f.network.httpClient, "http://a").Get(t.Context(),
			&hoistv1.GetPromotionRequest{Id: id})
		require.NoError(t, err)
		require.Contains(t, got.GetPromotion().GetWarnings()[0], "archiving it")

		_, document := apitest.OpenAPIDocument(t)
		impact := f.mustRequest("GET", path+"/impact", "")
		apitest.RequireMatchesOpenAPI(t, document, "GET /api/v1/config/promotions/{id}/impact", impact)
		require.Contains(t, impact.Body, `{"key":"old","change":"removed","users":1}`)
	})
}

func TestWarnings_UnusedFlagWithBulkReader(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		remove := func() []string {
			done, err := f.flagServiceOfServerA().Delete(t.Context(),
				&hoistv1.DeleteFlagRequest{Key: "checkout", Write: &hoistv1.WriteOptions{DryRun: true}})
			require.NoError(t, err)
			return withoutPartialDataWarning(done.GetReceipt().GetWarnings())
		}
		require.Empty(t, remove())
		f.evaluateAsApplication("web", "a", "", `{}`)
		require.Equal(t, []string{
			`possibly in use: no evaluation of checkout was reported in 24h, but "web" read all flags at once and may not report which they use`,
		}, remove())
	})
}

func TestWarnings_Attributes(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		f.startServerWithConfig("b", nil)
		const typo = `{"attribute":"contry","operator":"in","values":["DE"]}`
		require.Empty(t, f.putFlagAndGetWarnings(flagServingOff("old", ruleServingOnIf(typo))), "no application has reported anything")
		f.evaluateAsApplication("shop", "b", "checkout",
			`{"targetingKey":"u","country":"DE","age":"42","user_id":7,"roles":["a"],"account":{"plan":"pro"}}`)

		for i, c := range []struct{ clause, want string }{
			{typo, `unknown attribute: rule r of flag f0 reads "contry", which no application reported in 24h; did you mean "country"?`},
			{`{"attribute":"userId","operator":"exists"}`, `did you mean "user_id"?`},
			{`{"attribute":"account.plan","operator":"in","values":["pro"]}`, `did you mean "/account/plan"?`},
			{`{"operator":"any","clauses":[` + typo + `]}`, `reads "contry"`},
			{
				`{"attribute":"age","operator":"gt","values":[18]}`,
				`attribute type: rule r of flag f4 reads "age" as number, but "shop" sends it as string`,
			},
			{`{"attribute":"user_id","operator":"in","values":["7"]}`, `as string, but "shop" sends it as number`},
			{`{"attribute":"/country/code","operator":"exists"}`, `as object, but "shop" sends it as string`},
			{`{"attribute":"age","operator":"gt","values":[18],"coerce":true}`, ""},
			{`{"attribute":"roles","operator":"in","values":["a"]}`, ""},
			{`{"attribute":"roles","operator":"some","clauses":[{"attribute":"item","operator":"in","values":["a"]}]}`, ""},
			{`{"attribute":"/account/plan","operator":"in","values":["pro"]}`, ""},
			{`{"attribute":"checkout","operator":"prerequisite","values":["on"]}`, ""},
		} {
			got := withoutPartialDataWarning(f.putFlagAndGetWarnings(flagServingOff(fmt.Sprint("f", i), ruleServingOnIf(c.clause))))
			if c.want == "" {
				require.Empty(t, got, c.clause)
				continue
			}
			require.Len(t, got, 1, c.clause)
			require.Contains(t, got[0], c.want)
		}

		require.Empty(t, f.putFlagAndGetWarnings(flagServingOff("old", ruleServingOnIf(typo)+`,"clientVisible":true`)),
			"the rule is untouched")
		f.node.Write(t, fsm.Kill{Scope: apitest.DevScope, Key: "old"})
		edited := flagServingOff("old", ruleServingOnIf(`{"attribute":"plan","operator":"exists"}`)+`,"clientVisible":true`)
		require.Contains(t, f.putFlagAndGetWarnings(edited)[0], `reads "plan"`, "a kill hides the rule")
		unkilled, err := f.flagServiceOfServerA().Unkill(t.Context(),
			&hoistv1.UnkillRequest{Key: "old", Write: &hoistv1.WriteOptions{Confirmed: true}})
		require.NoError(t, err)
		require.Len(t, unkilled.GetReceipt().GetWarnings(), 1)
		require.Equal(t, "ends-stop", unkilled.GetReceipt().GetWarningDetails()[0].GetCode())

		diff, err := hoistv1connect.NewManifestServiceClient(f.network.httpClient, "http://a").Diff(t.Context(),
			&hoistv1.DiffRequest{Manifest: &hoistv1.Manifest{Segments: [][]byte{[]byte(`{"key":"eu","rules":[{"if":[` + typo + `]}]}`)}}})
		require.NoError(t, err)
		require.Contains(t, diff.GetWarnings()[0].GetMessage(), `rule 1 of segment eu reads "contry"`)

		time.Sleep(time.Minute) // writes reuse the list of clients for a while
		f.mustRequest("GET", "b/api/client/features", "", "Unleash-Appname", "legacy")
		require.Regexp(t, `reads "tier", .* but 1 connected client cannot report attributes .*legacy`,
			f.putFlagAndGetWarnings(flagServingOff("tiered", ruleServingOnIf(`{"attribute":"tier","operator":"in","values":["gold"]}`)))[0])
	})
}

func TestWarnings_UnreadableForConnectedClients(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		f.startServerWithConfig("b", nil)
		const modulo = `{"attribute":"n","operator":"modulo","values":[2,0]}`
		require.Empty(t, f.putFlagAndGetWarnings(flagServingOff("early", ruleServingOnIf(modulo))), "no client is connected")
		f.node.PutFlagJSON(t, flagServingOff("banner", ""))
		f.mustRequest("GET", "b/api/client/features", "", "Unleash-Appname", "legacy")

		// The rollout waits before its first weight, so the flag is still readable when the write returns.
		started := f.mustRequest(
			"POST",
			"a/api/v1/rollouts?environment=dev",
			`{"name":"p","flag":"banner","target":{"variant":"on"},"analysis":"none","steps":[{"hold":"1h"},{"setWeight":10},{"hold":"1h"}]}`,
		)
		require.Regexp(t, `unreadable: 1 connected client cannot read flag banner \(.*legacy.*cannot be translated for unleash`,
			started.Header.Get("Hoist-Warning"))
		require.Empty(t,
			f.putFlagAndGetWarnings(flagServingOff("plain", ruleServingOnIf(`{"attribute":"plan","operator":"in","values":["pro"]}`))))

		time.Sleep(2 * time.Minute) // the Unleash client is gone
		stream, err := hoistv1connect.NewSyncServiceClient(f.network.httpClient, "http://b").Follow(t.Context(),
			&hoistv1.FollowRequest{Form: 2})
		require.NoError(t, err)
		defer stream.Close()
		require.True(t, stream.Receive())
		f.node.Write(t, fsm.PutSegment{Scope: apitest.DevScope, Segment: &evaluator.Segment{Key: "even"}})
		require.Empty(t, f.putFlagAndGetWarnings(flagServingOff("dependent", ruleServingOnIf(`{"operator":"segment","values":["even"]}`))))
		diff, err := hoistv1connect.NewManifestServiceClient(f.network.httpClient, "http://a").Diff(t.Context(),
			&hoistv1.DiffRequest{
				Manifest: &hoistv1.Manifest{Segments: [][]byte{[]byte(`{"key":"even","rules":[{"if":[` + modulo + `]}]}`)}},
			})
		require.NoError(t, err)
		require.Len(t, diff.GetWarnings(), 2, "the flag early is not touched")
		require.Equal(t, "overwritten", diff.GetWarnings()[0].GetKind())
		require.Regexp(t, "cannot read flag dependent .* newer schema version than 2", diff.GetWarnings()[1].GetMessage())
	})
}

// hangingMember is a server whose queries wait in vain for another server.
type hangingMember struct {
	fleetMember
	queries *atomic.Int32
}

func (m hangingMember) QueryServers(ctx context.Context, topic string, request []byte) (map[string][]byte, map[string]string) {
	if topic != "roster" { // polled in the background
		m.queries.Add(1)
	}
	responses, missing := m.fleetMember.QueryServers(ctx, topic, request)
	select {
	case <-ctx.Done():
	case <-time.After(2 * time.Second):
	}
	missing["b"] = "does not respond"
	return responses, missing
}

func TestWarnings_HangingServerDelaysWritesOnlyBriefly(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		var queries atomic.Int32
		f.startServerWithConfig("a", func(c *transport.Config) { c.Peers = hangingMember{fleetMember{f, "a"}, &queries} })
		put := func(definition string) {
			flag, err := evaluator.DecodeFlag([]byte(definition))
			require.NoError(t, err)
			_, err = f.flagServiceOfServerA().Put(t.Context(), &hoistv1.PutFlagRequest{Flag: wire.EncodeFlag(flag)})
			require.NoError(t, err)
		}
		begun := time.Now()
		put(flagServingOff("plain", ""))
		_, err := f.flagServiceOfServerA().Kill(t.Context(), &hoistv1.KillRequest{Key: "checkout"})
		require.NoError(t, err)
		require.Zero(t, queries.Load())

		for i := range 20 {
			put(flagServingOff("ruled", ruleServingOnIf(fmt.Sprintf(`{"attribute":"n","operator":"modulo","values":[100,%d]}`, i))))
		}
		require.Equal(t, 300*time.Millisecond, time.Since(begun), "only the first write waits")

		done, err := f.flagServiceOfServerA().Delete(t.Context(),
			&hoistv1.DeleteFlagRequest{Key: "plain", Write: &hoistv1.WriteOptions{Confirmed: true}})
		require.NoError(t, err)
		require.Len(t, done.GetReceipt().GetWarnings(), 1)
		require.Regexp(t, "^partial data: usage is unknown for plain: .*server b", done.GetReceipt().GetWarnings()[0])
		require.Equal(t, 600*time.Millisecond, time.Since(begun))
	})
}

func TestWarnings_UnreadableRingOfLaterStep(t *testing.T) {
	withFleetServingCheckout(t, func(t *testing.T, f *fleet) {
		f.startServerWithConfig("a", nil)
		even, err := evaluator.DecodeSegment(
			[]byte(`{"key":"even","rules":[{"if":[{"attribute":"n","operator":"modulo","values":[2,0]}]}]}`))
		require.NoError(t, err)
		f.node.Write(t, fsm.PutSegment{Scope: apitest.DevScope, Segment: even})
		f.node.PutFlagJSON(t, flagServingOff("banner", ""))
		stream, err := hoistv1connect.NewSyncServiceClient(f.network.httpClient, "http://a").Follow(t.Context(),
			&hoistv1.FollowRequest{Form: 2})
		require.NoError(t, err)
		defer stream.Close()
		require.True(t, stream.Receive())
		started := f.mustRequest("POST", "a/api/v1/rollouts?environment=dev",
			`{"name":"p","flag":"banner","target":{"variant":"on"},"analysis":"none",
			"strategy":"rings","rings":[{"name":"even","segments":["even"]}],"steps":[{"hold":"1h"},{"setRing":"even"},{"hold":"1h"}]}`)
		require.Contains(t, started.Header.Get("Hoist-Warning"), "cannot read flag banner")
	})
}

func TestWarnings_RolloutBlocksSchedule(t *testing.T) {
	n := apitest.NewNodeAtNewestVersion(t)
	n.PutFlagJSON(t, flagServingOff("banner", ""))
	web, _ := apitest.StartServer(t, n, apitest.WithCalendars, func(c *transport.Config) { c.Plans = apitest.JSONPlans{} })
	scheduled := apitest.Post(t, web.URL+"/api/v1/config/schedules/one-time",
		`{"flagId":"banner","action":"SET_VALUE","targetValue":"on","startTime":"2190-01-01T00:00:00Z"}`)
	require.Equal(t, http.StatusCreated, scheduled.Status, scheduled.Body)
	started := apitest.Post(t, web.URL+"/api/v1/rollouts",
		`{"name":"p","flag":"banner","target":{"variant":"on"},"analysis":"none","steps":[{"setWeight":10},{"hold":"1h"}]}`)
	require.Contains(t, strings.Join(started.Header.Values("Hoist-Warning"), "\n"),
		"the schedule is skipped unless that ends first", started.Body)
}
