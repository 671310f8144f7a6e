import { NodeSpec_Availability as Availability, ClusterSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { InitClusterRequest, type InitClusterResponse, LocalNodeService } from "../../api/generated/tswarm/v1/node.js";
import { encryptionDefaultOf } from "../../model/encryption/default-encryption.js";
import { DRIVER_LABEL, parseDriverChoice } from "../../model/network/load-balancing.js";
import { reportEncryption } from "../cluster/encryption.js";
import { waitForSwitch } from "../cluster/load-balancer.js";
import { unlockAdvice, warnOfUnseenKey } from "../cluster/unlock-key.js";
import { type CommandDefinition, repeated } from "../command-maker.js";
import { UsageError } from "../failure.js";
import { FlagReader } from "../flag-reader.js";
import type { Action, Invocation } from "../invocation.js";
import { parseAvailability } from "../node/change.js";
import { printJson } from "../render/list.js";
import { parseCidr } from "../values/address.js";
import { parseWhole } from "../values/amount.js";
import {
  addInitNodeSettingFlags,
  addInitRetentionFlags,
  fieldsOf,
  isEmpty,
  readClusterSettings,
  withSettings,
} from "./cluster-settings.js";
import { joinAdvice } from "./join-token.js";
import { addAddressFlags, becomeMember, readAddressFlags } from "./membership.js";

/** Implements `tsctl init`. */
export const init: Action = async (invocation) => {
  const request = readRequest(invocation.flags);
  const node = await invocation.connectNode();
  const call = () => node.call(LocalNodeService.init, request, invocation.settings.longTimeoutMs);
  // Only a member can force a new cluster, so its membership is never the reason for a refusal.
  const answer = request.forceNewCluster ? call() : becomeMember(node, call);
  const isAutolocked = request.spec?.encryptionConfig?.autoLockManagers === true;
  const response = await (isAutolocked ? warnOfUnseenKey(invocation.terminal, answer) : answer);
  if (invocation.settings.format === "json") printJson(invocation, response);
  else printAnswer(invocation, response);
  await reportEncryption(invocation, encryptionDefaultOf(request.spec), !request.forceNewCluster);
  const loadBalancer = parseDriverChoice(request.spec?.annotations?.labels[DRIVER_LABEL]);
  if (request.forceNewCluster && loadBalancer)
    await waitForSwitch(invocation, await invocation.connect(), loadBalancer);
};

function printAnswer(invocation: Invocation, response: InitClusterResponse): void {
  const { nodeId, managerAddr, workerJoinToken, unlockKey, notes } = response;
  for (const note of notes) invocation.terminal.writeError(`${note}\n`);
  invocation.terminal.write(
    `Swarm initialized: current node (${nodeId}) is now a manager.\n\n${joinAdvice("worker", workerJoinToken, managerAddr)}` +
      "To add a manager to this swarm, run 'tsctl join-token manager' and follow the instructions.\n\n",
  );
  if (unlockKey !== "") invocation.terminal.write(unlockAdvice(unlockKey));
}

/** Defines `tsctl init` and its flags. */
export const INIT_COMMAND: CommandDefinition = {
  configure(command) {
    addAddressFlags(command)
      .option("--data-path-port <port>", "UDP port for data path traffic (1024 to 49151; default: 4789)")
      .option(
        "--default-addr-pool <cidr>",
        "Address pool for network subnets, in CIDR format (repeatable; default: a part of 10.0.0.0/8)",
        repeated,
      )
      .option(
        "--default-addr-pool-mask-length <bits>",
        "Subnet mask length for the address pool (default: 24; without a pool, 22)",
      )
      .option("--load-balancer <driver>", "Load balancer of all nodes (ipvs, nftables, auto; default: auto)")
      .option(
        "--network-encryption <kind>",
        "Encryption of the ingress network and of new networks (ipsec, wireguard, none; default: encrypted on a public address)",
      )
      .option("--autolock", "Require the unlock key when a manager restarts")
      .option("--availability <availability>", "Availability of the node (active, pause, drain; default: active)");
    addInitNodeSettingFlags(command);
    command.option(
      "--force-new-cluster",
      "Force create a new cluster from the current state, with this node as its only manager",
    );
    addInitRetentionFlags(command);
  },
  run: init,
};

/** Reads the command line of `init`. @throws UsageError */
function readRequest(values: Readonly<Record<string, unknown>>): InitClusterRequest {
  const flags = new FlagReader(values);
  const settings = { ...readClusterSettings(flags), ...(flags.isSet("--autolock") ? { autolock: true } : {}) };
  const availability = flags.value("--availability", parseAvailability);
  const given = [...fieldsOf(settings), ...(availability === undefined ? [] : ["availability"])];
  return InitClusterRequest.fromPartial({
    ...readAddressFlags(flags),
    dataPathPort: flags.value("--data-path-port", parseDataPathPort) ?? 0,
    defaultAddrPool: flags.texts("--default-addr-pool").flatMap((text) => text.split(",").map(parsePool)),
    defaultAddrPoolMaskLength:
      flags.value("--default-addr-pool-mask-length", (text, flag) => parseWhole(text, flag, 1, 32)) ?? 0,
    availability: availability ?? Availability.ACTIVE,
    forceNewCluster: flags.isSet("--force-new-cluster"),
    ...(flags.isSet("--force-new-cluster") ? { givenSettings: given.join() } : {}),
    ...(isEmpty(settings) ? {} : { spec: withSettings(ClusterSpec.fromPartial({}), settings) }),
  });
}

/** Reads a pool of addresses for networks. @throws UsageError */
function parsePool(text: string): string {
  return parseCidr(text.trim(), "--default-addr-pool").text;
}

/** Reads the port of the data path; 0 means the default. @throws UsageError */
function parseDataPathPort(text: string, flag: string): number {
  const port = parseWhole(text, flag);
  if (port !== 0 && (port < 1024 || port > 49_151))
    throw new UsageError(
      `${flag}: "${text}" is not a port between 1024 and 49151; choose a port in that range, or 0 for the default port 4789`,
    );
  return port;
}
