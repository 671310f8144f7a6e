/**
 * The step of setup that finds a kind of encryption which passes between all hosts, by trying each on the ingress network. The cluster's default is
 * "pending" until that is done, so a later run continues, and no other cluster is changed.
 */
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Network, Node } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { NetworkSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeStatus_State as NodeState } from "../../api/generated/docker/swarmkit/v1/types.js";
import { ProbeOutcome as Outcome, Probe, ProbeKind } from "../../api/generated/tswarm/v1/probe.js";
import { DEFAULT_ENCRYPTION_LABEL, encryptionDefaultOf } from "../../model/encryption/default-encryption.js";
import {
  ENCRYPTION_OPTIONS,
  type Encryption,
  encryptionOf,
  optionsFor,
} from "../../model/encryption/network-encryption.js";
import { canEncrypt, ENCRYPTION_NAMES, encryptionProblemOf } from "../../model/encryption/node-encryption.js";
import { declinesEncryption, PREFERRED_ENCRYPTIONS } from "../../model/encryption/public-traffic.js";
import { isTswarmAgent } from "../../model/labels/node-labels.js";
import { bareAddress } from "../../model/network/address.js";
import { DEFAULT_DATA_PATH_PORT, encryptedPackets } from "../../model/network/data-path.js";
import type { Connection } from "../../operations/connection.js";
import { nameList } from "../../operations/name-list.js";
import { currentCluster, listNetworks, listNodes, nodeName } from "../../operations/objects.js";
import { poll, pollOrFail } from "../../operations/poll.js";
import { changeLabels } from "../cluster/change.js";
import { CommandError } from "../failure.js";
import { send } from "../net/check/send.js";

/** The flags of `tsctl init` for a cluster whose encryption {@link settleEncryption} is to choose. */
export const ENCRYPTION_INIT_FLAGS: readonly string[] = ["--network-encryption", "pending"];

/** Records that a cluster without encryption is to stay so, which lets hosts join over public addresses. */
export async function declineEncryption(connection: Connection): Promise<void> {
  const { spec } = await currentCluster(connection);
  if (encryptionDefaultOf(spec) !== "none" || declinesEncryption(spec)) return;
  await changeLabels(connection, (labels) => ({ ...labels, [DEFAULT_ENCRYPTION_LABEL]: "none" }));
}

export interface SettleOptions {
  readonly say: (text: string) => void;
  readonly signal: AbortSignal;
  /** Whether the user has asked to go on unencrypted. */
  readonly giveUp?: boolean;
  /** How long a kind is tried once all nodes can send probes. They need a moment to learn each other's keys. */
  readonly trialMs?: number;
}

const TRIAL_MS = 10_000;
const READY_TIMEOUT_MS = 60_000;
const UNTRIED = "could not be tried";

/**
 * Chooses the encryption of a cluster that setup has begun. In a cluster that has one, it only checks that all hosts can use it.
 * @returns the cluster's kind; undefined when new networks are not encrypted
 * @throws CommandError
 */
export async function settleEncryption(
  connection: Connection,
  options: SettleOptions,
): Promise<Encryption | undefined> {
  const cluster = await currentCluster(connection);
  const setting = encryptionDefaultOf(cluster.spec);
  if (setting === "none") return undefined;
  const trial = new Trial(connection, options, cluster.VXLANUDPPort || DEFAULT_DATA_PATH_PORT);
  if (setting !== "pending") {
    if (options.giveUp) {
      throw new CommandError(
        `setup cannot turn encryption off; the cluster already encrypts its networks with ${ENCRYPTION_NAMES[setting]}; omit --no-encryption`,
      );
    }
    await trial.check(setting);
    return setting;
  }
  const kind = options.giveUp ? undefined : await trial.choose();
  if (!kind) await trial.replaceIngress("none");
  await changeLabels(connection, (labels) => ({ ...labels, [DEFAULT_ENCRYPTION_LABEL]: kind ?? "none" }));
  return kind;
}

/**
 * Orders the kinds. The present one comes first: nodes answer through a replaced network for a moment, which must not count for its successor. A
 * single host shows nothing about the hosts to come.
 */
export function kindsToTry(present: Encryption | undefined, hosts: number): readonly Encryption[] {
  return hosts === 1 || present === "wireguard" ? PREFERRED_ENCRYPTIONS : ["ipsec", "wireguard"];
}

/** Returns each pair once, since an echo crosses in both directions. Of three or more, each is called by another. */
export function allPairs<T>(all: readonly T[]): readonly (readonly [T, T])[] {
  return all.flatMap((one, at) =>
    all
      .slice(at + 1)
      .map((other, gap) => (gap + 1 <= all.length / 2 ? ([one, other] as const) : ([other, one] as const))),
  );
}

/** Names the nodes that lack a kind, with the reason of the first; undefined when all have it. */
export function lackOf(kind: Encryption, nodes: readonly Node[]): string | undefined {
  const unable = nodes.filter((node) => !canEncrypt(node, [kind]));
  if (unable.length === 0) return undefined;
  const reason = encryptionProblemOf(kind, unable[0]!.description) ?? "tswarmd gives no reason";
  return `is not available on ${nameList(unable.map(nodeName))}: ${reason}`;
}

const isReady = ({ status, description }: Node) => status?.state === NodeState.READY && isTswarmAgent(description);
const kindOf = (network: Network | undefined) => encryptionOf(network?.spec?.driverConfig?.options);

/** The time of a trial begins only when its packets could be sent. */
type RoundFailure = { readonly isUntried: boolean; readonly text: string };

class Trial {
  readonly #connection: Connection;
  readonly #options: SettleOptions;
  readonly #dataPathPort: number;

  constructor(connection: Connection, options: SettleOptions, dataPathPort: number) {
    this.#connection = connection;
    this.#options = options;
    this.#dataPathPort = dataPathPort;
  }

  /** Leaves the ingress network with the first kind that passes. It stays encrypted when none does. @throws CommandError */
  async choose(): Promise<Encryption> {
    const nodes = await this.#allNodes();
    const problems: string[] = [];
    for (const kind of kindsToTry(kindOf(await this.#ingress()), nodes.length)) {
      let problem = lackOf(kind, nodes);
      if (!problem) {
        await this.replaceIngress(kind);
        problem = await this.#probe(kind, nodes);
      }
      if (!problem) return kind;
      problems.push(`${ENCRYPTION_NAMES[kind]} ${problem}`);
    }
    throw new CommandError(
      `the hosts have public addresses, and no encryption works between them; ${problems.join("; ")}; ` +
        "correct one of these problems and run setup again, or add --no-encryption to go on unencrypted",
    );
  }

  /** @throws CommandError */
  async check(kind: Encryption): Promise<void> {
    const nodes = (await listNodes(this.#connection)).filter(isReady);
    const canProbe = kindOf(await this.#ingress()) === kind;
    const problem = lackOf(kind, nodes) ?? (canProbe ? await this.#probe(kind, nodes) : undefined);
    const name = ENCRYPTION_NAMES[kind];
    if (problem) {
      throw new CommandError(
        `the cluster's networks use ${name}, which ${problem}; correct the problem, and run setup again; to go on without an affected host, first run "tsctl leave" on that host`,
      );
    }
    if (!canProbe)
      this.#options.say(
        `${name} was not tested between the hosts; setup tests over the ingress network, which does not use ${name}`,
      );
  }

  async replaceIngress(kind: Encryption | "none"): Promise<void> {
    const old = await this.#ingress();
    if (old && (kindOf(old) ?? "none") === kind) return;
    const kept = Object.entries(old?.spec?.driverConfig?.options ?? {}).filter(
      ([option]) => !ENCRYPTION_OPTIONS.includes(option),
    );
    const spec = NetworkSpec.fromPartial({
      ...old?.spec,
      annotations: { name: old?.spec?.annotations?.name ?? "ingress" },
      ingress: true,
      driverConfig: { name: "overlay", options: { ...Object.fromEntries(kept), ...optionsFor(kind) } },
    });
    if (old) await this.#connection.call(ControlService.removeNetwork, { networkId: old.id, name: "" });
    await this.#connection.call(ControlService.createNetwork, { spec });
  }

  /** Waits for the nodes that have just joined to say what their kernels have. */
  #allNodes(): Promise<readonly Node[]> {
    let late: readonly string[] = [];
    return pollOrFail(
      { now: Date.now, signal: this.#options.signal, waitTimeoutMs: READY_TIMEOUT_MS },
      async () => {
        const nodes = await listNodes(this.#connection);
        late = nodes.filter((node) => !isReady(node)).map((node) => nodeName(node) || node.id);
        return late.length === 0 ? nodes : undefined;
      },
      () =>
        `encryption cannot be tested while ${nameList(late)} is not ready; start the node, or remove it with "tsctl node rm"`,
    );
  }

  /** Sends full packets through the ingress network until all pairs answer in one round. @returns what fails at the end */
  async #probe(kind: Encryption, nodes: readonly Node[]): Promise<string | undefined> {
    const { say, signal, trialMs = TRIAL_MS } = this.#options;
    if (nodes.length < 2) return undefined;
    say(`trying ${ENCRYPTION_NAMES[kind]} between all hosts`);
    let failure: RoundFailure | undefined;
    let endMs = Number.POSITIVE_INFINITY;
    await poll({ now: Date.now, signal, waitTimeoutMs: READY_TIMEOUT_MS + trialMs }, async () => {
      const beganMs = Date.now();
      failure = await this.#round(kind, nodes);
      if (!failure?.isUntried) endMs = Math.min(endMs, beganMs + trialMs);
      return failure === undefined || Date.now() >= endMs || undefined;
    });
    return failure?.text;
  }

  async #round(kind: Encryption, nodes: readonly Node[]): Promise<RoundFailure | undefined> {
    const [ingress, current] = await Promise.all([this.#ingress(), listNodes(this.#connection)]);
    const ends = nodes.map(({ id }) => current.find((node) => node.id === id)).filter((node) => node !== undefined);
    const addressOf = ({ attachments }: Node) =>
      attachments.find(({ network }) => network?.id === ingress?.id && kindOf(ingress) === kind)?.addresses[0];
    const waiting = ends.find((node) => !addressOf(node));
    if (waiting)
      return { isUntried: true, text: `${UNTRIED}: ${nodeName(waiting)} has no address on the ingress network` };
    const pairs = allPairs(ends.sort((a, b) => (nodeName(a) < nodeName(b) ? -1 : 1)));
    const probes = pairs.map(([from, to]) => ({
      nodeId: from.id,
      probe: Probe.fromPartial({ kind: ProbeKind.PROBE_ECHO, from: "ingress", address: bareAddress(addressOf(to)!) }),
    }));
    const results = await send(this.#connection, probes);
    const failed = pairs
      .map(([from, to], at) => ({ from: nodeName(from), to: nodeName(to), ...results[at]! }))
      .filter(({ outcome }) => outcome !== Outcome.PROBE_ANSWERED);
    if (failed.length === 0) return undefined;
    const unsent = failed.find(({ outcome }) => outcome === Outcome.PROBE_FAILED);
    if (unsent) return { isUntried: true, text: `${UNTRIED} on ${unsent.from}: ${unsent.found}` };
    const packets = encryptedPackets(kind, this.#dataPathPort);
    const more = failed.length > 1 ? ` (${failed.length} of ${pairs.length} pairs fail)` : "";
    const text = `does not pass between ${failed[0]!.from} and ${failed[0]!.to}${more}; the firewalls must allow ${packets}`;
    return { isUntried: false, text };
  }

  async #ingress(): Promise<Network | undefined> {
    return (await listNetworks(this.#connection)).find(({ spec }) => spec?.ingress);
  }
}
