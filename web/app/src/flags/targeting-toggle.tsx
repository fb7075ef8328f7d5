// The switch that turns targeting on and off in the draft.
import type { FlagEditor } from "./flag-editor";
import { Switch } from "./switch";
import { whyNotAllowed } from "../shared/permissions";
import { type LoadedTimeline, ServedNow } from "./timeline";

export function TargetingToggle({ editor, timeline }: { editor: FlagEditor; timeline: LoadedTimeline }) {
  const { env, state, edited, targetingOn: on, setTargeting } = editor;
  const denied = whyNotAllowed(on ? "flag.disable" : "flag.enable", env, state.flag);
  const suspension = state.status === "archived" ? "once the flag is unarchived" : state.killed && "after the unkill";
  const condition = suspension || (on !== (state.status === "on") && edited && "with this draft");
  // The cards show what users get if that differs between them, and the timeline does if it is going to change.
  const showsResult = !edited && !suspension && !timeline.data?.upcoming && (!on || timeline.error || timeline.data?.onlyVariant);
  return (
    <div class={suspension ? "toggle suspended" : "toggle"}>
      <Switch label="Targeting" on={on} denied={denied} toggle={() => setTargeting(!on)} />
      <div>
        <h2>
          Targeting {condition ? "will be" : "is"} {on ? "on" : "off"} {condition}
        </h2>
        {showsResult && (
          <p>
            <ServedNow timeline={timeline} />
          </p>
        )}
      </div>
    </div>
  );
}
