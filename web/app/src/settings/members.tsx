// The Members section of Settings: the users of the tenant, and the dialog that gives a user a token.
import { useState } from "preact/hooks";
import { api } from "../server/api";
import type { TenantMemberJson } from "../api/hoist/v1/member_pb";
import type { TokenJson } from "../api/hoist/v1/token_pb";
import { formatInstant } from "../shared/local-time";
import { ActionButton } from "../parts/act";
import { Ago } from "../parts/basics";
import { CheckField, formState, TermsField } from "../parts/choices";
import { openDialog } from "../parts/dialog";
import { TextField } from "../parts/fields";
import { hasOtherApprover } from "../shared/review-status";
import { environments, self } from "../server/store";
import { offboard } from "./offboard";
import { Detail, SettingsState, Section, SettingsTable, useSettings } from "./settings-section";
import {
  callerScope,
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
} from "./tokens";

/**
 * personalTokens returns the tokens with which a member signs in. The SDK keys and triggers that the member owns have their own sections.
 */
const personalTokens = (member: TenantMemberJson): TokenJson[] =>
  member.tokens?.filter((token) => token.kind === "adm" || token.kind === "brk") ?? [];

const sameUser = (a: string | undefined, b: string): boolean => a?.toLowerCase() === b.trim().toLowerCase();

function userHint(user: string, members: TenantMemberJson[]): string {
  if (sameUser(self.value?.actor?.id, user)) {
    return "This token acts as you, so it cannot approve your change requests.";
  }
  if (members.some((member) => sameUser(member.user, user) && personalTokens(member).length > 0)) {
    return "This user is already a member, and gets an additional token. Existing tokens stay valid.";
  }
  return "Shown in approvals and in the audit log. With single sign-on, use the name that the user signs in with.";
}

/** addMember creates a token that acts as its owner. For an existing member, the form starts with the permissions of the newest token. */
function addMember(members: TenantMemberJson[], member?: TenantMemberJson): void {
  const last = member?.tokens?.find((token) => token.kind === "adm");
  const form = formState({
    user: member?.user ?? "",
    email: last?.email ?? member?.emails?.[0] ?? "",
    role: last?.role ?? (hasOtherApprover(members, self.value) ? "editor" : "approver"),
    environments: last?.environments,
    scope: last?.scope ?? callerScope(),
    groups: last?.groups ?? [],
    days: last?.expires ? String(Math.ceil((Date.parse(last.expires) - Date.parse(last.createdAt ?? "")) / 86_400_000)) : "",
  });
  const knownGroups = [
    ...new Set([...members.flatMap((m) => m.groups ?? []), ...environments.value.flatMap((e) => e.policy?.approvers ?? [])]),
  ].sort();
  openDialog({
    title: member ? `New token for ${member.user}` : "Add member",
    text: member
      ? "The permissions of a token cannot be edited. To change them, create a new token and revoke the old one."
      : "The member signs in with a personal token, which you get in the next step.",
    wide: true,
    more: () => {
      const { user, email, role, environments: chosen, scope, groups, days } = form.value;
      return (
        <>
          <div class="field-pair">
            {!member && (
              <TextField
                id="member-user"
                label="User name"
                required
                focus
                value={user}
                hint={userHint(user, members)}
                change={(text) => form.set({ user: text })}
              />
            )}
            <TextField id="member-email" label="Email (optional)" value={email} change={(text) => form.set({ email: text })} />
          </div>
          <RoleField role={role} change={(next) => form.set({ role: next })} />
          <EnvironmentsField chosen={chosen} change={(next) => form.set({ environments: next })} />
          <ScopeField
            effect="Limits the flags and segments that the member can change."
            scope={scope}
            change={(next) => form.set({ scope: next })}
          />
          <div class="field-pair">
            <TermsField
              id="member-groups"
              label="Approver groups"
              value={groups}
              suggestions={knownGroups}
              change={(next) => form.set({ groups: next })}
            />
            <ExpiryField days={days} change={(text) => form.set({ days: text })} />
          </div>
        </>
      );
    },
    action: member ? "Create" : "Add",
    shows: [],
    act: async () => {
      const { user, email, role, environments: chosen, scope, groups, days } = form.value;
      const owner = user.trim();
      if (!owner) {
        throw new Error("User name: enter the user who will use this token."); // the server's default is the caller
      }
      const request = {
        kind: "adm",
        owner,
        email: email.trim(),
        role,
        environments: environmentsOf(chosen),
        scope,
        groups,
        expiresInMs: expiryOf(days),
      };
      await createToken(request, `Token for ${owner}`, (secret) => (
        <>
          <Secret text={secret} label="the token" />
          <p>
            Send it to <b>{owner}</b> over a private channel. They sign in with it at <code>{new URL(".", location.href).href}</code>, or
            set it as <code>HOIST_TOKEN</code> for the CLI.
          </p>
        </>
      ));
    },
  });
}

function Grant({ role, where, scope }: { role: string; where: string; scope?: string[] }) {
  return (
    <span class="grant">
      <b>{role}</b> in {where}
      {scope?.length ? `, limited to ${scope.join(", ")}` : ""}
    </span>
  );
}

function MemberAccess({ member }: { member: TenantMemberJson }) {
  const tokens = personalTokens(member);
  if (tokens.length === 0) {
    return <span class="muted">No valid token</span>;
  }
  return (
    <ul class="grants">
      {tokens.map((token) => (
        <li key={token.id}>
          <div>
            {(token.role || token.kind === "brk") && (
              <Grant
                role={token.kind === "brk" ? "Break-glass" : roleName(token.role)}
                where={tokenEnvironments(token)}
                scope={token.scope}
              />
            )}
            {token.scopedRoles?.map((scoped, i) => (
              <Grant key={i} role={roleName(scoped.role)} where={tokenEnvironments(scoped)} scope={scoped.scope} />
            ))}
            <Detail>
              {token.name ? `Has a token named “${token.name}”` : `Has an unnamed token from ${formatInstant(token.createdAt ?? "")}`}
              {token.actAs && ", which can also make changes in another user's name"}
              {token.expires && (
                <>
                  , expires <Expiry token={token} />
                </>
              )}
            </Detail>
          </div>
          <RevokeButton token={token} name={`${token.name ? `token ${token.name}` : "the unnamed token"} of ${member.user}`} />
        </li>
      ))}
      {Object.entries(member.environmentRoles ?? {}).map(([env, role]) => (
        <li key={env}>
          <Grant role={roleName(role)} where={env} />
        </li>
      ))}
    </ul>
  );
}

function MemberName({ member }: { member: TenantMemberJson }) {
  return (
    <>
      <b>{member.user}</b> {sameUser(member.user, self.value?.actor?.id ?? "") && <span class="tag">you</span>}
      <Detail>{member.emails?.filter((email) => email !== member.user).join(", ")}</Detail>
      <Detail>{member.issuer && `Single sign-on: ${member.issuer}`}</Detail>
    </>
  );
}

const LastActivity = ({ at }: { at: string | undefined }) =>
  at ? (
    <span class="who">
      <Ago at={at} /> ago
    </span>
  ) : (
    <span class="muted">none recorded</span>
  );

export function Members() {
  const [former, setFormer] = useState(false);
  const loaded = useSettings(
    async () => (await api.read("MemberService/List", { all: former })).members ?? [],
    String(former),
    "token.read",
  );
  const members = loaded.data?.filter((member) => former || !member.tokens?.length || personalTokens(member).length > 0);
  return (
    <Section
      title="Members"
      about="Each member acts under their own name, in approvals and in the audit log. Last activity is the latest write or sign-in."
      actions={
        <ActionButton verb="token.create" class="btn primary" onClick={() => addMember(members ?? [])}>
          Add member
        </ActionButton>
      }
    >
      <SettingsState of={loaded} noun="members" />
      <SettingsTable
        label="Members"
        rows={members}
        rowKey={(member) => member.user}
        empty="No members yet."
        columns={[
          { title: "Member", cell: (member) => <MemberName member={member} /> },
          { title: "Access", cell: (member) => <MemberAccess member={member} /> },
          { title: "Groups", cell: (member) => member.groups?.join(", ") || <span class="muted">none</span> },
          { title: "Last activity", cell: (member) => <LastActivity at={member.lastActivity} /> },
        ]}
        actions={(member) => (
          <>
            <ActionButton
              verb="token.create"
              class="btn quiet"
              label={`New token for ${member.user}`}
              onClick={() => addMember(members ?? [], member)}
            >
              New token
            </ActionButton>
            <ActionButton
              verb="member.offboard"
              class="btn quiet"
              label={`Offboard ${member.user}`}
              onClick={() => void offboard(member.user ?? "")}
            >
              Offboard
            </ActionButton>
          </>
        )}
      />
      {!loaded.role && <CheckField id="former-members" label="Include users who can no longer sign in" value={former} change={setFormer} />}
    </Section>
  );
}
