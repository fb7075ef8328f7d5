// The checklist that leads a newcomer from an empty server to a flag, a connected application, a colleague and a protected environment.
import type { ComponentChildren } from "preact";
import { useLayoutEffect, useState } from "preact/hooks";
import { screen } from "../shared/address";
import { api } from "../server/api";
import { checklistStatus, setChecklistStatus } from "./checklist-status";
import { ActionButton } from "../parts/act";
import { Icon } from "../parts/basics";
import { onDemand } from "../parts/dialog";
import { ErrorMessage } from "../parts/fields";
import { missingRole } from "../shared/permissions";
import { usePolled } from "../server/polled";
import { hasOtherApprover } from "../shared/review-status";
import { currentEnv, environments, self } from "../server/store";

export function NewFlagButton() {
  return (
    <ActionButton
      verb="flag.put"
      env={currentEnv()}
      onClick={() => onDemand(async () => (await import("../flags/new-flag")).newFlag(currentEnv()))}
    >
      Create a flag
    </ActionButton>
  );
}

/** hasUsage reports whether an application has evaluated a flag in any environment. */
async function hasUsage(): Promise<boolean> {
  const lists = await Promise.all(
    environments.value
      .filter((e) => e.flags)
      .map((e) => api.read("UsageService/List", { environment: e.key, window: "30d", include: ["flags"] })),
  );
  return lists.some((usage) => usage.flags?.some((f) => f.lastUsed) || usage.bulkReaders?.some((r) => Number(r.requests ?? 0) > 0));
}

/** hasColleague reports whether another member can approve. It returns undefined if the caller may not list members. */
const hasColleague = async () =>
  missingRole("token.read") ? undefined : hasOtherApprover((await api.read("MemberService/List", {})).members ?? [], self.value);

interface Item {
  title: string;
  text: string;
  /** Undefined while it is unknown. */
  done: boolean | undefined;
  action: ComponentChildren;
}

/** protectionItems returns the step that lets editors kill, if an environment is protected. */
function protectionItems(): Item[] {
  const policies = environments.value.map((e) => e.policy).filter((policy) => policy?.protected);
  const done = policies.every((policy) => policy?.editorsMayKill);
  const item = {
    title: "Kill switch",
    text: done ? "Editors can kill." : "Let editors stop the flags that they release.",
    done,
    action: !done && (
      <ActionButton
        verb="environment.policy"
        env={currentEnv()}
        onClick={() => onDemand(async () => (await import("../settings/editors-may-kill")).letEditorsKill())}
      >
        Let editors kill
      </ActionButton>
    ),
  };
  return policies.length > 0 ? [item] : [];
}

export function Checklist() {
  const [hidden, setHidden] = useState(false);
  const connected = usePolled(hasUsage, "", { intervalMs: 5000 });
  const colleague = usePolled(hasColleague, "", { intervalMs: 5000 });
  const all = environments.value;
  const names = all.map((e) => `${e.key}${e.policy?.protected ? " (protected)" : ""}`).join(", ");
  const link = (text: string, to: Record<string, string>) => (
    <a class="btn" href={screen(to)}>
      {text}
    </a>
  );
  const colleagueItem = {
    title: "Colleague",
    text: "Edits in a protected environment need a second member who can approve.",
    done: colleague.known,
    action: link("Add a colleague", { at: "settings", section: "members" }),
  };
  const items: Item[] = [
    {
      title: "Environments",
      text: all.length > 0 ? `You have ${names}.` : "Each environment has its own targeting and SDK keys.",
      done: all.length > 0,
      action: link("Manage environments", { at: "settings", section: "environments" }),
    },
    {
      title: "Flag",
      text: "Create a flag for a feature that you want to release.",
      done: all.some((e) => e.flags),
      action: <NewFlagButton />,
    },
    {
      title: "Application",
      text: "Get a key and the code that reads flags in your application.",
      done: connected.known,
      action: link("Connect an application", { connect: "" }),
    },
    ...(missingRole("token.read") ? [] : [colleagueItem, ...protectionItems()]), // only an admin can take these steps
  ];
  const done = items.filter((item) => item.done).length;
  const next = items.find((item) => !item.done);
  useLayoutEffect(() => {
    if (done === items.length) {
      setChecklistStatus("closed");
    } else if (!checklistStatus()) {
      setChecklistStatus("open");
    }
  }, [done]);
  if (hidden || done === items.length) {
    return null;
  }
  return (
    <section class="panel stack first-run" aria-labelledby="first-run">
      <div class="head">
        <h2 id="first-run">Get started</h2>
        <span class="muted small">
          {done} of {items.length} done
        </span>
        <button class="btn quiet end" type="button" onClick={() => (setChecklistStatus("closed"), setHidden(true))}>
          Hide checklist
        </button>
      </div>
      <ol>
        {items.map((item, i) => (
          <li key={item.title} class={item.done ? "done" : undefined} aria-current={item === next ? "step" : undefined}>
            <h3>
              <span class="mark" aria-hidden="true">
                {item.done ? <Icon name="check" /> : i + 1}
              </span>
              {item.title}
              {item.done && <span class="hide">, done</span>}
            </h3>
            <p class="small muted">{item.text}</p>
            {item.action}
          </li>
        ))}
      </ol>
      <ErrorMessage text={(connected.error || colleague.error) && `Progress cannot be checked. ${connected.error || colleague.error}`} />
    </section>
  );
}
