/** Changes the settings of the ingress. */
import { IngressService, type IngressSettings, type IngressStatus } from "../../api/generated/tswarm/v1/ingress.js";
import type { Connection } from "../connection.js";
import { retryOnConflict } from "../retry-on-conflict.js";
import { requireIngress } from "./status.js";

export interface SettingsChange {
  readonly before: IngressSettings;
  readonly after: IngressSettings;
}

/**
 * Stores the settings that `change` makes of the present ones, without undoing what another client changes meanwhile.
 * @throws ClientError, and what `change` throws
 */
export async function changeIngress(
  connection: Connection,
  change: (settings: IngressSettings, status: IngressStatus) => IngressSettings,
): Promise<SettingsChange> {
  const reread = () => requireIngress(connection);
  const write = async (status: IngressStatus) => {
    const before = status.settings!;
    const after = change(before, status);
    await connection.call(IngressService.configure, { settings: after, previous: before });
    return { before, after };
  };
  return retryOnConflict("the HTTPS proxy", await reread(), { write, reread });
}
