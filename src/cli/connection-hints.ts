/** Says which flag, variable or group helps when a connection fails. */
import { readFileSync, statSync } from "node:fs";
import { dirname } from "node:path";
import type { Hints } from "../client/connection.js";

/** The advice that is appended to connection errors: which flag, variable or group membership helps. */
export const HINTS: Hints = {
  timeout: " (--timeout sets another limit)",
  address: " (-s PATH or TSWARM_HOST names another socket)",
  permission: (path) => `; run tsctl as root${groupHint(path)}`,
};

/** Suggests the socket's group, whose members may open it. */
function groupHint(path: string): string {
  try {
    const gid = statSync(dirname(path)).gid;
    const group = readFileSync("/etc/group", "utf8")
      .split("\n")
      .map((line) => line.split(":"))
      .find(([, , id]) => id === String(gid))?.[0];
    if (gid !== 0 && group) return `, or become a member of the group ${group}: usermod -aG ${group} "$USER"`;
  } catch {
    // Without a readable group file the hint names the socket's owner.
  }
  return " or as the owner of the socket";
}
