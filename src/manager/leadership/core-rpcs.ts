/** The services of the leader that belong to no feature. */

import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import { TASK_ACCESS } from "../../api/access-services.js";
import { NodeCAService } from "../../api/generated/docker/swarmkit/v1/ca.js";
import { ResourceAllocatorService } from "../../api/generated/docker/swarmkit/v1/resource.js";
import { ContainerNetworksService } from "../../api/generated/tswarm/v1/attachment.js";
import { NodeIdentityService } from "../../api/generated/tswarm/v1/identity.js";
import { NetworkKeysService } from "../../api/generated/tswarm/v1/keys.js";
import { InspectorService } from "../../api/generated/tswarm/v1/link.js";
import { PlannerService } from "../../api/generated/tswarm/v1/planner.js";
import { rawDefinition } from "../../rpc/proxy/raw-service.js";
import { unary } from "../../rpc/server-call.js";
import { failedPrecondition, type StatusError, unimplemented } from "../../rpc/status-error.js";
import type { NodeCalls } from "../access/node-calls.js";
import { NODE_READS, NODE_SERVICES } from "../access/node-calls.js";
import { nodeNameOf } from "../calls/names.js";
import { checkMethods } from "../control/dry-run.js";
import type { FeatureContext, Features, Rpc } from "../feature.js";

/** The handlers of the services that only a leader serves. */
export interface LeaderServices {
  readonly relay: UntypedServiceImplementation;
  readonly links: UntypedServiceImplementation;
  readonly inspector: UntypedServiceImplementation;
  /** The handlers of each service whose calls go to nodes, and of tswarm.v1.NodeCalls, by which nodes take these calls. */
  readonly nodeCalls: NodeCalls;
  readonly planner: UntypedServiceImplementation;
  readonly networkKeys: UntypedServiceImplementation;
  readonly membership: UntypedServiceImplementation;
  readonly nodeIdentity: UntypedServiceImplementation;
  readonly nodeCa: UntypedServiceImplementation;
  readonly clientCertificates: UntypedServiceImplementation;
  readonly resourceAllocator: UntypedServiceImplementation;
  readonly containerNetworks: UntypedServiceImplementation;
  readonly logs: UntypedServiceImplementation;
  readonly logBroker: UntypedServiceImplementation;
}

export const CORE_RPCS: readonly Rpc<LeaderServices>[] = [
  {
    definition: InspectorService,
    callers: "users",
    reads: ["observe", "traffic", "listUnconfirmed"],
    purpose: "inspecting the data plane",
    onLeader: ({ inspector }) => inspector,
  },
  {
    definition: PlannerService,
    callers: "users",
    reads: ["planUpdate"],
    purpose: "a dry run of an update",
    onLeader: ({ planner }) => planner,
    underDocker: (context) => ({
      ...checkMethods(context.control),
      // The migration recognizes this code, and then spreads tasks with SwarmKit's calls.
      rebalance: unary(() => {
        throw underDockerError(context, "rebalancing", unimplemented);
      }, context.log),
    }),
  },
  {
    definition: NetworkKeysService,
    callers: "users",
    purpose: "rotating the network keys",
    onLeader: ({ networkKeys }) => networkKeys,
  },
  ...NODE_SERVICES.map(
    (definition): Rpc<LeaderServices> => ({
      definition: rawDefinition(definition),
      callers: "users",
      reads: NODE_READS,
      purpose: definition === TASK_ACCESS ? "access to a task" : "asking the nodes",
      onLeader: ({ nodeCalls }) => nodeCalls.services.get(definition)!,
    }),
  ),
  { definition: NodeCAService, callers: "nodes", onLeader: ({ nodeCa }) => nodeCa },
  { definition: NodeIdentityService, callers: "nodes", onLeader: ({ nodeIdentity }) => nodeIdentity },
  { definition: ResourceAllocatorService, callers: "nodes", onLeader: ({ resourceAllocator }) => resourceAllocator },
  {
    definition: ContainerNetworksService,
    callers: "nodes",
    purpose: "starting a container on several overlay networks",
    onLeader: ({ containerNetworks }) => containerNetworks,
  },
];

export function allRpcs({ all }: Features): readonly Rpc[] {
  return [...CORE_RPCS, ...all.flatMap(({ rpcs = [] }) => rpcs)];
}

/** Refuses a call because the leader is Docker's. @param what the subject of the sentence */
export function underDockerError(
  { store, nodeId }: FeatureContext,
  what: string,
  make = failedPrecondition,
): StatusError {
  const hostname = store.view((read) => nodeNameOf(read, nodeId));
  const remedy = `run "tsctl debug transfer ${hostname}" on ${hostname} to make it the leader`;
  return make(`${what} is not possible while one of Docker's managers is the leader: ${remedy}`, {
    kind: "docker-leader",
  });
}
