// Small components shared by all screens.
import { type ComponentChildren, createContext } from "preact";
import { useContext, useLayoutEffect, useRef } from "preact/hooks";
import type { FlagJson } from "../api/hoist/v1/flag_pb";
import { formatInstant, zoneLabel } from "../shared/local-time";
import type { Share } from "../shared/served";
import { percent, shareName } from "../shared/served";

const paths = {
  search: "M2.75 7a4.25 4.25 0 1 0 8.5 0a4.25 4.25 0 1 0-8.5 0M10.2 10.2l3.3 3.3",
  flag: "M3.5 14V2.5M3.5 3h8.5l-2 3 2 3H3.5",
  rollout: "M2 13.5v-3h4V7h4V3.5h4",
  review: "M2.5 3.5h11v7.5H8L5 13.5V11H2.5zM5.8 7.2l1.6 1.5 2.9-3",
  now: "M1.5 8.5h3L7 3.5l3 9 1.8-4h2.7",
  pipeline: "M1.5 8h13M2 6h3v4H2zM11 6h3v4h-3z",
  experiment: "M6.5 2h3M7 2v4.2L3 13a.8.8 0 0 0 .7 1.2h8.6A.8.8 0 0 0 13 13L9 6.2V2M5 10h6",
  people:
    "M3.5 5.5a2.5 2.5 0 1 0 5 0a2.5 2.5 0 1 0-5 0M1.5 13.5c.4-2.5 2.2-4 4.5-4s4.1 1.5 4.5 4M10.5 3.3a2.5 2.5 0 0 1 0 4.4M12.3 10c1.2.6 2 1.8 2.2 3.5",
  settings:
    "M2 4.5h6M12 4.5h2M2 11.5h2M8 11.5h6M8.3 4.5a1.75 1.75 0 1 0 3.5 0a1.75 1.75 0 1 0-3.5 0M4.3 11.5a1.75 1.75 0 1 0 3.5 0a1.75 1.75 0 1 0-3.5 0",
  more: "M2.5 8a.5.5 0 1 0 1 0a.5.5 0 1 0-1 0M7.5 8a.5.5 0 1 0 1 0a.5.5 0 1 0-1 0M12.5 8a.5.5 0 1 0 1 0a.5.5 0 1 0-1 0",
  stop: "M5 1.5h6L14.5 5v6L11 14.5H5L1.5 11V5z",
  check: "m3 8.5 3.3 3.3L13 4.8",
  minus: "M4 8h8",
  pause: "M5.5 3.5v9M10.5 3.5v9",
  clock: "M2.25 8a5.75 5.75 0 1 0 11.5 0a5.75 5.75 0 1 0-11.5 0M8 4.8V8l2.2 1.5",
  lock: "M3.5 7h9v6.5h-9zM5.5 7V5a2.5 2.5 0 0 1 5 0v2",
  warn: "M8 2 14.5 13.5h-13zM8 6.3v3.2M8 11.5v.1",
  back: "M6 3 2.5 6.5 6 10M2.5 6.5H10a3.5 3.5 0 0 1 0 7H7.5",
  skip: "M4 3.5 9.5 8 4 12.5zM12.5 3.5v9",
  copy: "M5.5 5.5h8v8h-8zM10.5 3.5v-1h-8v8h1",
  edit: "M2.5 13.5l.7-3.1 7.6-7.6a1.3 1.3 0 0 1 1.8 0l.6.6a1.3 1.3 0 0 1 0 1.8l-7.6 7.6zM9.6 4l2.4 2.4",
  trash: "M2.5 4.5h11M6 4.5v-2h4v2M4 4.5l.6 9h6.8l.6-9M6.7 7.2v3.6M9.3 7.2v3.6",
  close: "m4 4 8 8M12 4l-8 8",
  arrow: "M2.5 8h11M9.5 4l4 4-4 4",
  help: "M1.75 8a6.25 6.25 0 1 0 12.5 0a6.25 6.25 0 1 0-12.5 0M6.2 6.3a1.85 1.85 0 1 1 2.7 1.7c-.6.3-.9.6-.9 1.2M8 11.3v.1",
  exit: "M6.5 2.5h-4v11h4M6.5 8H14M11 5l3 3-3 3",
  server: "M2.5 2.5h11V7h-11zM2.5 9h11v4.5h-11zM5 4.75h.1M5 11.25h.1",
  columns: "M2 3h12v10H2zM6 3v10M10 3v10",
  plus: "M8 3v10M3 8h10",
  grip: "M6 4h.1M10 4h.1M6 8h.1M10 8h.1M6 12h.1M10 12h.1",
  person: "M5.25 5a2.75 2.75 0 1 0 5.5 0a2.75 2.75 0 1 0-5.5 0M3 14c.4-2.7 2.4-4.2 5-4.2s4.6 1.5 5 4.2",
  link: "M6.8 9.2a2.6 2.6 0 0 0 3.7 0l2.2-2.2a2.6 2.6 0 0 0-3.7-3.7l-.8.8M9.2 6.8a2.6 2.6 0 0 0-3.7 0L3.3 9a2.6 2.6 0 0 0 3.7 3.7l.8-.8",
};

export type IconName = keyof typeof paths;

export function Icon({ name }: { name: IconName }) {
  return (
    <svg class="icon" viewBox="0 0 16 16" aria-hidden="true">
      <path d={paths[name]} class={name === "stop" ? "solid" : undefined} />
    </svg>
  );
}

export interface Piece extends Share {
  from: number;
}

/** variantClass returns the colour class of a variant. The off variant and fall-through are grey; the others cycle through four colours. */
export const variantClass = (variant: string, others: string[], off = "off") =>
  variant === off || variant === "" ? "v0" : `v${(Math.max(0, others.filter((v) => v !== off && v !== "").indexOf(variant)) % 4) + 1}`;

/** ShownFlag provides the flag whose variants get colours in chips, sentences and bars. Without one, on and off get theirs. */
export const ShownFlag = createContext<FlagJson>({ variants: [{ key: "on" }, { key: "off" }] });

const variantKeys = (flag: FlagJson) => (flag.variants ?? []).map((v) => v.key ?? "");

/** Literal sets a key or a value as code, in its colour if it is a variant of the shown flag. */
function Literal({ text }: { text: string }) {
  const flag = useContext(ShownFlag);
  const variants = variantKeys(flag);
  return <code class={variants.includes(text) ? `literal chip ${variantClass(text, variants, flag.off)}` : "literal"}>{text}</code>;
}

/** Bar draws a split. at marks the bucket of one user, in percent. */
export function Bar({ pieces, off, at }: { pieces: Piece[]; off?: string; at?: number }) {
  const variants = [...new Set(pieces.map((p) => p.variant))];
  const known = variantKeys(useContext(ShownFlag));
  const order = variants.every((v) => !v || known.includes(v)) ? known : variants;
  const totals = variants.map((v) => ({
    variant: v,
    percent: pieces.filter((p) => p.variant === v).reduce((sum, p) => sum + p.percent, 0),
  }));
  return (
    <>
      <svg class="bar" role="img" aria-label={totals.map((t) => `${shareName(t.variant)} ${percent(t.percent)}`).join(", ")}>
        {pieces.map((p) => (
          <rect key={p.from} class={variantClass(p.variant, order, off)} x={`${p.from}%`} width={`${p.percent}%`} height="100%" rx="5" />
        ))}
        {at !== undefined && (
          <svg x={`${at}%`} overflow="visible">
            <path class="needle" d="M0 12 -5.5 20h11z" />
            <path class="needle" d="M-1.5-3h3v15h-3z" />
          </svg>
        )}
      </svg>
      <ul class="key">
        {totals.map((t) => (
          <li key={t.variant}>
            <i class={`swatch ${variantClass(t.variant, order, off)}`} />
            {shareName(t.variant)} <b>{percent(t.percent)}</b>
          </li>
        ))}
      </ul>
    </>
  );
}

export function Fact({ icon, children }: { icon: IconName; children: ComponentChildren }) {
  return (
    <li>
      <Icon name={icon} />
      <span>{children}</span>
    </li>
  );
}

const units: [number, string][] = [
  [86400, "d"],
  [3600, "h"],
  [60, "min"],
];

/** formatSpan formats a number of seconds in its largest unit, such as "8 min". */
export function formatSpan(seconds: number): string {
  const [size, name] = units.find(([s]) => seconds >= s) ?? [1, "s"];
  return `${Math.floor(Math.max(0, seconds) / size)}\u00a0${name}`;
}

export function Ago({ at }: { at: string | undefined }) {
  if (!at) {
    return null;
  }
  const time = new Date(at);
  return (
    <time dateTime={at} title={formatInstant(at)}>
      {formatSpan((Date.now() - time.getTime()) / 1000)}
    </time>
  );
}

/** When shows a time briefly: today without the day, and an earlier day without the year. A later day is shown in full. */
export function When({ at }: { at: string | undefined }) {
  if (!at) {
    return null;
  }
  const time = new Date(at);
  const today = time.toDateString() === new Date().toDateString();
  const day = today ? {} : ({ day: "numeric", month: "short" } as const);
  const brief = time.toLocaleString("en-GB", { ...day, hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
  return (
    <time dateTime={at} title={formatInstant(at)}>
      {!today && time.getTime() > Date.now() ? formatInstant(`${time.toISOString().slice(0, 16)}Z`) : `${brief} ${zoneLabel(time)}`}
    </time>
  );
}

/** actorName returns the display name of an actor. System actors are shown as "automatic". */
export const actorName = (by: { kind?: string; id?: string; owner?: string } | undefined) =>
  !by || by.kind === "system" ? "automatic" : by.id || by.owner || "unknown";

/** Avatar shows the initial of a name, on a colour that the name determines. The name itself must stand beside it. */
export function Avatar({ name }: { name: string }) {
  const characters = [...name];
  const colour = characters.reduce((sum, c) => sum + (c.codePointAt(0) ?? 0), 0) % 4;
  return <i class={`avatar v${colour + 1}`} data-initial={characters[0]} aria-hidden="true" />;
}

/** IconButton has no visible text. Its label is its accessible name and its tooltip. */
export const IconButton = ({ icon, label, onClick }: { icon: IconName; label: string; onClick: () => void }) => (
  <button class="btn quiet square" type="button" aria-label={label} title={label} onClick={onClick}>
    <Icon name={icon} />
  </button>
);

/** Variant sets a variant as code, so that "off" does not read as a word. Without a variant, applications use their own default. */
export const Variant = ({ name }: { name: string | undefined }) => (name ? <Literal text={name} /> : <>the default in your code</>);

/** keepPercentages prevents a line break between a number and its percent sign. */
export const keepPercentages = (text: string) =>
  text.split(/(\d+ %)/).map((part, i) =>
    i % 2 === 1 ? (
      <span key={i} class="unbroken">
        {part}
      </span>
    ) : (
      part
    ),
  );

/** CodeText shows a sentence of the server, with the keys and values between its backticks set as code. */
export function CodeText({ text }: { text: string }) {
  return <>{text.split("`").map((part, i) => (i % 2 === 1 ? <Literal key={i} text={part} /> : keepPercentages(part)))}</>;
}

/** Advanced holds the fields of a form that few users need. It opens whenever open becomes true, such as for an error in one of them. */
export function Advanced({ open, children }: { open?: boolean; children: ComponentChildren }) {
  const details = useRef<HTMLDetailsElement>(null);
  useLayoutEffect(() => {
    if (open && details.current) {
      details.current.open = true;
    }
  }, [open]);
  return (
    <details class="advanced" ref={details}>
      <summary>Advanced</summary>
      <div class="stack">{children}</div>
    </details>
  );
}

const minuteMs = 60_000;

/** Estimate shows a projected time, given in Unix milliseconds, to the minute. A time that has passed is exact. */
export const Estimate = ({ at }: { at: number }) => (
  <When at={new Date(at > Date.now() + minuteMs ? Math.floor(at / minuteMs) * minuteMs : at).toISOString()} />
);
