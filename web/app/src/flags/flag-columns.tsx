// The dialog that chooses the environment columns of the flag list.
import { signal } from "@preact/signals";
import { openDialog } from "../parts/dialog";
import { currentEnv, environments } from "../server/store";

/** openColumns calls choose with the chosen environments, or with undefined for the default. */
export function openColumns(shown: string[], choose: (envs: string[] | undefined) => void): void {
  const names = environments.value.map((e) => e.key ?? "");
  const chosen = signal<string[] | undefined>(shown);
  openDialog({
    title: "Environment columns",
    text: "The selected environment is always shown. This browser remembers your choice.",
    more: () => (
      <fieldset class="stack">
        <legend class="hide">Environments</legend>
        <label class="inline">
          <input type="checkbox" checked={!chosen.value} onChange={(e) => (chosen.value = e.currentTarget.checked ? undefined : shown)} />
          Automatic: up to four, near the selected one
        </label>
        {chosen.value && (
          <>
            <label class="inline">
              <input
                type="checkbox"
                checked={chosen.value.length === names.length}
                onChange={(e) => (chosen.value = e.currentTarget.checked ? names : [currentEnv()])}
              />
              <b>All environments</b>
            </label>
            {names.map((env) => (
              <label class="inline" key={env}>
                <input
                  type="checkbox"
                  disabled={env === currentEnv()}
                  checked={chosen.value?.includes(env)}
                  onChange={(e) =>
                    (chosen.value = names.filter((name) => (name === env ? e.currentTarget.checked : chosen.value?.includes(name))))
                  }
                />
                {env}
              </label>
            ))}
          </>
        )}
      </fieldset>
    ),
    action: "Apply",
    shows: [],
    act: () => Promise.resolve(choose(chosen.value)),
  });
}
