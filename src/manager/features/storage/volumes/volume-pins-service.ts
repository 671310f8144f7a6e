/** Serves the calls that list, pin, unpin and move volumes, and tells nodes which volumes a prune must spare. */

import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import { VolumeNeedsService } from "../../../../api/generated/tswarm/v1/volume_needs.js";
import {
  type CancelMoveRequest,
  type CancelMoveResponse,
  type GetMoveRequest,
  type GetMoveResponse,
  type ListPinsResponse,
  type StartMoveRequest,
  type StartMoveResponse,
  VolumePinsService,
} from "../../../../api/generated/tswarm/v1/volume_pins.js";
import { PHRASE } from "../../../../model/status/sentences.js";
import { volumeNameProblem } from "../../../../model/volumes/volume-name.js";
import { isUnderWay, pruneNeeds, volumeNeeds } from "../../../../model/volumes/volume-needs.js";
import { leavingAdvice } from "../../../../model/volumes/written-directories.js";
import { failedPrecondition, invalidArgument, notFound } from "../../../../rpc/status-error.js";
import type { Cause } from "../../../../store/cause.js";
import { newObjectId } from "../../../../store/object-id.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { nodeNameOf, serviceName } from "../../../calls/names.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { WriteContext } from "../../../control/hooks.js";
import type { Dependencies } from "../../../dependencies.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";
import { listWritten } from "./directory-ties.js";
import { keepsStartFirst, writtenPins } from "./exclusive-slots.js";
import type { VolumeMover } from "./move-run.js";
import { checkNoDirectory, startMove, volumeGroup } from "./move-start.js";
import { failedMove } from "./move-steps.js";
import { writeMove } from "./move-writes.js";
import type { Surveyor } from "./node-survey.js";
import { listOwnVolumes } from "./own-volumes.js";
import { forgetCopy, type PinChange, pinTo, unpin } from "./pin-changes.js";
import { planPin } from "./pin-plan.js";
import { projectVolumes } from "./project-volumes.js";
import { noteRemoval } from "./pruned-volumes.js";
import { MOVES, PINS, SOLE_SERVERS } from "./records.js";
import { keptVolumes } from "./rollback-volumes.js";
import { checkService } from "./service-checks.js";
import { moveTies, releaseTies, tiesNamed } from "./tie-changes.js";
import { allSlots, isTiedTo } from "./volume-users.js";

/** How often the nodes are asked for one change of a pin. */
const MAX_SURVEYS = 3;

export interface VolumePinsOptions
  extends Dependencies<"store" | "random" | "identity" | "nodeId" | "causeOf" | "log"> {
  readonly surveyor: Pick<Surveyor, "survey">;
  readonly control: WriteContext;
  readonly mover: Pick<VolumeMover, "sentBytes">;
}

export class VolumePins {
  readonly #options: VolumePinsOptions;

  constructor(options: VolumePinsOptions) {
    this.#options = options;
  }

  /** Creates the handlers of tswarm.v1.VolumePins. */
  service(): UntypedServiceImplementation {
    const { control, surveyor } = this.#options;
    return unaryService(VolumePinsService, this.#options, {
      listPins: () => this.listPins(),
      checkService: (request) => checkService(control, request, surveyor),
      pin: async ({ name, nodeId }, cause) => ({ warnings: await this.pin(name, nodeId, cause) }),
      release: async ({ name }, cause) => ({ warnings: await this.unpin(name, cause) }),
      forgetCopy: ({ name, nodeId }, cause) => this.forgetCopies([name], nodeId, cause),
      startMove: (request, cause) => this.startMove(request, cause),
      getMove: (request) => this.getMove(request),
      cancelMove: (request, cause) => this.cancelMove(request, cause),
    });
  }

  /** Creates the handlers of tswarm.v1.VolumeNeeds, whose callers are nodes. */
  needs(): UntypedServiceImplementation {
    const { identity } = this.#options;
    return unaryService(VolumeNeedsService, this.#options, {
      listNeeded: ({ names, isByName }, _, call) => {
        const { nodeId } = identity.identify(call);
        const reasonFor = (isByName ? volumeNeeds : pruneNeeds)(this.listPins());
        const reasons = names.map((name) => [name, reasonFor(name, nodeId)]);
        return { reasons: Object.fromEntries(reasons.filter(([, reason]) => reason !== undefined)) };
      },
      forgetCopies: ({ names, isPruned }, _, call) =>
        this.forgetCopies(names, identity.identify(call).nodeId, undefined, isPruned),
    });
  }

  listPins(): ListPinsResponse {
    const { store } = this.#options;
    return store.view((read) => ({
      pins: PINS.all(read).map((pin) => ({ ...pin, nodeName: nodeNameOf(read, pin.nodeId, pin.nodeName) })),
      uses: allSlots(read).flatMap(({ service, uses }) =>
        uses.map((use) => ({
          volume: use.name,
          serviceId: service.id,
          serviceName: serviceName(service),
          isPinned: isTiedTo(use, service, read),
        })),
      ),
      moves: MOVES.all(read),
      kept: { names: [...new Set([...keptVolumes(read), ...projectVolumes(read)])] },
      startFirstServices: overlappingServices(read),
      derived: derivedRules(read),
    }));
  }

  pin(name: string, nodeId: string, cause?: Cause): Promise<readonly string[]> {
    return this.#change(name, (tx, change) => moveTies(tx, nodeId, change) ?? pinTo(tx, nodeId, change), cause);
  }

  unpin(name: string, cause?: Cause): Promise<readonly string[]> {
    return this.#change(name, (tx, change) => releaseTies(tx, change) ?? unpin(tx, change), cause);
  }

  async forgetCopies(names: readonly string[], nodeId: string, cause?: Cause, isPruned = false): Promise<object> {
    const { store, surveyor } = this.#options;
    const known = store.view((read) =>
      names.filter((name) => {
        const pin = PINS.get(read, name);
        return pin && (pin.nodeId === nodeId || pin.copies.some((copy) => copy.nodeId === nodeId));
      }),
    );
    const survey = await surveyor.survey(known, false, "listed");
    const gone = known.filter((name) => !survey(name).found.has(nodeId) && !survey(name).silent.has(nodeId));
    await store.batch(
      gone,
      (tx, name) => {
        noteRemoval(tx, name, nodeId, isPruned);
        forgetCopy(tx, name, nodeId);
      },
      cause,
    );
    return {};
  }

  async startMove({ name, toNodeId }: StartMoveRequest, cause?: Cause): Promise<StartMoveResponse> {
    const { store, random, surveyor, nodeId, control } = this.#options;
    checkVolumeName(name);
    store.view((read) => {
      checkManagers(read, nodeId, "moving a volume");
      checkNoDirectory(read, name, toNodeId);
      const path = tiesNamed(read, name)[0]?.tie.path;
      if (path)
        throw failedPrecondition(`${path} is a directory of its host and cannot be moved; ${leavingAdvice(path)}`);
    });
    const survey = await surveyor.survey(store.view((read) => volumeGroup(read, name).names));
    const id = newObjectId(random);
    const move = await store.update((tx) => {
      const pin = PINS.get(tx, name);
      // A volume that no service has used yet, or that has one copy left, gets its holder now.
      if (!pin?.nodeId)
        PINS.put(tx, planPin({ name, pin, requesters: [], survey: survey(name), isPatient: false }, tx));
      return startMove(tx, { id, name, toNodeId, survey, nowMs: store.clock.now(), features: control.features });
    }, cause);
    return { move };
  }

  getMove({ id }: GetMoveRequest): GetMoveResponse {
    const { store, mover } = this.#options;
    const move = store.view((read) => MOVES.get(read, id));
    if (!move) throw notFound(`move ${id} not found`);
    return { move, sentBytes: mover.sentBytes(move) };
  }

  async cancelMove({ name }: CancelMoveRequest, cause?: Cause): Promise<CancelMoveResponse> {
    const { store, random } = this.#options;
    return store.update((tx) => {
      const move = MOVES.get(tx, PINS.get(tx, name)?.moveId ?? "");
      if (!move) throw failedPrecondition(`volume ${name} is not moving`);
      const cancelled = failedMove(move, PHRASE.moveCanceled, store.clock.now(), true);
      writeMove(tx, move, cancelled, random, store.clock.now());
      return { move: cancelled };
    }, cause);
  }

  async #change(name: string, body: (tx: Transaction, change: PinChange) => readonly string[], cause?: Cause) {
    const { store, surveyor, random } = this.#options;
    checkVolumeName(name);
    // A tie does not make its directory a volume.
    const search = store.view((read) => tiesNamed(read, name)).length > 0 ? "look" : "keep";
    for (let attempt = 0; attempt < MAX_SURVEYS; attempt++) {
      const before = store.view((read) => locationKey(read, name));
      const survey = (await surveyor.survey([name], false, search))(name);
      // A move may take a copy away during the survey. The change is then tried again with a new survey.
      const warnings = await store.update(
        (tx) =>
          locationKey(tx, name) === before ? body(tx, { name, survey, random, nowMs: store.clock.now() }) : undefined,
        cause,
      );
      if (warnings) return warnings;
    }
    throw failedPrecondition(
      `nothing was changed, because the location of volume ${name} changed while it was being checked: try again`,
    );
  }
}

/** @throws StatusError (INVALID_ARGUMENT) */
export function checkVolumeName(name: string): void {
  const problem = volumeNameProblem(name);
  if (problem !== undefined) throw invalidArgument(problem);
}

/** Returns a text that changes whenever the cluster gives a volume another holder, or a move of it ends or has put a copy away. */
function locationKey(read: StoreReader, name: string): string {
  const ended = MOVES.all(read).filter((move) => !isUnderWay(move) && move.volumes.some((one) => one.name === name));
  return [PINS.get(read, name)?.nodeId ?? "", ...ended.map(({ id, phase }) => `${id} ${phase}`).sort()].join();
}

function derivedRules(read: StoreReader): ListPinsResponse["derived"] {
  const directories = listWritten(read);
  const servers = SOLE_SERVERS.all(read).flatMap((id) => read.get("service", id) ?? []);
  const ownVolumes = listOwnVolumes(read);
  if (directories.length + servers.length + ownVolumes.length === 0) return undefined;
  return { directories, soleServers: servers.map(serviceName), ownVolumes };
}

function overlappingServices(read: StoreReader): readonly string[] {
  const kept = read.all("service").filter((one) => keepsStartFirst(read, one) && writtenPins(read, one, 1).length > 0);
  return kept.map(serviceName).sort();
}
