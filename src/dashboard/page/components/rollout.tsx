import type { ComponentChildren } from "preact";
import type { Rollout } from "../../views/service-rows.js";
import { capital, formatCount } from "../format.js";
import { Meter, State } from "./status.js";
import { Ago } from "./time.js";

/** Shows how far an update or a rollback has come. Its children are its title. */
export function RolloutProgress({
  status,
  updated,
  total,
  startedMs,
  step,
  children,
}: Rollout & { readonly children: ComponentChildren }) {
  return (
    <div class="rollout">
      <div class="headline">
        {children}
        <State tone={status.tone}>{status.text}</State>
      </div>
      {step && <p>{capital(step)}</p>}
      <Meter value={updated} max={total} tone={status.tone} />
      <p class="headline muted">
        <span class="number">
          {formatCount(updated)} of {formatCount(total)} tasks replaced
        </span>
        {startedMs > 0 && (
          <span>
            began <Ago ms={startedMs} />
          </span>
        )}
      </p>
    </div>
  );
}
