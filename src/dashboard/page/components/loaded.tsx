import type { ComponentChildren } from "preact";
import { capital } from "../format.js";
import { usePart } from "../live.js";
import { Notice } from "./layout.js";

/** Shows a part of the view once its data is there, or why it is not. */
export function Loaded<Data>({ part, children }: { readonly part: string; children(data: Data): ComponentChildren }) {
  const { data, failure } = usePart<Data>(part);
  if (failure !== undefined) return <Notice tone="error">{capital(failure)}</Notice>;
  return data === undefined ? <Loading /> : children(data);
}

export function Loading() {
  return (
    <p class="loading" role="status">
      Loading…
    </p>
  );
}
