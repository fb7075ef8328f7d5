package demo

import (
	"cmp"
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/hoistflags/hoist/cmd/hoist/internal/command"
	"github.com/hoistflags/hoist/cmd/hoist/internal/flagfiles"
	"github.com/hoistflags/hoist/cmd/hoist/internal/remote"
	"github.com/hoistflags/hoist/fsm/model"
	"github.com/hoistflags/hoist/internal/manifest"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
)

//go:embed shop
var shopFiles embed.FS

const (
	production = "production"
	approvers  = "release-managers" // approve the change requests of the teams and of the visitor
	visitor    = "admin"            // the owner of the token that signs the visitor in
)

// teamWork is the content of shop/team.yaml.
type teamWork struct {
	Teams        []string       `yaml:"teams"`
	Edits        []flagEdit     `yaml:"edits"`
	Schedules    []flagSchedule `yaml:"schedules"`
	Triggers     []flagTrigger  `yaml:"triggers"`
	Applications []application  `yaml:"applications"`
}

type flagEdit struct {
	Flag         string   `yaml:"flag"`
	Environments []string `yaml:"in"`
	Default      string   `yaml:"default"`
	Value        float64  `yaml:"value"`
	Reason       string   `yaml:"reason"`
	Notes        string   `yaml:"notes"`
	Open         bool     `yaml:"open"`
}

type flagSchedule struct {
	Flag   string `yaml:"flag"`
	Name   string `yaml:"name"`
	InDays int    `yaml:"inDays"`
	Days   int    `yaml:"days"`
}

type flagTrigger struct {
	Flag   string `yaml:"flag"`
	Name   string `yaml:"name"`
	Action string `yaml:"action"`
}

// installation is the shop that a visitor sees, in the default tenant. Its teams write through the public API with their own tokens.
// It is read-only after installShop.
type installation struct {
	teamWork
	admin *remote.Node
	nodes map[string]*remote.Node // API clients, by team
	flags []*hoistv1.Flag         // the first definitions
	keys  map[sdkKey]string       // secrets
}

// sdkKey identifies the token of an application.
type sdkKey struct{ application, environment string }

// newQuietApp returns an App for the demo's own writes, whose effects and retries are not printed.
func newQuietApp() *command.App {
	return &command.App{Stdout: io.Discard, Stderr: io.Discard, Timeout: 30 * time.Second}
}

// installShop creates the shop in a new cluster. Its templates query metricsAddress, and the steps of its canaries last hold.
func installShop(ctx context.Context, admin remote.Target, metricsAddress string, hold time.Duration) (*installation, error) {
	in := &installation{nodes: map[string]*remote.Node{}, keys: map[sdkKey]string{}}
	data, err := shopFiles.ReadFile("shop/team.yaml")
	if err != nil {
		return nil, err
	}
	if err := yaml.Load(data, &in.teamWork, yaml.WithKnownFields()); err != nil {
		return nil, fmt.Errorf("reading shop/team.yaml: %w", err)
	}
	admin.Environment = production
	in.admin, err = remote.Dial(admin)
	if err != nil {
		return nil, err
	}
	if err := in.createTokens(ctx); err != nil {
		return nil, fmt.Errorf("creating the shop's tokens: %w", err)
	}
	placeholders := strings.NewReplacer("$METRICS", metricsAddress, "$HOLD", hold.String())
	for _, team := range in.Teams {
		if err := in.applyFlagFile(ctx, team, placeholders); err != nil {
			return nil, fmt.Errorf("applying the flags of %s: %w", team, err)
		}
	}
	listed, err := in.admin.Flags.List(ctx, &hoistv1.ListFlagsRequest{Environment: production, Read: linearizable()})
	if err != nil {
		return nil, fmt.Errorf("listing the shop's flags: %w", err)
	}
	for _, state := range listed.GetFlags() {
		in.flags = append(in.flags, state.GetFlag())
	}
	for _, schedule := range in.Schedules {
		if err := in.createSchedule(ctx, schedule); err != nil {
			return nil, fmt.Errorf("scheduling %s: %w", schedule.Flag, err)
		}
	}
	for _, trigger := range in.Triggers {
		request := &hoistv1.CreateTokenRequest{Kind: "trg", Name: trigger.Name, Action: trigger.Action, Flags: []string{trigger.Flag},
			Environments: []string{production}}
		if _, err := createToken(ctx, in.admin, request); err != nil {
			return nil, fmt.Errorf("creating the trigger %s: %w", trigger.Name, err)
		}
	}
	for _, edit := range in.Edits {
		if err := in.editFlag(ctx, edit); err != nil {
			return nil, fmt.Errorf("editing %s: %w", edit.Flag, err)
		}
	}
	return in, nil
}

func linearizable() *hoistv1.ReadOptions {
	return &hoistv1.ReadOptions{Consistency: hoistv1.Consistency_CONSISTENCY_LINEARIZABLE}
}

// createTokens creates a token for each team, for the approvers and for each application.
func (in *installation) createTokens(ctx context.Context) (err error) {
	for _, team := range append(slices.Clone(in.Teams), approvers) {
		request := &hoistv1.CreateTokenRequest{Kind: "adm", Role: "editor", Owner: team + "-team"}
		if team == approvers {
			request.Role, request.Owner = "approver", approvers
		}
		target := in.admin.Target
		target.Token, err = createToken(ctx, in.admin, request)
		if err != nil {
			return err
		}
		in.nodes[team], err = remote.Dial(target)
		if err != nil {
			return err
		}
	}
	for _, app := range in.Applications {
		request := &hoistv1.CreateTokenRequest{Kind: "srv", Name: app.Name, Owner: "platform-team", Environments: []string{app.Environment}}
		in.keys[sdkKey{app.Name, app.Environment}], err = createToken(ctx, in.admin, request)
		if err != nil {
			return err
		}
	}
	return nil
}

// createToken returns the secret of a new token in the tenant of n.
func createToken(ctx context.Context, n *remote.Node, request *hoistv1.CreateTokenRequest) (string, error) {
	request.Seed = command.NewSeed()
	created, err := command.Send(ctx, newQuietApp(), &command.Writing{},
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.TokenSecret, error) {
			request.Write = o
			return n.Tokens.Create(ctx, request)
		})
	return created.GetSecret(), err
}

// applyFlagFile applies a team's file to every environment.
func (in *installation) applyFlagFile(ctx context.Context, team string, placeholders *strings.Replacer) error {
	name := "shop/flags/" + team + ".yaml"
	data, err := shopFiles.ReadFile(name)
	if err != nil {
		return err
	}
	content, findings := manifest.Parse(manifest.Source{Name: name, Data: []byte(placeholders.Replace(string(data)))})
	if findings.Failed() {
		return errors.New(findings.String())
	}
	n, reason := in.nodes[team], "Add the flags of the "+team+" team"
	for _, environment := range []string{remote.DefaultEnvironment, "staging", production} {
		done, err := command.Send(ctx, newQuietApp(), writingFor(environment, reason),
			func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ApplyResponse, error) {
				return n.Manifest.Apply(ctx, &hoistv1.ApplyRequest{
					OneTime:     true,
					Environment: environment,
					Manifest:    flagfiles.Manifest(content),
					Write:       o,
				})
			})
		if err != nil {
			return err
		}
		if err := in.approveAndApply(ctx, n, done.GetReceipt()); err != nil {
			return err
		}
	}
	return nil
}

// writingFor returns the options of a write, which in production opens a change request.
func writingFor(environment, reason string) *command.Writing {
	if environment == production {
		return &command.Writing{Change: reason}
	}
	return &command.Writing{Comment: reason}
}

// approveAndApply completes the change request that a write opened, if any.
func (in *installation) approveAndApply(ctx context.Context, author *remote.Node, receipt *hoistv1.Receipt) error {
	if receipt.GetChangeId() == "" {
		return nil
	}
	if err := moveChange(ctx, in.nodes[approvers], &hoistv1.MoveChangeRequest{Id: receipt.GetChangeId(), Move: "approve"}); err != nil {
		return err
	}
	return moveChange(ctx, author, &hoistv1.MoveChangeRequest{Id: receipt.GetChangeId(), Move: "apply"})
}

func moveChange(ctx context.Context, n *remote.Node, request *hoistv1.MoveChangeRequest) error {
	_, err := command.Send(ctx, newQuietApp(), &command.Writing{},
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.MoveChangeResponse, error) {
			request.Write = o
			return n.Changes.Move(ctx, request)
		})
	return err
}

// ownerOf returns the API client of the team that owns a flag.
func (in *installation) ownerOf(key string) (*remote.Node, error) {
	for _, flag := range in.flags {
		if n := in.nodes[flag.GetOwner()]; flag.GetKey() == key && n != nil {
			return n, nil
		}
	}
	return nil, fmt.Errorf("flag %q not found among the flags of the shop's teams", key)
}

func (in *installation) editFlag(ctx context.Context, edit flagEdit) error {
	n, err := in.ownerOf(edit.Flag)
	if err != nil {
		return err
	}
	for _, environment := range edit.Environments {
		got, err := n.Flags.Get(ctx, &hoistv1.GetFlagRequest{Environment: environment, Key: edit.Flag, Read: linearizable()})
		if err != nil {
			return err
		}
		flag := got.GetState().GetFlag()
		if flag.GetKind() == "config" {
			flag.Value = structpb.NewNumberValue(edit.Value)
		} else {
			flag.Enabled, flag.Default = true, &hoistv1.Serve{Variant: edit.Default}
		}
		w := writingFor(environment, edit.Reason)
		w.Comment = cmp.Or(edit.Notes, w.Comment)
		done, err := command.Send(ctx, newQuietApp(), w, func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.FlagReceipt, error) {
			return n.Flags.Put(ctx, &hoistv1.PutFlagRequest{Environment: environment, Flag: flag, Write: o})
		})
		if err != nil {
			return err
		}
		if id := done.GetReceipt().GetChangeId(); edit.Open {
			err = moveChange(ctx, n, &hoistv1.MoveChangeRequest{Id: id, Move: "request-review", Reviewers: []string{visitor}})
		} else {
			err = in.approveAndApply(ctx, n, done.GetReceipt())
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (in *installation) createSchedule(ctx context.Context, s flagSchedule) error {
	n, err := in.ownerOf(s.Flag)
	if err != nil {
		return err
	}
	start := time.Now().UTC().Truncate(24*time.Hour).AddDate(0, 0, s.InDays)
	schedule := &hoistv1.Schedule{Environment: production, Flag: s.Flag, Name: s.Name, Action: "ENABLE",
		Start: timestamppb.New(start), End: timestamppb.New(start.AddDate(0, 0, s.Days))}
	done, err := command.Send(ctx, newQuietApp(), writingFor(production, s.Name),
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.ScheduleReceipt, error) {
			return n.Schedules.Create(ctx, &hoistv1.CreateScheduleRequest{Schedule: schedule, Write: o})
		})
	if err != nil {
		return err
	}
	return in.approveAndApply(ctx, n, done.GetReceipt())
}

// dialAs returns a client for each server with the production key of an application.
func (in *installation) dialAs(application string, addresses []string) ([]*remote.Node, error) {
	var nodes []*remote.Node
	for _, address := range addresses {
		n, err := remote.Dial(remote.Target{Addr: address, Token: in.keys[sdkKey{application, production}]})
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// setProductionPolicy lets the teams kill in production, and start rollouts there without approval only from a template.
func (in *installation) setProductionPolicy(ctx context.Context) error {
	request := &hoistv1.SetPolicyRequest{Environment: production, Fields: []string{"rollouts", "editorsMayKill"},
		Policy: &hoistv1.EnvironmentPolicy{Rollouts: model.RolloutsTemplates, EditorsMayKill: true}}
	_, err := command.Send(ctx, newQuietApp(), &command.Writing{},
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.SetPolicyResponse, error) {
			request.Write = o
			return in.admin.Envs.SetPolicy(ctx, request)
		})
	if err != nil {
		return fmt.Errorf("setting the policy of %s: %w", production, err)
	}
	return nil
}

// startRollout rolls the variant "on" out in production, as the flag's owner, and returns the rollout's ID.
func (in *installation) startRollout(ctx context.Context, flag, template string) (string, error) {
	n, err := in.ownerOf(flag)
	if err != nil {
		return "", err
	}
	start := &hoistv1.TemplateStart{Template: template, Flag: flag, Variant: "on"}
	done, err := command.Send(ctx, newQuietApp(), &command.Writing{},
		func(ctx context.Context, o *hoistv1.WriteOptions) (*hoistv1.StartRolloutResponse, error) {
			return n.Rollouts.Start(ctx, &hoistv1.StartRolloutRequest{Environment: production, FromTemplate: start, Write: o})
		})
	if err != nil {
		return "", fmt.Errorf("starting the rollout of %s: %w", flag, err)
	}
	return done.GetRollout().GetId(), nil
}
