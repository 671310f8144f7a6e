/**
 * Finds out before a failover whether nodes can get the images that they lack. Registries limit their requests, so one
 * is asked only while a node lacks the image, and once for all nodes and services that have the same login.
 */
import type { Node } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { ImageLookUpService } from "../../../../api/generated/tswarm/v1/image_look_up.js";
import {
  type PullObstacle,
  type PullObstacles,
  PullObstacle_Reason as Reason,
} from "../../../../api/generated/tswarm/v1/pull_checks.js";
import type { Log } from "../../../../log/log.js";
import { familiarText, parseImage, withDefaultTag } from "../../../../model/images/image-reference.js";
import { hasCredentialHelper, isLoginRefusal } from "../../../../model/images/registry-logins.js";
import { StatusError } from "../../../../rpc/status-error.js";
import type { Store } from "../../../../store/store.js";
import type { NodeCaller } from "../../../access/own-call.js";
import { ImageFinder } from "./image-finder.js";
import { type PullNeed, pullNeeds } from "./pull-needs.js";

const HOUR_MS = 3_600_000;
const PASS_MS = 60_000;
const SURVEY_MS = 10 * 60_000;
/** The pauses after the first answers of a registry. They outlast the tokens of a pipeline, and those of ECR. */
const FIRST_PAUSES_MS = [HOUR_MS, 12 * HOUR_MS];
const PAUSE_MS = 24 * HOUR_MS;
const REGISTRY_TIMEOUT_MS = 30_000;

/** What the nodes have said about one image. */
interface Survey {
  readonly dueMs: number;
  /** Whether each node that was asked has the image; undefined without an answer. */
  readonly has: ReadonlyMap<string, boolean | undefined>;
}

type Verdict = Reason | "available";

/** What a registry has said about one image and login. */
interface Trial {
  readonly dueMs: number;
  readonly answers: number;
  readonly silences: number;
  /** The last answer. A registry that is down changes nothing about it. */
  readonly verdict?: Verdict | undefined;
}

/** Nodes that lack an image, and would pull it with the same login. */
interface Pull extends PullNeed {
  readonly key: string;
}

export class PullChecker {
  readonly #store: Store;
  readonly #caller: NodeCaller;
  readonly #log: Log;
  readonly #surveys = new Map<string, Survey>();
  readonly #trials = new Map<string, Trial>();
  #cancel = () => {};
  #isStopped = false;

  constructor(store: Store, caller: NodeCaller, log: Log) {
    this.#store = store;
    this.#caller = caller;
    this.#log = log;
  }

  start(): void {
    if (this.#isStopped) return;
    this.#cancel = this.#store.clock.after(PASS_MS, async () => {
      await this.check().catch((error: Error) =>
        this.#log(`cannot check registry logins: ${error.message}`, "warning"),
      );
      this.start();
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel();
  }

  /** Asks the questions that are due. */
  async check(): Promise<void> {
    const needs = this.#store.view(pullNeeds);
    const byImage = Map.groupBy(needs, ({ image }) => image);
    const keys = new Set(needs.flatMap((need) => need.nodes.map((node) => keyOf(need, node))));
    for (const image of this.#surveys.keys()) if (!byImage.has(image)) this.#surveys.delete(image);
    for (const key of this.#trials.keys()) if (!keys.has(key)) this.#trials.delete(key);
    for (const [image, users] of byImage) {
      if (this.#isStopped) return;
      await this.#survey(image, [...new Set(users.flatMap(({ nodes }) => nodes))]);
      for (const pull of users.flatMap((need) => this.#pullsOf(need))) await this.#try(pull);
    }
  }

  /** Applies the answers to the present services and nodes, so a new login or a drain counts at once. */
  obstacles(): PullObstacles {
    const obstacles: PullObstacle[] = [];
    const unchecked = new Set<string>();
    for (const need of this.#store.view(pullNeeds)) {
      const { serviceId, image } = need;
      if (need.nodes.some(({ id }) => this.#surveys.get(image)?.has.get(id) === undefined)) unchecked.add(serviceId);
      const byVerdict = Map.groupBy(this.#pullsOf(need), ({ key }) => this.#trials.get(key)?.verdict);
      for (const [reason, pulls] of byVerdict) {
        const nodeIds = pulls.flatMap(({ nodes }) => nodes.map(({ id }) => id));
        if (reason === undefined) unchecked.add(serviceId);
        else if (reason !== "available") obstacles.push({ serviceId, image, nodeIds, reason });
      }
    }
    return { obstacles, uncheckedServiceIds: [...unchecked] };
  }

  #pullsOf(need: PullNeed): readonly Pull[] {
    const lacking = need.nodes.filter(({ id }) => this.#surveys.get(need.image)?.has.get(id) === false);
    return [...Map.groupBy(lacking, (node) => keyOf(need, node))].map(([key, nodes]) => ({ ...need, key, nodes }));
  }

  async #survey(image: string, nodes: readonly Node[]): Promise<void> {
    const { clock } = this.#store;
    const last = this.#surveys.get(image);
    if (last && clock.now() < last.dueMs && nodes.every(({ id }) => last.has.has(id))) return;
    const { digest, ...named } = parseImage(image)!;
    const tag = familiarText(withDefaultTag(named));
    const { found } = await new ImageFinder(this.#caller, clock).survey(tag, digest ? `${tag}@${digest}` : "", nodes);
    const has = new Map(nodes.map(({ id }): [string, boolean | undefined] => [id, undefined]));
    for (const { nodeId, tagged, pinned } of found) has.set(nodeId, Boolean(digest ? pinned : (pinned ?? tagged)));
    this.#surveys.set(image, { dueMs: clock.now() + SURVEY_MS, has });
  }

  async #try(pull: Pull): Promise<void> {
    const { clock } = this.#store;
    const last = this.#trials.get(pull.key) ?? { dueMs: 0, answers: 0, silences: 0 };
    if (clock.now() < last.dueMs) return;
    // Another node may reach a registry that this one does not.
    const verdict = await this.#ask(pull, pull.nodes[last.silences % pull.nodes.length]!);
    // Unlike a stored login, a helper is repaired without a change that the leader sees.
    const pauseMs = verdict === Reason.HELPER_FAILED ? HOUR_MS : (FIRST_PAUSES_MS[last.answers] ?? PAUSE_MS);
    this.#trials.set(
      pull.key,
      verdict === undefined
        ? { ...last, silences: last.silences + 1, dueMs: clock.now() + HOUR_MS }
        : { ...last, verdict, answers: last.answers + 1, dueMs: clock.now() + pauseMs },
    );
  }

  /** @returns undefined when the node or the registry is down, or a rate limit is reached */
  async #ask({ image, registryAuth }: Pull, node: Node): Promise<Verdict | undefined> {
    const request = { nodeId: node.id, image, registryAuth, timeoutMs: REGISTRY_TIMEOUT_MS };
    try {
      const answer = await this.#caller.ask(ImageLookUpService.askRegistry, request, REGISTRY_TIMEOUT_MS + 1000);
      if (answer.digest !== "") return "available";
      if (answer.isDenied) return Reason.IMAGE_MISSING;
      if (!isLoginRefusal(answer.problem)) return undefined;
      if (hasCredentialHelper(node, image)) return Reason.HELPER_FAILED;
      return registryAuth === "" ? Reason.NO_LOGIN : Reason.LOGIN_REFUSED;
    } catch (error) {
      if (!(error instanceof StatusError)) throw error;
      return undefined;
    }
  }
}

/** A node with a credential helper has a login of its own. */
function keyOf({ image, registryAuth }: PullNeed, node: Node): string {
  return `${image} ${registryAuth} ${hasCredentialHelper(node, image) ? node.id : ""}`;
}
