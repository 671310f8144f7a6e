/** Resolves the tags of a specification before it is stored, so that all tasks of a revision run the same image, whichever client wrote it. */

import { isDeepStrictEqual } from "node:util";
import type { Node, Service } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ServiceSpec } from "../../../../api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State as NodeState } from "../../../../api/generated/docker/swarmkit/v1/types.js";
import { ImageReport } from "../../../../api/generated/tswarm/v1/service_images.js";
import { getOrAdd } from "../../../../async/get-or-add.js";
import { mapConcurrently } from "../../../../async/map-concurrently.js";
import { nodeMatches, parseConstraints } from "../../../../model/constraint.js";
import { isClusterImage } from "../../../../model/images/cluster-images.js";
import { hasCredentialHelper } from "../../../../model/images/registry-logins.js";
import {
  type ImageRecord,
  type ImageRecords,
  recordText,
  withRecords,
} from "../../../../model/images/service-images.js";
import { isDockerNode, isTswarmAgent } from "../../../../model/labels/node-labels.js";
import { STACK_LABEL } from "../../../../model/labels/stack-labels.js";
import { containerOf } from "../../../../model/workload.js";
import type { Store } from "../../../../store/store.js";
import type { NodeCaller } from "../../../access/own-call.js";
import { missingImage } from "../cluster-images/admission.js";
import { findImage } from "../cluster-images/records.js";
import { hasEngine, ImageFinder } from "./image-finder.js";
import { chooseLocal, isRefused, refusalText, warningText } from "./local-choice.js";
import { planResolution, type ResolveOptions, type TagLookUp } from "./resolution-plan.js";
import { SharedLookUps } from "./shared-look-ups.js";

export interface ImageWrite {
  /** The new specification, without records and with the credentials that the service will have. */
  readonly written: ServiceSpec;
  readonly stored: Service | undefined;
  readonly options: ResolveOptions;
}

export interface Resolution {
  readonly records: ImageRecords;
  readonly report: ImageReport;
}

/** What became of one tag. */
interface Outcome {
  readonly record: ImageRecord | undefined;
  readonly warning?: string;
  readonly refusal?: string;
}

type Share = <Result>(key: readonly string[], lookUp: () => Promise<Result>) => Promise<Result>;

/** The number of services of a preview that are resolved at once, which keeps the calls to a node below their limit. */
const PREVIEWS_AT_ONCE = 16;

export class ImageResolver {
  readonly #store: Store;
  readonly #finder: ImageFinder;
  readonly #shared: SharedLookUps;
  readonly #selfId: string;

  /** @param selfId the id of this manager's node */
  constructor(store: Store, caller: NodeCaller, selfId: string) {
    this.#store = store;
    this.#finder = new ImageFinder(caller, store.clock);
    this.#shared = new SharedLookUps(store.clock);
    this.#selfId = selfId;
  }

  /** Resolves the tags of a write. Services of a stack that are written one after the other share their look-ups, unless an update is forced. */
  resolve(write: ImageWrite): Promise<Resolution> {
    const { annotations, task } = write.written;
    const stack = annotations?.labels[STACK_LABEL];
    const isForced = write.stored !== undefined && task?.forceUpdate !== write.stored.spec?.task?.forceUpdate;
    return this.#resolve(write, (key, lookUp) =>
      stack === undefined || isForced
        ? lookUp()
        : this.#shared.get(JSON.stringify([stack, ...key]), annotations!.name, lookUp),
    );
  }

  /** Resolves the tags of several writes, each tag once. */
  async preview(writes: readonly ImageWrite[]): Promise<readonly ImageReport[]> {
    const results = new Map<string, Promise<unknown>>();
    const share: Share = <Result>(parts: readonly string[], lookUp: () => Promise<Result>) =>
      getOrAdd(results, JSON.stringify(parts), lookUp) as Promise<Result>;
    return mapConcurrently(writes, PREVIEWS_AT_ONCE, async (write) => (await this.#resolve(write, share)).report);
  }

  async #resolve(write: ImageWrite, share: Share): Promise<Resolution> {
    const { kept, lookUps } = planResolution(write.written, write.stored, write.options);
    const asksNodes = lookUps.some(({ tag }) => !isClusterImage(tag));
    const nodes = asksNodes ? this.#store.view((read) => nodesWithImages(read.all("node"))) : [];
    const outcomes = await Promise.all(
      lookUps.map(
        async (lookUp): Promise<Outcome & { readonly lookUp: TagLookUp }> => ({
          lookUp,
          ...(await this.#lookUp(lookUp, write, nodes, share)),
        }),
      ),
    );
    const records = new Map(kept);
    for (const { lookUp, record } of outcomes) if (record) records.set(lookUp.written, record);
    const image = containerOf(write.written.task)?.image ?? "";
    const changed = outcomes.filter(
      ({ lookUp, record }) => lookUp.isRefresh && !isDeepStrictEqual(record, lookUp.record),
    );
    const spec = withRecords(write.written, records);
    const missing = this.#store.view((read) => missingImage(read, spec, write.stored?.spec));
    const report = ImageReport.fromPartial({
      isLookedUp: nodes.length > 0 || (lookUps.length > 0 && !asksNodes),
      warnings: outcomes.flatMap(({ warning }) => warning ?? []),
      image: records.get(image)?.image ?? image,
      changes: changed.map(({ lookUp, record }) => ({
        image: lookUp.written,
        before: recordText(lookUp.record),
        after: recordText(record),
      })),
      refusal: outcomes.find(({ refusal }) => refusal !== undefined)?.refusal ?? missing ?? "",
    });
    return { records, report };
  }

  async #lookUp(
    lookUp: TagLookUp,
    { written, stored }: ImageWrite,
    nodes: readonly Node[],
    share: Share,
  ): Promise<Outcome> {
    const { tag, policy, pinned, registryAuth, isLocalOnly } = lookUp;
    if (isClusterImage(tag)) return this.#findInCluster(lookUp);
    if (nodes.length === 0) return unasked(lookUp);
    const constraints = parseConstraints(written.task?.placement?.constraints ?? []);
    const fitting = new Set(nodes.filter((node) => nodeMatches(constraints, node)).map(({ id }) => id));
    const askers = this.#askers(nodes, fitting, tag);
    const askRegistry = () =>
      share(["registry", tag, registryAuth, askers[0]?.id ?? ""], () =>
        this.#finder.askRegistry(tag, registryAuth, askers),
      );
    const first = isLocalOnly || policy === "missing" ? undefined : await askRegistry();
    if (first?.digest)
      return { record: policy === "always" ? undefined : { image: `${tag}@${first.digest}`, ids: [] } };
    const survey = await share(["local", tag, pinned], () => this.#finder.survey(tag, pinned, nodes));
    const choice = chooseLocal(lookUp, survey, { id: stored?.id ?? "", fits: (nodeId) => fitting.has(nodeId) });
    const { record } = choice;
    // With the policy "missing" the registry only says whether the tag exists.
    const answer = first ?? (isLocalOnly || choice.effect !== undefined ? undefined : await askRegistry());
    if (!answer || answer.digest) return { record };
    if (isRefused(answer, choice, survey)) return { record, refusal: refusalText(tag) };
    return { record, warning: warningText(tag, answer, choice, survey) };
  }

  #findInCluster(lookUp: TagLookUp): Outcome {
    const { tag } = lookUp;
    const image = this.#store.view((read) => findImage(read, tag));
    if (image) return { record: { image: `${tag}@${image.digest}`, ids: [] } };
    const { record } = unasked(lookUp);
    return {
      record,
      warning:
        record &&
        `image ${tag} was removed from the cluster, so the service keeps ${recordText(record)}; to use the tag again, push the image again`,
    };
  }

  /** Returns the nodes through which a registry is asked. Credentials go only to managers, which have them anyway, and to nodes that may run the service. */
  #askers(nodes: readonly Node[], fitting: ReadonlySet<string>, tag: string): readonly Node[] {
    const rank = (node: Node) =>
      (node.status?.state === NodeState.READY ? 0 : 16) +
      (hasCredentialHelper(node, tag) ? 0 : 8) +
      (fitting.has(node.id) ? 0 : 4) +
      (node.role === NodeRole.MANAGER ? 0 : 2) +
      (node.id === this.#selfId ? 0 : 1);
    return nodes
      .filter((node) => isTswarmAgent(node.description) && (fitting.has(node.id) || node.role === NodeRole.MANAGER))
      .sort((a, b) => rank(a) - rank(b));
  }
}

/** Returns the nodes that may have an image, unless none can be asked. Docker's nodes never answer, and a tag that they may have is not refused. */
function nodesWithImages(all: readonly Node[]): readonly Node[] {
  const ours = all.filter(hasEngine);
  const dockers = all.filter(
    ({ description, status }) => isDockerNode(description) && status?.state !== NodeState.DOWN,
  );
  return ours.length === 0 ? [] : [...ours, ...dockers];
}

/** While no node has an engine, a service keeps what it has. */
function unasked({ pinned, record }: TagLookUp): Outcome {
  return { record: pinned === "" ? record : { image: pinned, ids: [] } };
}
