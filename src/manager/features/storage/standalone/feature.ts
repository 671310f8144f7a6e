/** A service takes no port from a host's program or from a container that is no task, and no volume unnoticed. */
import { NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { type FindUsersResponse, VolumeAccessService } from "../../../../api/generated/tswarm/v1/volumes.js";
import { ENGINE_LABEL, LISTENERS_LABEL } from "../../../../model/labels/node-labels.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { takeoverIn } from "../../../../model/stacks/takeover-record.js";
import { newlyWritten } from "../../../../model/volumes/standalone-containers.js";
import { failedPrecondition, StatusError } from "../../../../rpc/status-error.js";
import type { Store } from "../../../../store/store.js";
import { forEachNode, type NodeCaller } from "../../../access/own-call.js";
import { isOwnChoice } from "../../../control/own-choice.js";
import type { Feature, LeaderPart } from "../../../feature.js";
import { type Circumstances, type Claim, claimsOf, type Findings, findingsOf } from "./findings.js";
import { newPorts } from "./taken-ports.js";

/** For each node. A client waits meanwhile, and a node that is left out checks again before it starts a server. */
const TIMEOUT_MS = 2000;

interface Inspector extends LeaderPart {
  readonly store: Store;
  readonly caller: NodeCaller;
}

export const STANDALONE_CONTAINERS: Feature<Inspector> = {
  leader: ({ store, caller }) => ({ store, caller }),
  admission: [
    {
      paths: ["create", "update"],
      async prepare(write, leader) {
        if (!leader) return undefined;
        const { spec, stored } = write;
        const volumes = newlyWritten(spec, stored?.spec).filter(({ server }) => server);
        const ports = leader.store.view((read) => {
          const added = newPorts(spec, stored?.spec, read);
          return added.length > 0 && isOwnChoice(write, read) ? added : [];
        });
        if (volumes.length + ports.length === 0) return undefined;
        const circumstances = { changes: [{ spec, before: stored?.spec }], stack: stackOf({ spec }) };
        const [found] = await inspect(leader, [{ spec, volumes, ports }], circumstances);
        if (found?.refusal) throw failedPrecondition(found.refusal);
        return undefined;
      },
    },
  ],
  async adviseOn(changes, leader, refuse, { removed, configs }) {
    const claims = leader.store.view((read) => claimsOf(changes, read));
    if (claims.length === 0) return [];
    const isTakeover = configs.some((config) => takeoverIn(config) !== undefined);
    const found = await inspect(leader, claims, { changes, removedIds: removed?.serviceIds, isTakeover });
    for (const { service, refusal } of found) if (refusal) refuse(service, refusal);
    return found.flatMap(({ service, warnings }) => warnings.map((text) => `service ${service}: ${text}`));
  },
};

async function inspect(
  { store, caller }: Inspector,
  claims: readonly Claim[],
  circumstances: Circumstances,
): Promise<readonly Findings[]> {
  const volumes = claims.flatMap((claim) => claim.volumes.flatMap(({ names }) => names));
  const ports = claims.flatMap((claim) => claim.ports.map(({ key }) => key));
  // What a node last reported before it went down must not keep its work from moving to the others.
  const nodes = store.view((read) => read.all("node")).filter(({ status }) => status?.state === NodeState.READY);
  const answers = new Map<string, FindUsersResponse>();
  const lastTurnMs = store.clock.now() + TIMEOUT_MS;
  await forEachNode(nodes, async ({ id: nodeId, description }) => {
    const { [ENGINE_LABEL]: engine, [LISTENERS_LABEL]: listeners } = description?.engine?.labels ?? {};
    // The label is up to 20 s old, so it counts only for a node that does not answer.
    answers.set(nodeId, { containers: [], listeners: listeners ?? "" });
    const canTell = (volumes.length > 0 && engine) || (ports.length > 0 && listeners !== undefined);
    if (store.clock.now() > lastTurnMs || !canTell) return;
    try {
      answers.set(nodeId, await caller.ask(VolumeAccessService.findUsers, { nodeId, volumes, ports }, TIMEOUT_MS));
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
    }
  });
  const hosts = nodes.map((node) => ({ node, ...answers.get(node.id)! }));
  return store.view((read) => claims.map((claim) => findingsOf(claim, hosts, read, circumstances)));
}
