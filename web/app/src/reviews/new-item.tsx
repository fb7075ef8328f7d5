// The dialog that edits an item of a change request which cannot be opened as a draft: a new segment or flag, a schedule, or a route.
import { signal } from "@preact/signals";
import type { ComponentChildren } from "preact";
import type { ChangedItemJson, ChangeJson } from "../api/hoist/v1/change_pb";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import type { SegmentJson } from "../api/hoist/v1/segment_pb";
import { proposalFor, requestOf } from "./change-draft";
import { routeOf, scheduleOf } from "./change-forms";
import { decodeRecord } from "../shared/diff";
import { withControls } from "../shared/schedule-controls";
import { withTitle } from "../flags/draft";
import { Advanced } from "../parts/basics";
import { errorText, openDialog } from "../parts/dialog";
import { ListField, TextField } from "../parts/fields";
import { dryRun, type Proposal, showProposal, write, type Written } from "../server/write";
import { EditedRequestFields } from "./edited-request";
import { WriteEffect } from "../parts/effect";
import { createDetailsForm } from "../segments/segment-dialogs";
import { SegmentRules } from "../segments/segment-rules";

interface ItemForm {
  effect?: () => ComponentChildren;
  render: () => ComponentChildren;
  send: (proposal: Proposal) => Promise<Written>;
}

/** The item must still be absent when the request is applied. */
const creation = { expectedRevision: "0" };

function createSegmentForm(environment: string, proposed: SegmentJson): ItemForm {
  const details = createDetailsForm(proposed);
  const members = signal(proposed);
  const change = (fields: SegmentJson) => (members.value = { ...members.value, ...fields });
  const list = (name: "include" | "exclude", label: string) => (
    <ListField
      id={name}
      label={label}
      rows={4}
      placeholder="One key per line"
      items={members.value[name] ?? []}
      stored={proposed[name]}
      change={(items) => change({ [name]: items })}
    />
  );
  return {
    render: () => (
      <>
        <div class="field-pair">
          {list("include", "Included keys")}
          {list("exclude", "Excluded keys")}
        </div>
        <SegmentRules
          rules={members.value.rules ?? []}
          saved={proposed.rules ?? []}
          problems={[]}
          warnings={[]}
          setRules={(rules) => change({ rules })}
        />
        <Advanced>{details.render()}</Advanced>
      </>
    ),
    send: (proposal) =>
      write("SegmentService/Put", { environment, segment: { ...members.value, ...details.edits() }, write: creation }, proposal),
  };
}

/** createJsonForm edits a definition for which no form has all fields. It returns the field, and a function that parses its text. */
function createJsonForm<T extends object>(definition: T, hint?: string) {
  const text = signal(JSON.stringify(definition, null, 2));
  const parse = (): T => {
    try {
      return JSON.parse(text.value) as T;
    } catch (e) {
      throw new Error(`The definition is not valid JSON: ${errorText(e)}`, { cause: e });
    }
  };
  const render = () => (
    <TextField
      id="definition"
      label="Definition (JSON)"
      hint={hint}
      rows={Math.min(16, JSON.stringify(definition, null, 2).split("\n").length + 2)}
      spellcheck={false}
      value={text.value}
      change={(t) => (text.value = t)}
    />
  );
  return { text, parse, render };
}

function createItemForm(environment: string, item: ChangedItemJson): ItemForm {
  const [schedule, route] = [scheduleOf(item), routeOf(item)];
  if (schedule) {
    const { text, parse, render } = createJsonForm(
      withControls(schedule),
      schedule.cron && "The fields of cron are minute, hour, day, month and weekday.",
    );
    const build = () => ({ schedule: { ...parse(), environment } });
    return {
      render,
      effect: () => <WriteEffect dryRun={async () => dryRun("ScheduleService/Create", build())} inputs={[text.value]} />,
      send: (proposal) => write("ScheduleService/Create", build(), proposal),
    };
  }
  if (route) {
    const { key, ...definition } = route;
    const { parse, render } = createJsonForm(definition);
    return { render, send: (proposal) => write("RouteService/Put", { environment, route: { ...parse(), key } }, proposal) };
  }
  if (item.kind === "segment") {
    return createSegmentForm(environment, decodeRecord<SegmentJson>(item.after) ?? {});
  }
  const { key, ...definition } = decodeRecord<FlagJson>(item.after) ?? {};
  const { parse, render } = createJsonForm(definition);
  return { render, send: (proposal) => write("FlagService/Put", { environment, flag: { ...parse(), key }, write: creation }, proposal) };
}

export function editNewItem(change: ChangeJson, item: ChangedItemJson, done: () => void): void {
  const env = change.environment ?? "";
  const request = requestOf(change, change.items?.length === 1);
  const form = createItemForm(env, item);
  const edited = signal(request);
  const isRoute = item.kind === "route";
  openDialog({
    title: isRoute ? `Route ${item.key}` : `New ${item.kind === "schedule" ? "schedule of" : item.kind} ${item.key}`,
    effect: form.effect,
    text: `It is ${isRoute ? "saved" : "created"} in ${env} when the request is applied.`,
    wide: true,
    more: () => (
      <>
        {form.render()}
        <EditedRequestFields request={edited.value} rename={(title) => (edited.value = withTitle(request, title))} />
      </>
    ),
    action: "Propose",
    shows: [],
    act: async () => {
      const { receipt } = await form.send(request ? await proposalFor(edited.value, "") : { title: change.title ?? "", always: true });
      showProposal(receipt, Boolean(request));
      done();
    },
  });
}
