// The dialog with the keyboard shortcuts and the link to the manual.
import { openDialog } from "../parts/dialog";
import { setSingleKeys, singleKeys } from "../shared/preferences";

const manual = "https://github.com/hoistflags/hoist/blob/main/docs/README.md";

const shortcuts = [
  ["Ctrl K", "Search flags, segments, experiments and screens"],
  ["Ctrl Enter", "Go to the bar of the draft, where Enter saves"],
  ["/", "Filter the list or the rules"],
  ["j", "Next row"],
  ["k", "Previous row"],
  ["Enter", "Open the row"],
  ["?", "Show this help"],
];

function Shortcuts() {
  return (
    <>
      <dl class="shortcuts">
        {shortcuts.map(([key, effect]) => (
          <div key={key}>
            <dt>
              <kbd>{key}</kbd>
            </dt>
            <dd>{effect}</dd>
          </div>
        ))}
      </dl>
      <label class="inline">
        <input type="checkbox" checked={singleKeys.value} onChange={(e) => setSingleKeys(e.currentTarget.checked)} />
        Use single-key shortcuts in this browser
      </label>
    </>
  );
}

export function openHelp(): void {
  openDialog({
    title: "Help",
    text: (
      <>
        The{" "}
        <a href={manual} target="_blank" rel="noreferrer">
          manual
        </a>{" "}
        explains every feature.
      </>
    ),
    more: () => <Shortcuts />,
    action: "Close",
    informs: true,
    shows: [],
    act: () => Promise.resolve(),
  });
}
