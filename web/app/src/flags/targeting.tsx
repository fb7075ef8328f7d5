// The Targeting tab, in the order of evaluation: the toggle, prerequisites, individual targets, rules and the default.
import { useState } from "preact/hooks";
import type { ExplainStepJson } from "../api/hoist/v1/evaluation_pb";
import { withNewRule } from "./draft-edits";
import type { FlagEditor } from "./flag-editor";
import { ActionButton } from "../parts/act";
import { Icon } from "../parts/basics";
import { addPrerequisite, Prerequisites } from "./prerequisites";
import { Rules } from "./rule-list";
import { TargetingToggle } from "./targeting-toggle";
import { Targets } from "./targets";
import type { LoadedTimeline } from "./timeline";
import { SwitchWindow } from "./rule-override";

interface Props {
  editor: FlagEditor;
  timeline: LoadedTimeline;
  steps: ExplainStepJson[];
  save: () => void;
}

/** Targeting marks the steps of an explained evaluation. Enter in any of its fields calls save. */
export function Targeting({ editor, timeline, steps, save }: Props) {
  const [addingTargets, setAddingTargets] = useState(false);
  const [open, setOpen] = useState<ReadonlySet<string>>(new Set());
  const toggle = (id: string) => setOpen(new Set(open.has(id) ? [...open].filter((other) => other !== id) : [...open, id]));
  const addRule = () => {
    const next = withNewRule(editor.flag, editor.unreleased);
    editor.change(next);
    toggle(next.rules?.find((rule) => !editor.flag.rules?.includes(rule))?.id ?? "");
  };
  const addButton = (verb: string, noun: string, add: () => void) => (
    <ActionButton verb="flag.put" env={editor.env} of={editor.state.flag} onClick={add}>
      <Icon name="plus" />
      <span class="hide">{verb} </span>
      <span class="noun">{noun}</span>
    </ActionButton>
  );
  const inEffect = editor.edited ? editor.targetingOn && !editor.state.killed : editor.state.status === "on";
  return (
    <form
      class={inEffect ? "targeting" : "targeting dormant"}
      aria-label="Targeting rules"
      onSubmit={(e) => {
        e.preventDefault();
        save();
      }}
    >
      <div class="targeting-head">
        <TargetingToggle editor={editor} timeline={timeline} />
        <div class="button-group" role="group" aria-label="Add">
          {addButton("Add a", "rule", addRule)}
          {!addingTargets && addButton("Add", "targets", () => setAddingTargets(true))}
          {addButton("Add a", "prerequisite", () => addPrerequisite(editor))}
        </div>
      </div>
      <SwitchWindow editor={editor} />
      <Prerequisites editor={editor} steps={steps} />
      <Targets editor={editor} steps={steps} adding={addingTargets} />
      <Rules editor={editor} steps={steps} open={open} toggle={toggle} />
      <button class="hide" tabIndex={-1} aria-hidden="true" />
    </form>
  );
}
