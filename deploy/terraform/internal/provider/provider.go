// Package provider implements the Terraform provider of hoist.
//
// One implementation of plan, refresh and apply (resource.go, plan.go, apply.go) serves all resources. An objectType supplies what differs
// between them. Its attributes are derived from the struct that defines the object in hoist, so a new field of a flag, token or policy
// needs no change here.
package provider

import (
	"cmp"
	"context"
	"os"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/datasource"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/provider"
	"github.com/hashicorp/terraform-plugin-framework/provider/schema"
	"github.com/hashicorp/terraform-plugin-framework/providerserver"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/hoistflags/hoist/fsm/replay/duration"
	hoistv1 "github.com/hoistflags/hoist/transport/api/hoist/v1"
	"github.com/hoistflags/hoist/transport/client"
	"github.com/hoistflags/hoist/transport/workload"
)

// Serve runs the provider as a plugin until Terraform stops it.
func Serve(version string) error {
	return providerserver.Serve(context.Background(), func() provider.Provider { return hoistProvider{version} },
		providerserver.ServeOpts{Address: "registry.opentofu.org/hoistflags/hoist"})
}

type hoistProvider struct{ version string }

// settings is the provider block.
type settings struct {
	Address     types.String `tfsdk:"address"`
	Token       types.String `tfsdk:"token"`
	Tenant      types.String `tfsdk:"tenant"`
	CAFile      types.String `tfsdk:"ca_file"`
	CertFile    types.String `tfsdk:"cert_file"`
	KeyFile     types.String `tfsdk:"key_file"`
	Timeout     types.String `tfsdk:"timeout"`
	ChangeTitle types.String `tfsdk:"change_title"`
}

const defaultTimeout = time.Minute

func (p hoistProvider) Metadata(_ context.Context, _ provider.MetadataRequest, resp *provider.MetadataResponse) {
	resp.TypeName, resp.Version = "hoist", p.version
}

func (hoistProvider) Schema(_ context.Context, _ provider.SchemaRequest, resp *provider.SchemaResponse) {
	optional := func(description string) schema.Attribute {
		return schema.StringAttribute{Optional: true, Description: description}
	}
	resp.Schema = schema.Schema{Description: "Manages a hoist cluster.", Attributes: map[string]schema.Attribute{
		"address": optional("Server URLs, separated by commas. Default: HOIST_ADDR."),
		"token": schema.StringAttribute{Optional: true, Sensitive: true,
			Description: "An admin token. Default: HOIST_TOKEN, or else the workload identity."},
		"tenant":       optional("The tenant of resources that name none. Default: HOIST_TENANT, or else the token's tenant."),
		"ca_file":      optional("PEM file with the CAs that verify the servers. Default: HOIST_CA_FILE, or else the system's CAs."),
		"cert_file":    optional("PEM client certificate for mutual TLS. Default: HOIST_CERT_FILE."),
		"key_file":     optional("PEM private key of cert_file. Default: HOIST_KEY_FILE."),
		"timeout":      optional("Time limit of one request, including its retries. Default: 1m."),
		"change_title": optional("Opens a change request with this title for each write that needs approval. Default: HOIST_CHANGE_TITLE."),
	}}
}

func (hoistProvider) Configure(ctx context.Context, req provider.ConfigureRequest, resp *provider.ConfigureResponse) {
	if !req.Config.Raw.IsFullyKnown() { // the cluster is created in the same run, so only creations can be planned
		return
	}
	var s settings
	if resp.Diagnostics.Append(req.Config.Get(ctx, &s)...); resp.Diagnostics.HasError() {
		return
	}
	timeout := defaultTimeout
	if !s.Timeout.IsNull() {
		var err error
		if timeout, err = duration.Parse(s.Timeout.ValueString()); err != nil || timeout <= 0 {
			resp.Diagnostics.AddAttributeError(path.Root("timeout"), "Invalid timeout",
				"Expected a positive duration with a unit, such as 90s.")
			return
		}
	}
	servers, err := parseAddresses(settingOrEnv(s.Address, "HOIST_ADDR"))
	if err != nil {
		resp.Diagnostics.AddAttributeError(path.Root("address"), "Invalid address", err.Error())
		return
	}
	httpClient, err := client.NewHTTPClientWith(client.TLSFiles{CA: settingOrEnv(s.CAFile, "HOIST_CA_FILE"),
		Cert: settingOrEnv(s.CertFile, "HOIST_CERT_FILE"), Key: settingOrEnv(s.KeyFile, "HOIST_KEY_FILE")})
	if err != nil {
		resp.Diagnostics.AddError("Invalid TLS settings", err.Error())
		return
	}
	f := &failover{
		servers: servers, http: httpClient, timeout: timeout,
		token: settingOrEnv(s.Token, "HOIST_TOKEN"), tenant: settingOrEnv(s.Tenant, "HOIST_TENANT"),
	}
	if f.token == "" {
		f.workload, err = workload.FromEnvironment(os.Getenv)
		if err != nil {
			resp.Diagnostics.AddError("Invalid workload identity", err.Error())
			return
		}
	}
	a := newAPI(f)
	self, err := a.tokens.Self(ctx, &hoistv1.SelfRequest{})
	if err != nil {
		resp.Diagnostics.AddError("Cannot connect to hoist", errorText(err)+"\n\nCheck address, token and ca_file in the provider block.")
		return
	}
	a.caller, a.tenant = self.GetToken(), cmp.Or(f.tenant, self.GetTenant())
	a.changeTitle = settingOrEnv(s.ChangeTitle, "HOIST_CHANGE_TITLE")
	resp.ResourceData = a
}

// settingOrEnv returns a setting, or an environment variable if the setting is omitted. It trims the newline of a value from a file.
func settingOrEnv(setting types.String, variable string) string {
	if setting.IsNull() {
		return strings.TrimSpace(os.Getenv(variable))
	}
	return strings.TrimSpace(setting.ValueString())
}

func (hoistProvider) Resources(context.Context) (out []func() resource.Resource) {
	objectTypes := []*objectType{
		tenantType, environmentType, policyType, tokenType, triggerType, notificationTargetType, templateType, segmentType, flagType,
	}
	for _, t := range objectTypes {
		out = append(out, func() resource.Resource { return &objectResource{objectType: t} })
	}
	return out
}

func (hoistProvider) DataSources(context.Context) []func() datasource.DataSource { return nil }
