// CodeMirror, set up for JSON. Import it only through JsonField, which loads it on demand.
import { defaultKeymap, history, historyKeymap } from "@codemirror/commands";
import { json } from "@codemirror/lang-json";
import { bracketMatching, foldGutter, foldKeymap, HighlightStyle, indentOnInput, syntaxHighlighting } from "@codemirror/language";
import { setDiagnostics } from "@codemirror/lint";
import { Compartment } from "@codemirror/state";
import { Decoration, EditorView, highlightSpecialChars, keymap, lineNumbers } from "@codemirror/view";
import { tags } from "@lezer/highlight";
import { useLayoutEffect, useRef } from "preact/hooks";
import { type JsonProblem, locateProblem } from "../shared/json-location";

export interface JsonEditorProps {
  label: string;
  value: string;
  change: (text: string) => void;
  problems: JsonProblem[];
  /** Scrolls to the first problem, as after a rejected save. While the user types, the editor stays where it is. */
  reveal?: boolean;
  focus?: boolean;
}

const colours = HighlightStyle.define([
  { tag: tags.propertyName, color: "var(--ink)" },
  { tag: tags.string, color: "var(--v1-ink)" },
  { tag: tags.number, color: "var(--accent)" },
  { tag: [tags.bool, tags.null], color: "var(--v2-ink)" },
]);

const theme = EditorView.theme({
  "&": { maxHeight: "40vh", color: "var(--ink-2)", fontSize: "var(--t2)" },
  "&.cm-focused": { outline: "none" },
  ".cm-scroller": { fontFamily: "var(--mono)", lineHeight: "1.6" },
  ".cm-content, .cm-gutter": { minHeight: "var(--editor-height)" },
  ".cm-content": { padding: "var(--s2) 0", caretColor: "var(--ink)" },
  ".cm-gutters": { border: "none", backgroundColor: "var(--bg-sunk)", color: "var(--ink-2)" },
  ".cm-tooltip, .cm-foldPlaceholder": { border: "1px solid var(--line-control)", backgroundColor: "var(--bg-raised)", color: "var(--ink)" },
  "[data-problem]": { backgroundColor: "var(--danger-soft)" },
  "[data-problem]::after": { content: "attr(data-problem)", marginLeft: "var(--s4)", color: "var(--danger)", fontFamily: "var(--font)" },
});

/** Holds the extensions that depend on the label and the problems. */
const annotations = new Compartment();

/** annotate underlines each problem, and writes its message at the end of its line. */
function annotate(view: EditorView, label: string, problems: JsonProblem[]): void {
  const { doc } = view.state;
  const located = problems.map((p) => ({ ...locateProblem(doc.toString(), p), severity: "error" as const, message: p.message }));
  const lines = located.map(({ from, message }) =>
    Decoration.line({ attributes: { "data-problem": message } }).range(doc.lineAt(from).from),
  );
  const attributes = { "aria-label": label, "aria-invalid": String(problems.length > 0), tabindex: "0" };
  const decorations = EditorView.decorations.compute(["doc"], (state) => Decoration.set(state.doc === doc ? lines : [], true));
  view.dispatch(setDiagnostics(view.state, located), {
    effects: annotations.reconfigure([decorations, EditorView.contentAttributes.of(attributes)]),
  });
}

export function JsonEditor({ label, value, change, problems, reveal, focus }: JsonEditorProps) {
  const host = useRef<HTMLDivElement>(null);
  const view = useRef<EditorView | undefined>(undefined);
  const onChange = useRef(change);
  onChange.current = change;
  useLayoutEffect(() => {
    // In a shadow root, CodeMirror uses a constructed style sheet. The content security policy forbids the style element that it adds
    // to a document.
    const root = host.current?.attachShadow({ mode: "open" });
    const extensions = [
      [json(), syntaxHighlighting(colours), theme, EditorView.lineWrapping, highlightSpecialChars()],
      [lineNumbers(), foldGutter(), bracketMatching(), indentOnInput(), history()],
      keymap.of([...defaultKeymap, ...historyKeymap, ...foldKeymap]),
      annotations.of([]),
      EditorView.updateListener.of((update) => update.docChanged && onChange.current(update.state.doc.toString())),
    ];
    view.current = new EditorView({ doc: value, extensions, root, parent: root });
    // A dialog opens after this effect, and only then accepts the focus.
    queueMicrotask(() => focus && view.current?.focus());
    return () => view.current?.destroy();
  }, []);
  useLayoutEffect(() => {
    const editor = view.current;
    if (editor && editor.state.doc.toString() !== value) {
      editor.dispatch({ changes: { from: 0, to: editor.state.doc.length, insert: value } });
    }
  }, [value]);
  useLayoutEffect(() => view.current && annotate(view.current, label, problems), [label, JSON.stringify(problems)]);
  useLayoutEffect(() => {
    if (reveal && problems.length > 0) {
      const first = Math.min(...problems.map((p) => locateProblem(value, p).from));
      view.current?.dispatch({ effects: EditorView.scrollIntoView(first, { y: "center" }) });
    }
  }, [reveal, problems.length > 0]);
  return <div class={problems.length > 0 ? "json-editor invalid" : "json-editor"} ref={host} />;
}
