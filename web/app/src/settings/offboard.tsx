// The dialog that offboards a member. A dry run first reports what will be revoked and what stays.
import type { OffboardReportJson, PendingItemJson } from "../api/hoist/v1/member_pb";
import type { TokenJson } from "../api/hoist/v1/token_pb";
import { counted } from "../shared/format";
import { errorText, openDialog, toast } from "../parts/dialog";
import { Shown } from "../shared/shown";
import { self } from "../server/store";
import { write } from "../server/write";
import { settingsChanged } from "./settings-section";
import { roleName, tokenEnvironments, tokenName } from "./tokens";

const kinds = new Map(
  Object.entries({ srv: "server-side SDK key", cli: "client-side SDK key", edg: "edge token", brk: "break-glass token", trg: "trigger" }),
);

const describeToken = (token: TokenJson): string => {
  const kind = kinds.get(token.kind ?? "") ?? `${roleName(token.role).toLowerCase()} token of ${token.owner}`;
  return `${tokenName(token)}: ${kind} in ${tokenEnvironments(token)}`;
};

const describeItem = ({ kind, subject, id, environment }: PendingItemJson): string =>
  `${subject || id}: ${kind === "change" ? "change request" : kind} in ${environment}`;

function Effects({ title, items }: { title: string; items: string[] | undefined }) {
  return items?.length ? (
    <div class="effects">
      <b>{title}</b>
      <ul>
        {items.map((item, i) => (
          <li key={i}>{item}</li>
        ))}
      </ul>
    </div>
  ) : null;
}

function Report({ report }: { report: OffboardReportJson }) {
  const sessions = report.endedSessions?.length ? [counted(report.endedSessions.length, "session")] : [];
  const revoked = [...(report.revokedTokens ?? []).map(describeToken), ...sessions];
  return (
    <>
      {report.revokedTokens?.some((token) => token.id === self.value?.token?.id) && (
        <p class="note harm">You are offboarding yourself, and will be signed out.</p>
      )}
      <Effects title="Revoked immediately" items={revoked.length > 0 ? revoked : ["Nothing: the user has no valid personal token."]} />
      <Effects title="Approvals that no longer count" items={report.voidApprovals?.map(describeItem)} />
      <Effects title="Can never sign in again through" items={report.blockedIssuers} />
      <Effects title="Still granted to another account with this name. Remove from oidc_file." items={report.signInEntries} />
      <Effects title="Still valid: keys that the user owns. Replace them." items={report.serviceTokens?.map(describeToken)} />
      <Effects title="Still valid: tokens whose secrets the user may have" items={report.createdTokens?.map(describeToken)} />
      <Effects
        title="Still receiving events: integrations whose URL or secret the user may know"
        items={report.notificationTargets?.map(({ id, subject }) => `${id}: ${subject}`)}
      />
      <Effects title="Still in effect: started or last written by the user" items={report.authored?.map(describeItem)} />
      <Effects title="Open work to review or cancel" items={report.pending?.map(describeItem)} />
      <Effects title="Not offboarded: members with the same email address" items={report.relatedUsers} />
      <Effects title="Not affected: the user's tokens in other tenants" items={report.otherTenants} />
    </>
  );
}

export async function offboard(user: string): Promise<void> {
  try {
    const read = async () => (await write("MemberService/Offboard", { user, write: { dryRun: true } })).report ?? {};
    const shown = new Shown(await read(), {
      name: "what the offboarding affects",
      read,
      essence: (r) => [
        r.users,
        ...[r.revokedTokens, r.serviceTokens, r.createdTokens, r.voidApprovals].map((all) => all?.map((x) => x.id)),
      ],
      events: () => [{ verb: "token.create" }, { verb: "token.revoke" }, { user, omitWorkloadSignIns: true }],
    });
    openDialog({
      title: `Offboard ${shown.value.users?.join(" and ") || user}?`,
      text: "This applies immediately, also in protected environments, and cannot be undone.",
      wide: true,
      field: { label: "Reason" },
      more: () => <Report report={shown.value} />,
      action: "Offboard",
      danger: true,
      shows: [shown],
      act: async (reason) => {
        await write("MemberService/Offboard", { user, reason });
        settingsChanged(`Offboarded: ${user}`);
      },
    });
  } catch (e) {
    toast.value = { text: errorText(e), harm: true };
  }
}
