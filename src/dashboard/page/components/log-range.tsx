/** The controls of a log for its time range, which is in the route, and for saving it as a file. */
import { useLayoutEffect, useRef, useState } from "preact/hooks";
import type { Route } from "../../protocol.js";
import type { LogLine } from "../../views/log-lines.js";
import { readStream } from "../api.js";
import { hrefOf, navigate, useRoute } from "../route.js";
import { Icon } from "./icon.js";
import { Link } from "./link.js";
import { Failure } from "./message.js";

const DOWNLOAD_TIMEOUT_MS = 300_000;

export function LogRange({ name }: { readonly name: string }) {
  const route = useRoute();
  const [state, setState] = useState<{ readonly isBusy?: boolean; readonly failure?: string }>({});
  const download = () => {
    setState({ isBusy: true });
    saveLog(route, `${name}.log`).then(
      () => setState({}),
      (error: Error) => setState({ failure: error.message }),
    );
  };
  return (
    <>
      <div class="log-range">
        <TimeField label="From" name="since" />
        <TimeField label="To" name="until" />
        {(route.since || route.until) && <Link to={{ ...route, since: "", until: "" }}>Clear the range</Link>}
        <button type="button" class="button" disabled={state.isBusy} onClick={download}>
          <Icon name="down" />
          {state.isBusy ? "Downloading…" : "Download"}
        </button>
      </div>
      {state.failure && <Failure text={state.failure} />}
    </>
  );
}

/** Shows a time in the browser's zone. The route has it in UTC, so that a link means the same to everybody. */
function TimeField({ label, name }: { readonly label: string; readonly name: string }) {
  const route = useRoute();
  const input = useRef<HTMLInputElement>(null);
  const typed = () => new Date(input.current!.value).toJSON() ?? undefined;
  useLayoutEffect(() => {
    if (typed() === route[name]) return;
    const time = new Date(route[name] ?? "");
    input.current!.valueAsNumber = time.getTime() - time.getTimezoneOffset() * 60_000;
  }, [route[name]]);
  const changed = () => navigate({ ...route, [name]: typed() }, { replace: true });
  return (
    <label>
      {label}
      <input ref={input} class="select" type="datetime-local" step={1} max="9999-12-31T00:00" onChange={changed} />
    </label>
  );
}

async function saveLog(route: Route, download: string): Promise<void> {
  const done = new AbortController();
  const timer = setTimeout(() => done.abort(), DOWNLOAD_TIMEOUT_MS);
  try {
    const href = URL.createObjectURL(await readLog(route, done.signal));
    Object.assign(document.createElement("a"), { href, download }).click();
    setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_TIMEOUT_MS);
  } finally {
    clearTimeout(timer);
    done.abort();
  }
}

/** Reads the lines through the view's own stream, so that the same rules decide who gets them. */
async function readLog(route: Route, signal: AbortSignal): Promise<Blob> {
  const parts: string[] = [];
  for await (const messages of readStream(hrefOf({ ...route, download: "1" }), signal)) {
    for (const message of messages) {
      if (message.kind === "failure" && message.name === "logs") throw new Error(message.message);
      if (message.kind !== "items" || message.name !== "logs") continue;
      if (message.items.length === 0) return new Blob(parts);
      parts.push((message.items as readonly LogLine[]).map(fileLine).join(""));
    }
  }
  throw new Error("the download was interrupted; try again");
}

function fileLine({ timeMs, task, text }: LogLine): string {
  return `${new Date(timeMs).toJSON()} ${task || "(notice)"} | ${text.replace(/(?!\t)\p{Cc}/gu, " ")}\n`;
}
