import { formatMoment, formatSpan } from "../format.js";
import { useNow } from "../live.js";

/** Shows how long ago something was, with the exact time as a tooltip. @param bare leaves out the word "ago" */
export function Ago({ ms, bare }: { readonly ms: number | undefined; readonly bare?: boolean }) {
  const nowMs = useNow();
  if (!ms) return null;
  return (
    <time dateTime={new Date(ms).toISOString()} title={formatMoment(ms)}>
      {formatSpan(nowMs - ms) + (bare ? "" : " ago")}
    </time>
  );
}

/** Shows in how long something will be, or how long ago it was. */
export function When({ ms }: { readonly ms: number }) {
  const nowMs = useNow();
  if (ms <= nowMs) return <Ago ms={ms} />;
  return (
    <time dateTime={new Date(ms).toISOString()} title={formatMoment(ms)}>
      in {formatSpan(ms - nowMs)}
    </time>
  );
}
