/** Decides which subnet the node's gateway bridge gets, and changes it while tasks keep running. */
import { GATEWAY_BRIDGE } from "../../../overlay/names.js";
import { EngineClient } from "../../agent/engine/engine-client.js";
import { readGatewayChoice, settledGatewaySubnet, writeGatewayChoice } from "../../agent/gateway/choice.js";
import { NO_ENGINE, observeEngine, observeHost } from "../../agent/gateway/observe-host.js";
import { forgetFlowsTo, useGatewaySubnet } from "../../agent/gateway/renumber.js";
import { savedGatewayAddresses } from "../../agent/network/gateway-addresses.js";
import type { GatewayStatus } from "../../api/generated/tswarm/v1/node.js";
import {
  type AddressUse,
  CHOOSE_GATEWAY,
  chooseGatewaySubnet,
  type GatewayHost,
  gatewayCapacity,
  gatewayClashes,
  invalidGatewaySubnet,
} from "../../model/network/gateway-subnet.js";
import { networkOfNode } from "../../model/network/node-local-networks.js";
import { failedPrecondition, invalidArgument } from "../../rpc/status-error.js";
import { parseHostPort } from "../addresses/choose.js";
import type { Agent } from "../agent/agent.js";
import type { NodeContext } from "../manager/node-manager.js";

/** The most clashes or tasks that a message names. */
const MAX_NAMED = 3;
/** A node works without its engine, so one that hangs must not keep it from joining. */
const ENGINE_TIMEOUT_MS = 10_000;

/** Lists the addresses of the cluster that a node knows. @param managers "HOST:PORT" each */
export function clusterUses(managers: readonly string[], agent?: Agent): readonly AddressUse[] {
  const nodes = [...managers.flatMap((one) => parseHostPort(one)?.host ?? []), ...(agent?.tunnelPeers ?? [])];
  const networks = [...(agent?.network.networks.values() ?? [])];
  return [
    ...nodes.map((prefix) => ({ prefix, what: `the node at ${prefix}` })),
    ...networks.map(({ name, subnet }) => ({ prefix: subnet, what: `the network ${name} (${subnet})` })),
  ];
}

async function observe({ flags, state, log }: NodeContext, more: readonly AddressUse[]): Promise<GatewayHost> {
  const { engineSocket } = flags.containers;
  const client = engineSocket === undefined ? undefined : new EngineClient(engineSocket);
  let engine = NO_ENGINE;
  try {
    if (client) engine = await observeEngine(client, ENGINE_TIMEOUT_MS);
  } catch (error) {
    log(
      `cannot read Docker Engine's address pools: ${(error as Error).message}; the subnet of ${GATEWAY_BRIDGE} is not checked for an overlap with them`,
      "warning",
    );
  } finally {
    client?.close();
  }
  const host = observeHost(engine, state.path);
  return { ...host, uses: [...more, ...host.uses] };
}

/**
 * Checks the operator's subnet, or finds one. It changes nothing.
 * @param pools the cluster's address pools, which are avoided if that is possible
 * @throws StatusError
 */
export async function planGateway(
  context: NodeContext,
  chosen: string | undefined,
  uses: readonly AddressUse[],
  pools: readonly string[] = [],
): Promise<string> {
  const invalid = chosen === undefined ? undefined : invalidGatewaySubnet(chosen);
  if (invalid) throw invalidArgument(invalid);
  const host = await observe(context, uses);
  if (chosen !== undefined) {
    const [clash] = gatewayClashes(chosen, host, true);
    if (!clash) return chosen;
    throw failedPrecondition(
      `the gateway bridge ${GATEWAY_BRIDGE} cannot use ${chosen}, which overlaps ${clash}; choose another subnet`,
    );
  }
  const withPools = [...host.uses, ...pools.map((prefix) => ({ prefix, what: prefix, isDivisible: true }))];
  const subnet = chooseGatewaySubnet({ ...host, uses: withPools }) ?? chooseGatewaySubnet(host);
  if (subnet) return subnet;
  const cause =
    host.pools.length > 0
      ? "the engine's default-address-pools have no free subnet"
      : "each subnet that tswarm tried overlaps a route or an address that this host uses";
  throw failedPrecondition(
    `cannot choose a subnet for the gateway bridge ${GATEWAY_BRIDGE}, because ${cause}; ${CHOOSE_GATEWAY}`,
  );
}

export async function gatewayStatus(context: NodeContext, uses: readonly AddressUse[]): Promise<GatewayStatus> {
  const { path } = context.state;
  const settled = settledGatewaySubnet(path);
  // The engine's bridges have routes, so an engine that hangs need not delay the answer.
  const host = settled ? observeHost({ ...NO_ENGINE, uses }, path) : await observe(context, uses);
  const isChosen = readGatewayChoice(path) !== undefined;
  const clashes = settled ? gatewayClashes(settled, host, isChosen).slice(0, MAX_NAMED) : [];
  return { subnet: settled ?? chooseGatewaySubnet(host) ?? "", isChosen, clashes };
}

interface MovingNode {
  readonly nodeId: string;
  agent(): Agent | undefined;
  isStopping(): boolean;
  startAgent(): Promise<void>;
}

/** Stops the agent, renumbers the bridge, and starts the agent again. @param choice what is saved as the operator's */
export async function moveGateway(
  context: NodeContext,
  node: MovingNode,
  subnet: string,
  choice: string | undefined,
): Promise<void> {
  const { state, log, onFailure } = context;
  const agent = node.agent();
  if (!agent || node.isStopping()) throw failedPrecondition("this node is starting or stopping; try again in a moment");
  const former = agent.facts.gatewaySubnet;
  if (subnet === former) return writeGatewayChoice(state.path, choice);
  checkTasksFollow(agent, state.path, subnet);
  try {
    await agent.stop();
    // A task may have started meanwhile.
    checkTasksFollow(agent, state.path, subnet);
    writeGatewayChoice(state.path, choice);
    useGatewaySubnet(state.path, node.nodeId, subnet);
  } finally {
    if (!node.isStopping()) await node.startAgent().catch(({ message }: Error) => onFailure(message));
  }
  if (node.agent() === agent)
    throw failedPrecondition("tswarmd stopped before the subnet was changed; start tswarmd to complete the change");
  forgetFlowsTo(former);
  log(`the gateway subnet is now ${subnet} (was ${former})`);
  const [problem] = await node.agent()!.dataPlane.change({ kind: "networks", networks: [] });
  if (problem)
    throw new Error(
      `the gateway subnet was changed, but a part of the node's network could not be set up yet: ${problem.text}`,
    );
}

/** @throws StatusError unless all tasks would work with an address of the subnet */
function checkTasksFollow(agent: Agent, stateDir: string, subnet: string): void {
  const addresses = savedGatewayAddresses(stateDir);
  const tasks = agent.network.tasks.filter(({ id }) => addresses[id]);
  if (tasks.length > gatewayCapacity(subnet)) {
    const room = `${subnet} has room for ${gatewayCapacity(subnet)} tasks`;
    throw failedPrecondition(`${room}, but this node has ${tasks.length} tasks; choose a larger subnet`);
  }
  const elsewhere = new Set(agent.tasks.list().flatMap((task) => (networkOfNode(task) ? task.id : [])));
  // The first kind owns its routes. The hostname of the second stands for its address on the bridge.
  const bound = tasks.filter(
    (one) => !elsewhere.has(one.id) && (one.administersNetwork || one.attachments.length === 0),
  );
  if (bound.length === 0) return;
  const names = bound.slice(0, MAX_NAMED).map(({ name }) => name);
  const more = bound.length > MAX_NAMED ? ` and ${bound.length - MAX_NAMED} more` : "";
  throw failedPrecondition(
    `the gateway subnet was not changed; tasks with NET_ADMIN or without a network cannot move to another gateway subnet while they run; stop ${names.join(", ")}${more}, or drain this node`,
  );
}

/** The gateway bridge of a node that enters a cluster. */
export interface NewGateway {
  readonly subnet: string;
  /** The value of `--gateway-subnet`, which is kept if the node gets in. */
  readonly given: string | undefined;
}

export async function newGateway(
  context: NodeContext,
  given: string | undefined,
  managers: readonly string[],
  pools?: readonly string[],
): Promise<NewGateway> {
  const chosen = given ?? readGatewayChoice(context.state.path);
  return { subnet: await planGateway(context, chosen, clusterUses(managers), pools), given };
}
