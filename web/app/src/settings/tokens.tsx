// What members, keys and triggers share, because all of them are tokens: common fields, creation and revocation.
import type { ComponentChildren } from "preact";
import { api, isUnconfirmed } from "../server/api";
import type { CreateTokenRequestJson, TokenJson } from "../api/hoist/v1/token_pb";
import { ActionButton } from "../parts/act";
import { CheckField, CheckList, TermsField } from "../parts/choices";
import { CopyButton } from "../parts/copy";
import { causeText, openDialog } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { asSentence } from "../server/problems";
import { self } from "../server/store";
import { numberIn } from "../shared/values";
import { write } from "../server/write";
import { environmentKeys, flagOwners, type Polled, settingsChanged, useSettings } from "./settings-section";

export const useTokens = (): Polled<TokenJson[]> =>
  useSettings(async () => (await api.read("TokenService/List", {})).tokens ?? [], "tokens", "token.read");

export const tokenName = (token: TokenJson): string => token.name || "Unnamed token";

export const tokenEnvironments = (token: TokenJson): string =>
  token.everywhere ? "the whole installation" : token.environments?.join(", ") || "all environments";

export function Expiry({ token: { expires } }: { token: TokenJson }) {
  return expires ? (
    <time dateTime={expires} title={new Date(expires).toLocaleString()}>
      {new Date(expires).toLocaleDateString([], { dateStyle: "medium" })}
    </time>
  ) : (
    <span class="muted">never</span>
  );
}

/** countIn returns the positive integer in a field, or 0 if the field is empty. */
export function countIn(field: string, text: string, max: number): number {
  const count = text.trim() ? numberIn(field, text) : undefined;
  if (count !== undefined && !(Number.isInteger(count) && count >= 1 && count <= max)) {
    throw new Error(`${field}: enter a whole number from 1 to ${max}, or leave the field empty.`);
  }
  return count ?? 0;
}

export const expiryOf = (days: string): string => String(countIn("Expiry", days, 36_500) * 86_400_000);

export const ExpiryField = ({ days, change }: { days: string; change: (days: string) => void }) => (
  <TextField id="token-days" label="Expiry, in days" placeholder="Never" value={days} change={change} />
);

/** callerScope returns the caller's scope. A scoped admin can create only tokens within it, so forms start with it. */
export const callerScope = (): string[] => self.value?.token?.scope ?? [];

export function ScopeField({
  id = "token-scope",
  label = "Scope",
  effect,
  scope,
  change,
}: {
  id?: string;
  label?: string;
  effect?: string;
  scope: string[];
  change: (scope: string[]) => void;
}) {
  const hint = effect && `${effect} Use terms such as owner:payments or key:checkout.*. Empty means all.`;
  return (
    <TermsField
      id={id}
      label={label}
      hint={hint}
      value={scope}
      change={change}
      suggestions={flagOwners().map((owner) => `owner:${owner}`)}
    />
  );
}

export interface Access {
  role: string;
  /** Undefined means all environments, including future ones. */
  environments: string[] | undefined;
}

const roles = [
  ["viewer", "Viewer", "Reads everything and changes nothing."],
  ["editor", "Editor", "Also edits flags and segments, and runs rollouts and experiments. Kills flags where the policy allows it."],
  ["approver", "Approver", "Also approves the changes of other users."],
  ["operator", "Operator", "Also kills and unkills flags, freezes environments and skips rollout steps."],
  ["admin", "Admin", "Also manages environments, policies, members, keys and integrations."],
] as const;

export const roleName = (role: string | undefined): string => roles.find(([key]) => key === role)?.[1] ?? role ?? "";

export function RoleField({ role, change }: { role: string; change: (role: string) => void }) {
  return (
    <fieldset class="field roles">
      <legend class="label">Role</legend>
      {roles.map(([key, name, allows]) => (
        <CheckField key={key} id={`role-${key}`} group="role" label={name} hint={allows} value={role === key} change={() => change(key)} />
      ))}
    </fieldset>
  );
}

export function EnvironmentsField({
  chosen,
  change,
}: {
  chosen: Access["environments"];
  change: (chosen: Access["environments"]) => void;
}) {
  return (
    <>
      <CheckField
        id="token-everywhere"
        label="All environments, including future ones"
        value={!chosen}
        change={(all) => change(all ? undefined : [])}
      />
      {chosen && <CheckList id="token-environments" label="Environments" options={environmentKeys()} value={chosen} change={change} />}
    </>
  );
}

/** environmentsOf returns the list for a request. There an empty list means all environments, so an empty choice is an error. */
export function environmentsOf(chosen: Access["environments"]): string[] {
  if (chosen?.length === 0) {
    throw new Error("Environments: choose at least one, or all environments.");
  }
  return chosen ?? [];
}

/** newSeed returns the bytes that the server derives the secret from, so that a retried request returns the same secret. */
const newSeed = (): string => btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32))));

export function Secret({ text, label }: { text: string; label: string }) {
  return (
    <div class="secret-row">
      <code class="secret">{text}</code>
      <CopyButton text={text} label={label} />
    </div>
  );
}

/** createToken creates a token, and shows its secret after the current dialog has closed. */
export async function createToken(
  request: CreateTokenRequestJson,
  title: string,
  show: (secret: string) => ComponentChildren,
): Promise<void> {
  const { secret = "" } = await write("TokenService/Create", { ...request, seed: newSeed() });
  settingsChanged();
  openDialog({
    title,
    text: "Copy it now. It is not shown again.",
    wide: true,
    more: () => show(secret),
    action: "Done",
    informs: true,
    shows: [],
    act: () => Promise.resolve(),
  });
}

function revoke(token: TokenJson, name: string): void {
  const own = token.id === self.value?.token?.id ? "You are signed in with this token, and will be signed out. " : "";
  const send = async (reason: string, confirmed: boolean): Promise<void> => {
    await write("TokenService/Revoke", { id: token.id, reason, write: { confirmed } });
    settingsChanged(`Revoked: ${name}`);
  };
  openDialog({
    title: `Revoke ${name}?`,
    text: `${own}Requests with this token are rejected within seconds. This cannot be undone.`,
    field: { label: "Reason" },
    action: "Revoke",
    danger: true,
    shows: [],
    act: (reason) =>
      send(reason, false).catch((e: unknown) => {
        if (!isUnconfirmed(e)) {
          throw e;
        }
        openDialog({
          title: "Revoke the last admin token?",
          text: asSentence(e.detail?.message ?? causeText(e)),
          confirm: tokenName(token),
          action: "Revoke",
          danger: true,
          shows: [],
          act: () => send(reason, true),
        });
      }),
  });
}

export function RevokeButton({ token, name = tokenName(token) }: { token: TokenJson; name?: string }) {
  return (
    <ActionButton verb="token.revoke" class="btn quiet" label={`Revoke ${name}`} onClick={() => revoke(token, name)}>
      Revoke
    </ActionButton>
  );
}
