// The editor of a percentage split.
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { FlagJson, ServeJson, SplitJson } from "../api/hoist/v1/flag_pb";
import { buildSplit, remainderVariant, splitError } from "./draft-edits";
import { variantClass } from "../parts/basics";
import { describeBucketing } from "../shared/sentence";
import { percent, shareName, shares } from "../shared/served";
import { parsePercent } from "../shared/values";
import { AttributeInput, FieldProblems } from "./clause-editor";

/** Bucketing edits the attribute that a split hashes, and the variant for contexts without that attribute. */
function Bucketing({ flag, split, change }: { flag: FlagJson; split: SplitJson; change: (split: SplitJson) => void }) {
  const hash = describeBucketing({ hash: split.hash });
  return (
    <div class="inline small muted bucketing">
      <label class="inline">
        Bucket by
        <AttributeInput
          label="Bucket by"
          placeholder="targetingKey"
          attribute={split.by ?? ""}
          change={(by) => change({ ...split, by: by || undefined })}
        />
      </label>
      <label class="inline">
        If it is missing
        <select value={split.missing ?? ""} onChange={(e) => change({ ...split, missing: e.currentTarget.value || undefined })}>
          <option value="">skip the split</option>
          {flag.variants?.map((v) => (
            <option key={v.key} value={v.key}>
              serve {v.key}
            </option>
          ))}
        </select>
      </label>
      {hash && <p>{hash}</p>}
    </div>
  );
}

interface SplitProps {
  flag: FlagJson;
  serve: ServeJson | undefined;
  /** The saved serve. */
  before: ServeJson | undefined;
  change: (serve: ServeJson) => void;
  focus?: boolean;
}

/** Split edits the percentages of a split. One variant gets the remainder, so the total is always 100 %. */
export function Split({ flag, serve, before, change, focus }: SplitProps) {
  const passesOn = before?.split?.weights?.some((w) => !w.variant); // if so, the remainder keeps falling through to the next rule
  const variants = [...(flag.variants ?? []).map((v) => v.key ?? ""), ...(passesOn ? [""] : [])];
  const rest = passesOn ? "" : remainderVariant(flag);
  const now = new Map(shares(serve).map((s) => [s.variant, s.percent]));
  const today = new Map(shares(before).map((s) => [s.variant, s.percent]));
  const first = useRef<HTMLInputElement>(null);
  useLayoutEffect(() => {
    if (focus) {
      first.current?.select();
    }
  }, []);
  const typed = variants.filter((v) => v !== rest);
  const [texts, setTexts] = useState<ReadonlyMap<string, string>>(new Map());
  const parse = (text: string) => (text.trim() ? parsePercent(text) : 0);
  /** textOf returns the typed text, unless the weight has changed by other means, such as Discard or a merge. */
  const textOf = (variant: string) => {
    const weight = serve?.split?.weights?.find((w) => (w.variant ?? "") === variant)?.weight;
    const share = weight === undefined ? (now.get(variant) ?? 0) : weight / 1000;
    const text = texts.get(variant);
    return text !== undefined && (parse(text) === share || Object.is(parse(text), share)) ? text : String(share);
  };
  const type = (variant: string, value: string) => {
    setTexts(new Map(texts).set(variant, value));
    // While a field is empty, the draft may collapse to a single variant. Take the bucketing settings from the saved split then.
    change(
      buildSplit(
        serve?.split || !before?.split ? serve : before,
        variants,
        new Map(typed.map((v) => [v, parse(v === variant ? value : textOf(v))])),
        rest,
      ),
    );
  };
  const wrong = splitError(serve);
  return (
    <>
      <table class="table shares">
        <thead>
          <tr>
            <th scope="col">Variant</th>
            <th scope="col" class="num">
              Percentage
            </th>
            <th scope="col">Current</th>
          </tr>
        </thead>
        <tbody>
          {[...typed, rest].map((variant, i) => (
            <tr key={variant}>
              <th scope="row">
                <span class="inline">
                  <i class={`swatch ${variantClass(variant, variants, flag.off)}`} />
                  {shareName(variant)}
                </span>
              </th>
              <td class="num">
                {variant === rest ? (
                  <>
                    <span class="muted long">the rest,</span> <b>{percent(Math.max(0, now.get(rest) ?? 0) || 0)}</b>
                  </>
                ) : (
                  <span class="inline">
                    <input
                      type="range"
                      class={variantClass(variant, variants, flag.off)}
                      style={{ "--filled": `${parse(textOf(variant)) || 0}%` }}
                      aria-label={`Slider for ${variant}`}
                      value={parse(textOf(variant)) || 0}
                      onInput={(e) => type(variant, e.currentTarget.value)}
                    />
                    <input
                      ref={i === 0 ? first : undefined}
                      inputMode="decimal"
                      autocomplete="off"
                      aria-label={`Percentage of ${variant}`}
                      aria-invalid={Boolean(wrong)}
                      value={textOf(variant)}
                      onInput={(e) => type(variant, e.currentTarget.value)}
                    />
                    %
                  </span>
                )}
              </td>
              <td class="muted">{percent(today.get(variant) ?? 0)}</td>
            </tr>
          ))}
        </tbody>
      </table>
      {serve?.split && <Bucketing flag={flag} split={serve.split} change={(split) => change({ ...serve, split })} />}
      <FieldProblems problems={wrong ? [{ message: wrong }] : []} />
    </>
  );
}
