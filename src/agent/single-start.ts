/**
 * Keeps `systemctl restart` from running the script of a transient unit again: only the cluster decides whether work is repeated. systemd has no
 * property for this. RefuseManualStart= also refuses the first start, and `systemctl reset-failed` clears a start limit.
 */
import { quote } from "./shell.js";

const REFUSAL =
  "this unit cannot be restarted with systemctl, because tswarm starts it only once; the process has ended, and the cluster decides whether to start a new one";

/** Returns the first line of a unit's script. @param trace a file that the first start creates before it does any work */
export function refuseSecondStart(trace: string): string {
  return `if [ -e ${quote(trace)} ]; then echo ${quote(REFUSAL)} >&2; exit 1; fi`;
}
