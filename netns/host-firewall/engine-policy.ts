/** The policy of the chain FORWARD beside a Docker Engine that writes iptables rules, in the calling thread's network namespace. */
import { NftSocket } from "../../native-bindings/nftables/socket.js";
import { findIptables, type IptablesFlavour, restoreTables } from "../packet-filter/iptables-command.js";
import { nftablesGeneration, readIptables } from "../packet-filter/iptables-read.js";
import { PacketFilterError } from "../packet-filter/rules.js";
import { DOCKER_USER } from "./docker-user-plan.js";

/** An engine that changes to its nftables backend removes the second of these chains, and leaves the first. */
const ENGINE_CHAINS = [DOCKER_USER, "DOCKER"];

interface EngineTable {
  readonly flavour: IptablesFlavour;
  readonly isDropping: boolean;
}

/** @throws PacketFilterError */
export function hasEngineChains(): boolean {
  return engineTables().length > 0;
}

/**
 * Sets the policy to DROP wherever an engine has its chains, which accept the packets of its containers.
 * @returns whether there is such an engine
 * @throws PacketFilterError
 */
export function dropBesideEngine(): boolean {
  const tables = engineTables();
  for (const { flavour } of tables.filter(({ isDropping }) => !isDropping)) {
    const commands = findIptables(flavour);
    if (typeof commands === "string") throw new PacketFilterError(`the policy of FORWARD: ${commands}`);
    restoreTables(commands, "ip", "*filter\n:FORWARD DROP [0:0]\nCOMMIT\n");
  }
  return tables.length > 0;
}

function engineTables(): readonly EngineTable[] {
  return [...ofNft(), ...ofLegacy()];
}

function ofNft(): readonly EngineTable[] {
  if (nftablesGeneration() === undefined) return [];
  using socket = NftSocket.open();
  const chains = new Map(socket.chains("ip").flatMap((one) => (one.table === "filter" ? [[one.name, one]] : [])));
  if (!ENGINE_CHAINS.every((name) => chains.has(name))) return [];
  return [{ flavour: "nft", isDropping: chains.get("FORWARD")?.base?.policy === "drop" }];
}

function ofLegacy(): readonly EngineTable[] {
  const commands = findIptables("legacy");
  const table = typeof commands === "string" ? undefined : readIptables(commands, "ip", ["filter"]).get("filter");
  if (!table || !ENGINE_CHAINS.every((name) => table.chains.has(name))) return [];
  return [{ flavour: "legacy", isDropping: table.policies?.get("FORWARD") === "DROP" }];
}
