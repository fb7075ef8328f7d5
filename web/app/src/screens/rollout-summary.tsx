// A sentence of the server about a rollout.
import { withoutAdvice } from "../request-findings";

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

/** InlineCode sets the commands and settings between pairs of backticks as code. */
export const InlineCode = ({ text }: { text: string }) => (
  <>{text.split(/`([^`]+)`/).map((part, i) => (i % 2 === 1 ? <Command key={i} text={part} /> : part))}</>
);

/** RolloutSummary omits the advice, which only the status on the rollout's screen shows. */
export const RolloutSummary = ({ text }: { text: string | undefined }) => <InlineCode text={withoutAdvice(text)} />;
