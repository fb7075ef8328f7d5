// Copying text to the clipboard.
import { useState } from "preact/hooks";
import { Icon } from "./basics";
import { Highlighted } from "./highlight";

/** copyText reports whether the text was copied. The Clipboard API is unavailable on plain HTTP, where the copy command still works. */
export async function copyText(text: string): Promise<boolean> {
  if (isSecureContext) {
    return navigator.clipboard.writeText(text).then(
      () => true,
      () => false,
    );
  }
  const fill = (e: ClipboardEvent) => {
    e.clipboardData?.setData("text/plain", text);
    e.preventDefault();
  };
  document.addEventListener("copy", fill);
  const copied = document.execCommand("copy");
  document.removeEventListener("copy", fill);
  return copied;
}

interface Props {
  text: string;
  /** What the text is, such as "the SDK key". It completes the button's accessible name. */
  label: string;
}

export function CopyButton({ text, label }: Props) {
  const [last, setLast] = useState<{ text: string; copied: boolean }>();
  const result = last?.text === text ? last : undefined;
  return (
    <span class="copy">
      <span class="muted small" role="status">
        {result && (result.copied ? "Copied" : "The browser did not allow copying. Select the text instead.")}
      </span>
      <button
        class="btn"
        type="button"
        aria-label={`Copy ${label}`}
        onClick={() => void copyText(text).then((copied) => setLast({ text, copied }))}
      >
        <Icon name={result?.copied ? "check" : "copy"} />
        Copy
      </button>
    </span>
  );
}

/** CodeBlock shows code, a command or a secret with a Copy button. */
export function CodeBlock({ text, label }: Props) {
  return (
    <div class="code-block">
      <pre>
        <Highlighted code={text} />
      </pre>
      <CopyButton text={text} label={label} />
    </div>
  );
}
