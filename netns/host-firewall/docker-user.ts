/**
 * Keeps a bridge's traffic passing on hosts with a Docker engine, in the network namespace that the calling thread is in.
 *
 * The engine may have written its chains with either flavour of iptables, and after a change of its configuration both may exist.
 * Each flavour that has DOCKER-USER gets our rules, since a packet must pass both. So does one that has lost it.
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
import { HostRecord } from "./host-record.js";
import { type EngineMemory, remember, wantedIn } from "./lost-chain.js";
import { otherBridges } from "./other-bridges.js";

const FLAVOURS: readonly IptablesFlavour[] = ["nft", "legacy"];
/** Number of attempts: what was read may be out of date when the change is written, since the engine writes too. */
const TRIES = 3;
/** A line that was cut short does not match, and without a memory nothing is opened. */
const RECORD_LINE = /^(nft|legacy) dropping=(true|false) rules=(true|false)$/gm;

interface TableState {
  readonly table: SavedTable | undefined;
  readonly memory: EngineMemory | undefined;
  readonly wanted: BridgeTraffic | undefined;
}

export class DockerUserRules {
  readonly #bridge: string;
  readonly #family: RuleFamily;
  /** State of nf_tables and the bridges when everything was last as wanted. As long as it is the same, no program is started. */
  #settled = "";

  readonly #record: HostRecord | undefined;
  readonly #memories = new Map<IptablesFlavour, EngineMemory | undefined>();
  readonly #outboundOnly = new Set<IptablesFlavour>();

  /** @param recordFile the file from which the next agent knows what a flush has removed */
  constructor(bridge: string, family: RuleFamily = "ip", recordFile?: string) {
    this.#family = family;
    this.#bridge = bridge;
    this.#record = recordFile === undefined ? undefined : new HostRecord(recordFile);
    for (const [, flavour, dropping, rules] of (this.#record?.text ?? "").matchAll(RECORD_LINE))
      this.#memories.set(flavour as IptablesFlavour, { wasDropping: dropping === "true", hadRules: rules === "true" });
  }

  /** The programs, such as `iptables-nft`, in whose rules the last {@link apply} has left published ports closed. */
  get keptClosedIn(): readonly string[] {
    return [...this.#outboundOnly].map((flavour) => commandsOf(flavour).restore[this.#family].replace("-restore", ""));
  }

  /**
   * Adds and repairs our rules where an engine has its chains or has left its policy, and removes them elsewhere.
   * @throws PacketFilterError, or an Error of the file system
   */
  apply(): void {
    const traffic = this.#traffic();
    const state = `${nftablesGeneration()} ${traffic.otherBridges}`;
    if (state !== this.#settled && !this.#change("nft", traffic)) this.#settled = state;
    this.#change("legacy", traffic);
    const lines = [...this.#memories].flatMap(([flavour, memory]) =>
      memory ? `${flavour} dropping=${memory.wasDropping} rules=${memory.hadRules}\n` : [],
    );
    if (lines.length > 0 || this.#record?.text) this.#record?.write(lines.join(""));
  }

  /**
   * Compares the rules with the wanted ones without writing anything.
   * @throws PacketFilterError
   */
  observe(): readonly RuleDrift[] {
    const traffic = this.#traffic();
    return FLAVOURS.flatMap((flavour) => {
      const { table, wanted } = this.#read(flavour, traffic);
      return table ? compareDockerUser(table, wanted) : [];
    });
  }

  /**
   * Removes our rules.
   * @throws PacketFilterError
   */
  clear(): void {
    this.#settled = "";
    for (const flavour of FLAVOURS) this.#change(flavour, undefined);
    this.#record?.remove();
  }

  #traffic(): BridgeTraffic {
    return { bridge: this.#bridge, otherBridges: otherBridges(this.#bridge, this.#family) };
  }

  /**
   * Brings the rules of one flavour to the wanted state.
   * @returns whether anything was written
   */
  #change(flavour: IptablesFlavour, traffic: BridgeTraffic | undefined): boolean {
    for (let attempt = 1; ; attempt++) {
      const { table, memory, wanted } = this.#read(flavour, traffic);
      this.#memories.set(flavour, memory);
      if (wanted?.isOutboundOnly) this.#outboundOnly.add(flavour);
      else this.#outboundOnly.delete(flavour);
      if (!table || compareDockerUser(table, wanted).every(({ state }) => state === "present")) return false;
      try {
        restoreTables(commandsOf(flavour), this.#family, dockerUserInput(table, wanted));
        return true;
      } catch (error) {
        if (attempt === TRIES) throw error;
      }
    }
  }

  /** Reads the table `filter`, except where it cannot have anything of an engine or of ours. */
  #read(flavour: IptablesFlavour, traffic: BridgeTraffic | undefined): TableState {
    const family = this.#family;
    const known = this.#memories.get(flavour);
    const isNeeded = flavour === "nft" && !known ? nftHasChains(family) : tableNames(flavour, family).has("filter");
    const table = isNeeded ? readIptables(commandsOf(flavour), family, ["filter"]).get("filter") : undefined;
    const memory = traffic && remember(table, known);
    return { table, memory, wanted: table && traffic && wantedIn(table, memory, traffic) };
  }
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
