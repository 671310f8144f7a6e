/** The history of events, the revisions of services, and the releases of stacks. */

import { HistoryService, type RollBackRequest } from "../../../../api/generated/tswarm/v1/history.js";
import { ReleasesService } from "../../../../api/generated/tswarm/v1/releases.js";
import { control as controlRead, controlWrite } from "../../../control/context.js";
import type { Feature, MemberPart } from "../../../feature.js";
import { ControlLoop } from "../../../loop/control-loop.js";
import { Compactor } from "./compactor.js";
import { EventLog } from "./event-log.js";
import { HistoryHandlers, planRollBack, rollBack } from "./history-service.js";
import { HISTORY_KINDS } from "./lanes.js";
import { MARKS_BY_HAND } from "./marks-by-hand.js";
import { historyRecorder } from "./recorder.js";
import { releasesService } from "./releases-service.js";
import { REPLACED_SINCE } from "./replaced-since.js";
import { recordAccess } from "./reported-access.js";
import { revisionsOf } from "./revision-records.js";

interface HistoryPart extends MemberPart {
  readonly handlers: HistoryHandlers;
}

export const HISTORY: Feature<ControlLoop, HistoryPart> = {
  hiddenKinds: HISTORY_KINDS,
  admission: [REPLACED_SINCE, MARKS_BY_HAND],
  earlierSpecs: (read, service) => revisionsOf(read, service).map(({ revision }) => revision?.spec),
  keptVersions: (read, service) =>
    revisionsOf(read, service).map(({ revision, specVersion }) => ({ spec: revision.spec, specVersion })),
  member({ store, raft, features, control, log }) {
    store.record(historyRecorder(log, features));
    const eventLog = new EventLog(store, raft.status().machine.lastIndex, log);
    const handlers = new HistoryHandlers(control);
    const stop = (): void => {
      handlers.stop();
      eventLog.stop();
    };
    return { handlers, stop };
  },
  leader: ({ store, log }) => new ControlLoop(store, store.clock, [new Compactor(store)], log),
  rpcs: [
    {
      definition: HistoryService,
      callers: "users",
      reads: ["events", "listRevisions"],
      purpose: "rolling back to a revision",
      onEveryManager: ({ handlers }) => handlers.reads,
      onLeader: (_, { control }) => ({
        rollBack: controlWrite(control, rollBack),
        planRollBack: controlRead(control, (request: RollBackRequest) =>
          control.store.view((read) => planRollBack(read, request)),
        ),
        recordAccess: recordAccess(control),
      }),
    },
    {
      definition: ReleasesService,
      callers: "users",
      reads: ["list", "planRollback"],
      onLeader: (_, { control }) => releasesService(control),
    },
  ],
};
