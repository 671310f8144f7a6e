/** The one list of the checks that find problems in the nodes' reports. This module is pure. */

import type { ClusterSnapshot } from "../../cluster-snapshot.js";
import type { Problem } from "../problem.js";
import { ambiguousNameProblems } from "./ambiguous-names.js";
import { discardedSettingProblems } from "./discarded-settings.js";
import { diskProblems } from "./disk-problems.js";
import { failedHookProblems } from "./failed-hooks.js";
import { hostResourceProblems } from "./host-resources.js";
import { lostPacketProblems } from "./lost-packets.js";
import { missedNameProblems } from "./missed-names.js";
import { nameServerProblems } from "./name-servers.js";
import { taskLimitProblems } from "./task-limits.js";
import { clockProblems, pauseProblems } from "./time-problems.js";

type Check = (snapshot: ClusterSnapshot, nowMs: number) => readonly Problem[];

const CHECKS: readonly Check[] = [
  diskProblems,
  clockProblems,
  pauseProblems,
  hostResourceProblems,
  taskLimitProblems,
  discardedSettingProblems,
  failedHookProblems,
  missedNameProblems,
  ambiguousNameProblems,
  nameServerProblems,
  lostPacketProblems,
];

export function reportedProblems(snapshot: ClusterSnapshot, nowMs: number): readonly Problem[] {
  return CHECKS.flatMap((check) => check(snapshot, nowMs));
}
