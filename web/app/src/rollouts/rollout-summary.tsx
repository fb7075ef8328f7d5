// A sentence of the server about a rollout.
import { keepPercentages, Variant } from "../parts/basics";
import { withoutAdvice } from "./request-findings";

/** Command does not wrap at the hyphens of an option. One click selects all of it. */
export const Command = ({ text }: { text: string }) => (
  <code class="command">
    {text.split(/(?<= )(--?[a-z]{1,12})\b/).map((part, i) =>
      i % 2 === 1 ? (
        <span key={i} class="unbroken">
          {part}
        </span>
      ) : (
        part
      ),
    )}
  </code>
);

/** withVariants draws the given variants as chips where a sentence quotes them, or names their requests. */
const withVariants = (text: string, variants: Props["variants"] = []) =>
  text.split(/(“[^“”]+”|(?<=requests with )[\w.-]*\w)/).map((part, i) => {
    const name = part.replace(/^“|”$/g, "");
    return i % 2 === 1 && variants.includes(name) ? <Variant key={i} name={name} /> : keepPercentages(part);
  });

interface Props {
  text: string | undefined;
  variants?: (string | undefined)[];
}

/** InlineCode sets the commands and settings between pairs of backticks as code. */
export const InlineCode = ({ text = "", variants }: Props) => (
  <>{text.split(/`([^`]+)`/).map((part, i) => (i % 2 === 1 ? <Command key={i} text={part} /> : withVariants(part, variants)))}</>
);

/** RolloutSummary omits the advice, which only the status on the rollout's screen shows. */
export const RolloutSummary = ({ text, variants }: Props) => <InlineCode text={withoutAdvice(text)} variants={variants} />;
