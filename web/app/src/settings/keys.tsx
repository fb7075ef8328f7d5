// SDK keys, a tab of Applications, and service tokens for automation, edges and emergencies, a section of Settings.
import type { TokenJson } from "../api/hoist/v1/token_pb";
import { ActionButton } from "../parts/act";
import { actorName, When } from "../parts/basics";
import { CheckField, formState, SelectField, TermsField } from "../parts/choices";
import { openDialog } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { ScreenTabs } from "../parts/screen-tabs";
import { currentEnv, self } from "../server/store";
import { type Column, Detail, environmentKeys, SettingsState, Section, SettingsTable } from "./settings-section";
import {
  type Access,
  callerScope,
  countIn,
  createToken,
  EnvironmentsField,
  environmentsOf,
  Expiry,
  ExpiryField,
  expiryOf,
  RevokeButton,
  RoleField,
  roleName,
  ScopeField,
  Secret,
  tokenEnvironments,
  tokenName,
  useTokens,
} from "./tokens";

const sdkKinds = new Map([
  ["srv", { name: "Server-side", hint: "For backends. It receives all flags with their rules, so keep it secret." }],
  ["cli", { name: "Client-side", hint: "For browsers and mobile apps. It evaluates only client-visible flags, and may be public." }],
]);

const serviceKinds = new Map([
  ["adm", { name: "API token", hint: "For CI, Terraform and scripts. It acts as its own user, which is also listed under Members." }],
  ["edg", { name: "Edge", hint: "Lets an edge subscribe to environments." }],
  ["brk", { name: "Break-glass", hint: "For emergencies: reads, kills flags and aborts rollouts, always with a reason." }],
]);

function KindField({ kinds, kind, change }: { kinds: typeof sdkKinds; kind: string; change: (kind: string) => void }) {
  return (
    <SelectField
      id="token-kind"
      label="Type"
      options={[...kinds].map(([key, { name }]) => [key, name])}
      hint={kinds.get(kind)?.hint}
      value={kind}
      change={change}
    />
  );
}

/** createSdkKey opens the dialog for a new server-side ("srv") or client-side ("cli") key. */
export function createSdkKey(initialKind = "srv", env = currentEnv()): void {
  const form = formState({ kind: initialKind, environment: env, scope: callerScope(), origins: [] as string[], rate: "", days: "" });
  openDialog({
    title: "New SDK key",
    text: "An SDK key lets an application evaluate the flags of one environment.",
    wide: true,
    field: { label: "Name, such as checkout-service", required: true },
    more: () => {
      const { kind, environment, scope, origins, rate, days } = form.value;
      return (
        <>
          <div class="field-pair">
            <KindField kinds={sdkKinds} kind={kind} change={(next) => form.set({ kind: next })} />
            <SelectField
              id="token-env"
              label="Environment"
              options={environmentKeys().map((key) => [key, key])}
              value={environment}
              change={(next) => form.set({ environment: next })}
            />
          </div>
          {kind === "cli" && (
            <TermsField
              id="token-origins"
              label="Allowed origins"
              hint="Such as https://app.example.com or http://localhost:*. Without an origin, browsers cannot use the key."
              value={origins}
              change={(next) => form.set({ origins: next })}
            />
          )}
          <ScopeField effect="Limits the flags that the application receives." scope={scope} change={(next) => form.set({ scope: next })} />
          <div class="field-pair">
            <TextField
              id="token-rate"
              label="Rate limit"
              placeholder="No limit"
              hint="Evaluations per second on each server."
              value={rate}
              change={(text) => form.set({ rate: text })}
            />
            <ExpiryField days={days} change={(text) => form.set({ days: text })} />
          </div>
        </>
      );
    },
    action: "Create",
    shows: [],
    act: async (name) => {
      const { kind, environment, scope, origins, rate, days } = form.value;
      const request = {
        kind,
        name,
        environments: [environment],
        scope,
        origins: kind === "cli" ? origins : [],
        rate: countIn("Rate limit", rate, 2 ** 32 - 1),
        expiresInMs: expiryOf(days),
      };
      await createToken(request, `SDK key ${name}`, (secret) => <Secret text={secret} label="the SDK key" />);
    },
  });
}

function createServiceToken(): void {
  const access: Access = { role: "editor", environments: undefined };
  const form = formState({
    ...access,
    kind: "adm",
    owner: "",
    scope: callerScope(),
    groups: [] as string[],
    actAs: false,
    everywhere: false,
    days: "",
  });
  const clusterWide = () => form.value.kind === "adm" && form.value.everywhere;
  openDialog({
    title: "New service token",
    text: "For a colleague, add a member instead.",
    wide: true,
    field: { label: "Name, such as deploy-pipeline", required: true },
    more: () => {
      const { kind, owner, role, environments, scope, groups, actAs, everywhere, days } = form.value;
      return (
        <>
          <div class="field-pair">
            <KindField kinds={serviceKinds} kind={kind} change={(next) => form.set({ kind: next })} />
            <TextField
              id="token-owner"
              label="Owner (optional)"
              hint="The user in the audit log. By default, the token's name."
              value={owner}
              change={(text) => form.set({ owner: text })}
            />
          </div>
          {kind === "adm" && <RoleField role={role} change={(next) => form.set({ role: next })} />}
          {!clusterWide() && <EnvironmentsField chosen={environments} change={(next) => form.set({ environments: next })} />}
          {kind === "adm" && !everywhere && (
            <ScopeField
              effect="Limits the flags and segments that the token can change."
              scope={scope}
              change={(next) => form.set({ scope: next })}
            />
          )}
          <div class="field-pair">
            {kind === "adm" && (
              <TermsField id="token-groups" label="Approver groups" value={groups} change={(next) => form.set({ groups: next })} />
            )}
            <ExpiryField days={days} change={(text) => form.set({ days: text })} />
          </div>
          {kind === "adm" && (
            <CheckField
              id="token-act-as"
              label="Act on behalf of users"
              hint="For a gateway that names the user in X-User-ID."
              value={actAs}
              change={(on) => form.set({ actAs: on })}
            />
          )}
          {kind === "adm" && self.value?.token?.everywhere && (
            <CheckField
              id="token-cluster"
              label="Cluster-wide"
              hint="Valid for every tenant and for cluster operations."
              value={everywhere}
              change={(on) => form.set({ everywhere: on })}
            />
          )}
        </>
      );
    },
    action: "Create",
    shows: [],
    act: async (name) => {
      const { kind, owner, role, environments, scope, groups, actAs, everywhere, days } = form.value;
      if (!name) {
        throw new Error("Name: enter what will use this token."); // without an owner, the token would act as the caller
      }
      const permissions = kind === "adm" ? { role, groups, actAs, everywhere, scope: everywhere ? [] : scope } : {};
      const request = {
        kind,
        name,
        owner: owner.trim() || name,
        environments: clusterWide() ? [] : environmentsOf(environments),
        expiresInMs: expiryOf(days),
        ...permissions,
      };
      await createToken(request, `Service token ${name}`, (secret) => <Secret text={secret} label="the token" />);
    },
  });
}

/** The API does not mark service tokens. An admin token counts as one if it has a name but no email address, or acts for other users. */
const isServiceToken = (token: TokenJson): boolean =>
  token.kind === "adm" ? Boolean(token.actAs || (token.name && !token.email)) : serviceKinds.has(token.kind ?? "");

function tokenColumns(typeOf: (token: TokenJson) => string | undefined, detailOf: (token: TokenJson) => string): Column<TokenJson>[] {
  const twoLines = (first: preact.ComponentChild, second: preact.ComponentChild) => [first, <Detail key="detail">{second}</Detail>];
  return [
    { title: "Name", cell: (token) => twoLines(<b key="name">{tokenName(token)}</b>, token.id) },
    { title: "Type", cell: (token) => twoLines(typeOf(token), detailOf(token)) },
    { title: "Environments", cell: tokenEnvironments },
    { title: "Scope", cell: (token) => token.scope?.join(", ") || <span class="muted">all flags</span> },
    {
      title: "Created",
      cell: (token) => twoLines(<When key="at" at={token.createdAt} />, token.createdBy?.id && `by ${actorName(token.createdBy)}`),
    },
    { title: "Expires", cell: (token) => <Expiry token={token} /> },
  ];
}

const sdkColumns = tokenColumns(
  (token) => sdkKinds.get(token.kind ?? "")?.name,
  (token) =>
    [token.kind === "cli" && (token.origins?.join(", ") || "native apps only"), token.rate && `at most ${token.rate}/s`]
      .filter(Boolean)
      .join("; "),
);

const serviceColumns = tokenColumns(
  (token) => [serviceKinds.get(token.kind ?? "")?.name, roleName(token.role).toLowerCase()].filter(Boolean).join(", "),
  (token) => (token.actAs ? "acts for other users" : token.owner === token.name ? "" : `owner: ${token.owner}`),
);

const tokenRows = { rowKey: (token: TokenJson) => token.id, actions: (token: TokenJson) => <RevokeButton token={token} /> };

export function SdkKeys() {
  const tokens = useTokens();
  return (
    <>
      <div class="title">
        <div>
          <h1>SDK keys</h1>
          <p>Applications evaluate flags with these keys. To rotate a key, create a new one, deploy it, and revoke the old one.</p>
        </div>
        <ActionButton verb="token.create" class="btn primary" onClick={() => createSdkKey()}>
          New SDK key
        </ActionButton>
      </div>
      <ScreenTabs />
      <div class="stack">
        <SettingsState of={tokens} noun="SDK keys" />
        <SettingsTable
          label="SDK keys"
          rows={tokens.data?.filter((token) => sdkKinds.has(token.kind ?? ""))}
          columns={sdkColumns}
          empty="No SDK keys yet. Create one for each application."
          {...tokenRows}
        />
      </div>
    </>
  );
}

export function ServiceTokens() {
  const tokens = useTokens();
  return (
    <Section
      title="Service tokens"
      about="Tokens for automation, edges and emergencies. SDK keys are under Applications."
      actions={
        <ActionButton verb="token.create" class="btn primary" onClick={createServiceToken}>
          New service token
        </ActionButton>
      }
    >
      <SettingsState of={tokens} noun="service tokens" />
      <SettingsTable
        label="Service tokens"
        rows={tokens.data?.filter(isServiceToken)}
        columns={serviceColumns}
        empty="No service tokens."
        {...tokenRows}
      />
    </Section>
  );
}
