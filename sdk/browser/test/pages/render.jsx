import { PassThrough } from "node:stream";
import { text } from "node:stream/consumers";
import { renderToPipeableStream } from "react-dom/server";
import { App } from "./app.jsx";

/** Returns the HTML of one request. `onShellReady` is called when everything outside the gate has been rendered. */
export const render = (props, onShellReady) =>
  new Promise((resolve, onError) => {
    const onAllReady = () => resolve(text(stream.pipe(new PassThrough())));
    const stream = renderToPipeableStream(<App {...props} />, { onShellReady, onAllReady, onError });
  });
