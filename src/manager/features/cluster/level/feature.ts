/** Raises the cluster's level, and tells clients about it. See docs/design/levels.md. */
import { DowngradesService, type IgnoredSetting } from "../../../../api/generated/tswarm/v1/downgrades.js";
import { type ClusterLevel, LevelsService } from "../../../../api/generated/tswarm/v1/levels.js";
import { FIRST_LEVEL, levelObstacles, OWN_LEVEL, upgradeFirstText } from "../../../../model/nodes/levels.js";
import { failedPrecondition } from "../../../../rpc/status-error.js";
import type { NewEvent } from "../../../../store/cause.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { unaryService } from "../../../calls/unary-service.js";
import { LEVELS, levelOf, mayRise, readLevelRecord, writeOwnLevel } from "../../../cluster-level.js";
import { WRITTEN } from "../../../control/hooks.js";
import type { Feature, RecordChange } from "../../../feature.js";
import { LevelTimer } from "./level-timer.js";
import { checkOutdatedTasks } from "./outdated-tasks.js";

export const LEVEL: Feature = {
  admission: [{ paths: WRITTEN, verify: checkOutdatedTasks }],
  leader({ store }) {
    const timer = new LevelTimer(store);
    return { adopt: () => timer.adopt(), reconcilers: [timer] };
  },
  events: riseEvent,
  rpcs: [
    {
      definition: LevelsService,
      callers: "users",
      reads: ["getLevel"],
      onLeader: (_, context) =>
        unaryService(LevelsService, context, {
          getLevel: () => context.store.view(readLevelRecord),
          raiseLevel: (_request, cause) => context.store.update(raise, cause),
        }),
      underDocker: (context) =>
        unaryService(LevelsService, context, { getLevel: () => context.store.view(readLevelRecord) }),
    },
    // COMPAT(0.7.0): its "tsctl upgrade --allow-downgrade" knows no levels, but refuses for each setting in this answer.
    {
      definition: DowngradesService,
      callers: "users",
      reads: ["check"],
      onLeader: (_, context) =>
        unaryService(DowngradesService, context, { check: () => ({ settings: context.store.view(levelAsSetting) }) }),
    },
  ],
};

/** @throws StatusError (FAILED_PRECONDITION) */
function raise(tx: Transaction): ClusterLevel {
  const { outdated } = levelObstacles(tx.all("node"), OWN_LEVEL);
  if (levelOf(tx) < OWN_LEVEL && outdated.length > 0)
    throw failedPrecondition(upgradeFirstText("a deployment", outdated));
  if (mayRise(tx)) writeOwnLevel(tx);
  return readLevelRecord(tx);
}

function riseEvent({ object, previous, all }: RecordChange, tx: Transaction): NewEvent | undefined {
  if (object.kind !== LEVELS.kind) return undefined;
  const { level, release } = LEVELS.of(object);
  if (level <= (previous ? LEVELS.of(previous).level : FIRST_LEVEL)) return undefined;
  const [cluster] = tx.all("cluster");
  // A new cluster begins at its level.
  if (!cluster || all.some(({ kind, action }) => kind === "cluster" && action === "create")) return undefined;
  return {
    type: "cluster",
    id: cluster.id,
    action: "update",
    attributes: { name: cluster.spec?.annotations?.name ?? "", "level.new": String(level) },
    message: `the cluster has begun to use the features of tswarm ${release}, and can no longer be downgraded`,
  };
}

function levelAsSetting(read: StoreReader): IgnoredSetting[] {
  const { level, release } = readLevelRecord(read);
  if (level === FIRST_LEVEL) return [];
  return [
    {
      serviceName: "",
      what: `what the cluster has stored since it began to use the features of tswarm ${release}`,
      remedy: "to go back, recover the cluster from backups that were made before the upgrade",
    },
  ];
}
