/** The feature of volumes. Unlike Swarm, it pins a local volume to a node, keeps its tasks there, and can move it. */

import { DrainsService } from "../../../../api/generated/tswarm/v1/drains.js";
import { VolumeNeedsService } from "../../../../api/generated/tswarm/v1/volume_needs.js";
import { VolumePinsService } from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { harmful } from "../../../../model/docker/docker-limits.js";
import { serviceLabel } from "../../../../model/labels/label.js";
import { bindsData } from "../../../../model/volumes/unpinned-data.js";
import { PIN_LABEL } from "../../../../model/volumes/volume-directories.js";
import { isUnderWay } from "../../../../model/volumes/volume-needs.js";
import {
  AT_MOST_ONE_LABEL,
  atMostOneSetting,
  tasksAtOnce,
  VOLUME_LABELS,
} from "../../../../model/volumes/volume-use.js";
import type { StoreEvent } from "../../../../store/change.js";
import { unaryService } from "../../../calls/unary-service.js";
import { CHOSEN, WITH_ROLLBACK } from "../../../control/hooks.js";
import type { Feature, FeatureContext } from "../../../feature.js";
import type { VolumeBinding } from "../../../scheduler/volume-binding.js";
import { RESTORES, RUNS } from "../backups/records.js";
import { checkPinLabel } from "./directory-checks.js";
import { beginTies, DIRECTORIES } from "./directory-ties.js";
import { planDrain } from "./drain-plan.js";
import { isExclusive, slotVolumes } from "./exclusive-slots.js";
import { LeaderVolumes } from "./leader-volumes.js";
import { tasksAfter } from "./move-run.js";
import type { Surveyor } from "./node-survey.js";
import { MOVES, PINS } from "./records.js";
import { doubtPins } from "./restored-manager-pins.js";
import { returnLosses } from "./return-losses.js";
import { admitRollback, recordLoss, refuseEmpty, removedVolume } from "./rollback-volumes.js";
import { admitScaleUp, followVolumes } from "./scale-up.js";
import { refuseSecondServer } from "./second-server.js";
import { checkDefinitions, checkUnderDockerLeader } from "./service-checks.js";
import { allowsNode, claimVolumes, mayHaveDemand, volumeDemand } from "./task-demand.js";
import { moveEvents, pinEvent } from "./volume-events.js";
import { VolumePins } from "./volume-pins-service.js";
import { VolumePlacement } from "./volume-placement.js";
import { restartElsewhere } from "./volume-users.js";

const AT_MOST_ONE = harmful(
  "manager",
  `the label ${AT_MOST_ONE_LABEL}=true`,
  "Docker's managers may start a second task",
);

const PINNED_DIRECTORY = harmful(
  "node",
  `the label ${PIN_LABEL}`,
  "Docker may start the task on another node, where the directory has other data",
);
const DIRECTORY_PINS = { type: "Feature", name: PINNED_DIRECTORY.what } as const;

const BINDING: VolumeBinding = {
  kinds: [PINS.kind, DIRECTORIES.kind],
  concerns: mayHaveDemand,
  whyWaiting: (read, task) => volumeDemand(read, task, false).waits,
  volumeOf: (read, task) => {
    const { volumes, only } = volumeDemand(read, task, false);
    return (volumes[0] ?? only)?.pin.name;
  },
  placer(read, view, awaitsSurveys) {
    const placement = new VolumePlacement(read, view);
    return (task) => placement.place(task, volumeDemand(read, task, awaitsSurveys));
  },
  claim(tx, task, nodeId, awaitsSurveys) {
    const demand = volumeDemand(tx, task, awaitsSurveys);
    return allowsNode(demand, nodeId) ? claimVolumes(tx, task, demand, nodeId) : undefined;
  },
};

export const VOLUMES: Feature<LeaderVolumes> = {
  labels: [
    serviceLabel(PIN_LABEL, "the bind mounts that are pinned volumes", "their targets, separated by commas"),
    ...VOLUME_LABELS,
  ],
  use: {
    byService: ({ spec }) => [
      spec?.annotations?.labels[PIN_LABEL] !== undefined && PINNED_DIRECTORY,
      atMostOneSetting(spec) === true && AT_MOST_ONE,
    ],
    byCluster: (read) =>
      MOVES.all(read)
        .filter(isUnderWay)
        .map(({ volumes: [first] }) => `volume ${first?.name} is moving`),
    onReturn: returnLosses,
  },
  plugin: ({ serviceAnnotations }) => serviceAnnotations?.labels[PIN_LABEL] !== undefined && DIRECTORY_PINS,
  admission: [
    { paths: CHOSEN, check: checkPinLabel },
    { paths: CHOSEN, prepare: (write, leader) => checkDefinitions(write, leader?.surveyor ?? NO_SURVEYOR) },
    { paths: ["create"], verify: refuseSecondServer },
    { paths: WITH_ROLLBACK, prepare: async (write, leader) => leader && admitRollback(write, leader.surveyor) },
    {
      paths: ["create", "update", "rollback-to", "rollback"],
      async prepare(write, leader) {
        if (!leader || !write.stored || (tasksAtOnce(write.spec) ?? 0) <= 1) return undefined;
        if (bindsData(write.stored.spec?.task)) await leader.directories.look(write.stored.id);
        return admitScaleUp(write, leader.surveyor);
      },
      apply(service, { followedVolumes = [] }, tx) {
        followVolumes(tx, service, followedVolumes);
        beginTies(tx, service);
        return service;
      },
    },
  ],
  checkDataExists: (store, returns, { surveyor }) => refuseEmpty(store, returns, surveyor),
  tasks: {
    isExclusive,
    slotVolumes,
    replaceTask: (...stop) => restartElsewhere(...stop, false),
    removedVolume,
    binding: BINDING,
  },
  expectedTasks: (read, nodeId) =>
    MOVES.all(read)
      .filter((move) => move.toNodeId === nodeId && isUnderWay(move))
      .flatMap((move) => tasksAfter(move, read)),
  leader: (context) => new LeaderVolumes(context),
  afterRestore: doubtPins,
  rpcs: [
    {
      definition: VolumePinsService,
      callers: "users",
      reads: ["listPins", "getMove", "checkService"],
      purpose: "pinning or moving a volume",
      onLeader: ({ pins }) => pins.service(),
      underDocker(context) {
        const { listPins, getMove } = storedPins(context).service();
        return { listPins: listPins!, getMove: getMove!, checkService: checkUnderDockerLeader(context.control) };
      },
    },
    {
      definition: DrainsService,
      callers: "users",
      reads: ["planDrain"],
      onLeader: ({ surveyor, directories }, context) =>
        unaryService(DrainsService, context, {
          async planDrain(request) {
            await directories.lookAtNode(request.nodeId);
            return planDrain(context, surveyor, request);
          },
        }),
    },
    {
      definition: VolumeNeedsService,
      callers: "nodes",
      onLeader: ({ pins }) => pins.needs(),
      underDocker: (context) => ({ listNeeded: storedPins(context).needs().listNeeded! }),
    },
  ],
  events({ action, object, previous, all, author }, tx) {
    if (object.kind === MOVES.kind && action !== "remove")
      return moveEvents(previous && MOVES.of(previous), MOVES.of(object));
    // A move, a backup or a restore has events of its own, so the changes of its pins get none.
    if (object.kind !== PINS.kind || all.some(isOperation)) return undefined;
    const before = previous && PINS.of(previous);
    const pin = action === "remove" ? undefined : PINS.of(object);
    return [pinEvent(before, pin, author !== undefined), recordLoss(tx, before, pin)].flatMap((event) => event ?? []);
  },
};

/** Stands in on managers that do not lead: only the leader can ask nodes for their volumes. */
const NO_SURVEYOR: Pick<Surveyor, "survey"> = { survey: async () => () => ({ found: new Map(), silent: new Set() }) };

function storedPins(context: FeatureContext): VolumePins {
  return new VolumePins({ ...context, surveyor: NO_SURVEYOR, mover: { sentBytes: () => 0 } });
}

function isOperation(change: StoreEvent): boolean {
  return change.kind === "resource" && [MOVES.kind, RUNS.kind, RESTORES.kind].includes(change.object.kind);
}
