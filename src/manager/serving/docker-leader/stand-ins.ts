/**
 * Stands in for the leader's services while one of Docker's managers leads. What only reads the store is answered here, and what needs our own leader
 * is refused with the reason. Methods without a stand-in are forwarded: Docker has them, or its UNIMPLEMENTED makes the caller use SwarmKit's.
 */

import type { ServiceDefinition, UntypedServiceImplementation } from "@grpc/grpc-js";
import { TASK_ACCESS } from "../../../api/access-services.js";
import { ControlService } from "../../../api/generated/docker/swarmkit/v1/control.js";
import { ContainerNetworksService } from "../../../api/generated/tswarm/v1/attachment.js";
import { BackupsService } from "../../../api/generated/tswarm/v1/backups.js";
import { ClientCertificatesService } from "../../../api/generated/tswarm/v1/client.js";
import { HistoryService } from "../../../api/generated/tswarm/v1/history.js";
import { ImageNeedsService } from "../../../api/generated/tswarm/v1/images.js";
import { IngressService } from "../../../api/generated/tswarm/v1/ingress.js";
import { NetworkKeysService } from "../../../api/generated/tswarm/v1/keys.js";
import { InspectorService } from "../../../api/generated/tswarm/v1/link.js";
import {
  type CheckChangesRequest,
  type CompareSecretRequest,
  PlannerService,
} from "../../../api/generated/tswarm/v1/planner.js";
import { RestoresService } from "../../../api/generated/tswarm/v1/restores.js";
import { SchedulesService } from "../../../api/generated/tswarm/v1/schedules.js";
import { VolumeNeedsService } from "../../../api/generated/tswarm/v1/volume_needs.js";
import { type CheckServiceRequest, VolumePinsService } from "../../../api/generated/tswarm/v1/volume_pins.js";
import { dockerLeaderText } from "../../../model/docker-leader.js";
import type { Method } from "../../../rpc/proxy/raw-service.js";
import { unary } from "../../../rpc/server-call.js";
import { failedPrecondition, invalidArgument, unimplemented } from "../../../rpc/status-error.js";
import type { CallerIdentity } from "../../../security/identity.js";
import { NODE_SERVICES } from "../../access/node-calls.js";
import { backupOverview } from "../../backups/overview.js";
import { type ControlContext, control } from "../../control/context.js";
import { checkChanges } from "../../control/dry-run.js";
import { compareSecret } from "../../control/payloads.js";
import { checkServiceUnderDocker } from "../../docker-support.js";
import { imageNeedsService } from "../../images/image-needs.js";
import { ServiceChecks } from "../../volumes/service-checks.js";
import type { Survey } from "../../volumes/survey.js";
import { VolumePins } from "../../volumes/volume-pins-service.js";
import { refusing } from "../phase.js";
import { checkedWrites, type WriteContext } from "./checked-writes.js";

export interface StandInOptions extends Pick<WriteContext, "leader"> {
  readonly context: ControlContext;
  readonly identity: CallerIdentity;
  readonly nodeId: string;
}

/** Nodes are asked through the leader, so nothing is known of their volumes. */
const NO_SURVEY: Survey = () => ({ found: new Map(), silent: new Set() });

export class StandIns {
  readonly #options: StandInOptions;
  /** The handlers of each service, by the path of its first method: a service has several definitions, with and without codecs. */
  readonly #services = new Map<string, () => UntypedServiceImplementation>();

  constructor(options: StandInOptions) {
    const { context, identity, nodeId, leader } = options;
    const { store, random, log } = context;
    this.#options = options;
    const surveyor = { survey: async () => NO_SURVEY };
    const checks = new ServiceChecks(store, surveyor, nodeId);
    const pins = new VolumePins({
      store,
      random,
      identity,
      nodeId,
      surveyor,
      checks,
      mover: { sentBytes: () => 0 },
      log,
    });
    const { listPins, getMove } = pins.service();
    const checkService = control(context, ({ serviceId, spec }: CheckServiceRequest) => {
      if (!spec) throw invalidArgument("invalid argument: service spec is missing");
      store.view((read) => checkServiceUnderDocker(read, serviceId, spec));
      return { warnings: [] };
    });
    const explain = (what: string) => this.#explain(what);
    this.#add(ControlService, checkedWrites({ control: context, volumeChecks: checks, leader, explain }));
    this.#add(ImageNeedsService, imageNeedsService(store, log));
    this.#add(VolumeNeedsService, { listNeeded: pins.needs().listNeeded! });
    this.#add(
      VolumePinsService,
      { listPins: listPins!, getMove: getMove!, checkService },
      "pinning or moving a volume",
    );
    this.#add(PlannerService, this.#planner(), "a dry run of an update");
    this.#add(HistoryService, {}, "rolling back to a revision");
    this.#add(InspectorService, {}, "inspecting the data plane");
    const getBackups = unary(() => store.view((read) => backupOverview(read, store.clock.now())), log);
    this.#add(BackupsService, { getBackups }, "managing backups");
    this.#add(IngressService, {}, "managing the ingress");
    this.#add(RestoresService, {}, "restoring a volume");
    this.#add(SchedulesService, {}, "managing schedules");
    this.#add(NetworkKeysService, {}, "rotating the network keys");
    this.#add(ClientCertificatesService, {}, "issuing a client certificate");
    this.#add(ContainerNetworksService, {}, "starting a container on several overlay networks");
    for (const definition of NODE_SERVICES) {
      this.#add(definition, {}, definition === TASK_ACCESS ? "access to a task" : "asking the nodes");
    }
  }

  /** Returns the handlers that stand in for methods of a service. */
  of(definition: ServiceDefinition): UntypedServiceImplementation | undefined {
    return this.#services.get(keyOf(definition))?.();
  }

  /** @param refused what the other methods do, as the subject of a sentence; without it they are forwarded */
  #add(definition: ServiceDefinition, handlers: UntypedServiceImplementation, refused?: string): void {
    const refusals = () => refused && refusing(definition, failedPrecondition(this.#explain(refused)));
    this.#services.set(keyOf(definition), () => ({ ...refusals(), ...handlers }));
  }

  #planner(): UntypedServiceImplementation {
    const { context } = this.#options;
    const { store, log } = context;
    return {
      compareSecret: unary((request: CompareSecretRequest) => store.view((read) => compareSecret(request, read)), log),
      checkChanges: unary(
        (request: CheckChangesRequest) => store.view((read) => checkChanges(request, read, context)),
        log,
      ),
      // The migration recognizes this code, and then spreads tasks with SwarmKit's calls.
      rebalance: unary(() => {
        throw unimplemented(this.#explain("rebalancing"));
      }, log),
    };
  }

  #explain(what: string): string {
    const { context, nodeId } = this.#options;
    const own = context.store.view((read) => read.get("node", nodeId))?.description?.hostname || nodeId;
    return dockerLeaderText(what, own);
  }
}

function keyOf(definition: ServiceDefinition): string {
  return Object.values(definition as Record<string, Method>)[0]!.path;
}
