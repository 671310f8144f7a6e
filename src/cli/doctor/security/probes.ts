import { agentExpiry, agentFiles, managerExpiry, managerFiles } from "./certificate-probes.js";
import { clock, managersReachable } from "./manager-probes.js";
import type { SecurityProbe } from "./probe.js";
import { noCapabilities, separateUsers } from "./process-probes.js";
import { anonymousRefused, listeners, socketModes } from "./socket-probes.js";
import { autolock, joinTokens, logFiles, rootRotation } from "./swarm-probes.js";

/** All security probes, in the order in which they are shown. */
export const SECURITY_PROBES: readonly SecurityProbe[] = [
  socketModes,
  separateUsers,
  noCapabilities,
  agentFiles,
  managerFiles,
  agentExpiry,
  managerExpiry,
  logFiles,
  listeners,
  anonymousRefused,
  managersReachable,
  clock,
  autolock,
  joinTokens,
  rootRotation,
];
