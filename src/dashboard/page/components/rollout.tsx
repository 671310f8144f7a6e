import type { Rollout } from "../../views/service-rows.js";
import { formatCount } from "../format.js";
import { Meter } from "./status.js";
import { Ago } from "./time.js";

/** Shows how far an update or a rollback has come. */
export function RolloutProgress({ status, updated, total, startedMs }: Rollout) {
  return (
    <div class="rollout">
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
