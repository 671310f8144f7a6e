/**
 * Keeps a bridge's traffic passing on hosts with a Docker engine, in the network namespace that the calling thread is in.
 *
 * The engine may have written its chains with either flavour of iptables, and after a change of its configuration both may exist.
 * Each flavour that has DOCKER-USER gets our rules, since a packet must pass both.
 */
import { NftSocket } from "../../native-bindings/nftables/socket.js";
import {
  findIptables,
  type IptablesCommands,
  type IptablesFlavour,
  restoreTables,
} from "../packet-filter/iptables-command.js";
import { nftablesGeneration, readIptables, tableNames } from "../packet-filter/iptables-read.js";
import type { SavedTable } from "../packet-filter/iptables-save.js";
import { PacketFilterError, type RuleDrift, type RuleFamily } from "../packet-filter/rules.js";
import {
  ACCEPT_CHAIN,
  type BridgeTraffic,
  compareDockerUser,
  DOCKER_USER,
  dockerUserInput,
} from "./docker-user-plan.js";
import { otherBridges } from "./other-bridges.js";

const FLAVOURS: readonly IptablesFlavour[] = ["nft", "legacy"];
/** Number of attempts: what was read may be out of date when the change is written, since the engine writes too. */
const TRIES = 3;

export class DockerUserRules {
  readonly #bridge: string;
  readonly #family: RuleFamily;
  /** State of nf_tables and the bridges when everything was last as wanted. As long as it is the same, no program is started. */
  #settled = "";

  constructor(bridge: string, family: RuleFamily = "ip") {
    this.#family = family;
    this.#bridge = bridge;
  }

  /**
   * Adds and repairs our rules where an engine's chains exist, and removes them elsewhere.
   * @throws PacketFilterError
   */
  apply(): void {
    const traffic = this.#traffic();
    const state = `${nftablesGeneration()} ${traffic.otherBridges}`;
    if (state !== this.#settled && !change("nft", this.#family, traffic)) this.#settled = state;
    change("legacy", this.#family, traffic);
  }

  /**
   * Compares the rules with the wanted ones without writing anything.
   * @throws PacketFilterError
   */
  observe(): readonly RuleDrift[] {
    const traffic = this.#traffic();
    return FLAVOURS.flatMap((flavour) => {
      const table = filterTable(flavour, this.#family);
      return table ? compareDockerUser(table, wantedIn(table, traffic)) : [];
    });
  }

  /**
   * Removes our rules.
   * @throws PacketFilterError
   */
  clear(): void {
    this.#settled = "";
    for (const flavour of FLAVOURS) change(flavour, this.#family, undefined);
  }

  #traffic(): BridgeTraffic {
    return { bridge: this.#bridge, otherBridges: otherBridges(this.#bridge, this.#family) };
  }
}

/**
 * Brings the rules of one flavour to the wanted state.
 * @returns whether anything was written
 */
function change(flavour: IptablesFlavour, family: RuleFamily, traffic: BridgeTraffic | undefined): boolean {
  for (let attempt = 1; ; attempt++) {
    const table = filterTable(flavour, family);
    const wanted = table && wantedIn(table, traffic);
    if (!table || compareDockerUser(table, wanted).every(({ state }) => state === "present")) return false;
    try {
      restoreTables(commandsOf(flavour), family, dockerUserInput(table, wanted));
      return true;
    } catch (error) {
      if (attempt === TRIES) throw error;
    }
  }
}

/** Our rules are wanted only where an engine has created its chain. */
function wantedIn(table: SavedTable, traffic: BridgeTraffic | undefined): BridgeTraffic | undefined {
  return table.chains.has(DOCKER_USER) ? traffic : undefined;
}

/** Reads the table `filter`; undefined where neither the engine's chain nor ours can exist. */
function filterTable(flavour: IptablesFlavour, family: RuleFamily): SavedTable | undefined {
  const mayHaveChains = flavour === "nft" ? nftHasChains(family) : tableNames(flavour, family).has("filter");
  return mayHaveChains ? readIptables(commandsOf(flavour), family, ["filter"]).get("filter") : undefined;
}

function nftHasChains(family: RuleFamily): boolean {
  if (nftablesGeneration() === undefined) return false;
  using socket = NftSocket.open();
  return socket
    .chains(family)
    .some(({ table, name }) => table === "filter" && (name === DOCKER_USER || name === ACCEPT_CHAIN));
}

function commandsOf(flavour: IptablesFlavour): IptablesCommands {
  const commands = findIptables(flavour);
  if (typeof commands === "string") throw new PacketFilterError(`the rules for ${DOCKER_USER}: ${commands}`);
  return commands;
}
