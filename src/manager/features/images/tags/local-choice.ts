/** Chooses what a tag stands for when no registry has given a digest, and words the warning. The module is pure. */
import type {
  AskRegistryResponse,
  FindLocalResponse_Image as LocalImage,
} from "../../../../api/generated/tswarm/v1/image_look_up.js";
import { type ImageRecord, recordText } from "../../../../model/images/service-images.js";
import type { LocalFinding, LocalSurvey } from "./image-finder.js";
import type { TagLookUp } from "./resolution-plan.js";

export interface Choice {
  /** Undefined when each node uses what it finds under the tag. */
  readonly record: ImageRecord | undefined;
  /** What is used, as the end of a sentence; undefined when no node has the image. */
  readonly effect: string | undefined;
}

/** What the choice needs to know of the service. */
export interface ChoosingService {
  readonly id: string;
  /** Whether the service's constraints allow a node. */
  fits(nodeId: string): boolean;
}

const MAX_NAMES = 3;

export function chooseLocal(lookUp: TagLookUp, { found }: LocalSurvey, service: ChoosingService): Choice {
  const { written, policy, record, isRefresh } = lookUp;
  const holders = found.filter(({ tagged }) => tagged !== undefined);
  const [newest] = found.flatMap(({ pinned }) => pinned ?? []).sort((a, b) => b.createdMs - a.createdMs);
  const pinned = lookUp.pinned || newest?.reference;
  // A pull by digest does not move the engine's tag, which may therefore be an older release.
  const isBuilt = holders.some(({ tagged }) => !newest || isLaterBuild(tagged!, newest));
  const isRecordedBuild = record !== undefined && record.ids.length > 0 && holders.length > 0;
  if (pinned !== undefined && !isBuilt && !isRecordedBuild) {
    const chosen = { image: pinned, ids: [] };
    const effect = lookUp.pinned
      ? `the service keeps ${recordText(chosen)}`
      : `${recordText(chosen)} from a node is used`;
    return { record: chosen, effect };
  }
  if (holders.length === 0) return { record, effect: undefined };
  const ids = [...new Set(holders.map(({ tagged }) => tagged!.id))].sort();
  const isOutdated = holders.some(({ outdatedServiceIds }) => outdatedServiceIds.includes(service.id));
  // That fewer nodes have answered, or that an earlier release recorded nothing, is no reason to replace tasks.
  const isSame = isRefresh && !isOutdated && (!record || ids.every((id) => record.ids.includes(id)));
  const lacking = found.filter(({ tagged, nodeId }) => tagged === undefined && service.fits(nodeId));
  return {
    record: policy === "always" ? undefined : isSame ? record : { image: written, ids },
    effect: localEffect(written, ids, holders, lacking),
  };
}

/** Reproducible builds all have the same date; then an image that no registry has seen counts as the later one. */
function isLaterBuild(tagged: LocalImage, pinned: LocalImage): boolean {
  if (tagged.id === pinned.id) return false;
  return tagged.createdMs === pinned.createdMs ? !tagged.hasDigest : tagged.createdMs > pinned.createdMs;
}

function localEffect(
  image: string,
  ids: readonly string[],
  holders: readonly LocalFinding[],
  lacking: readonly LocalFinding[],
): string {
  const hostnames = (nodes: readonly LocalFinding[]) => listText(nodes.map(({ hostname }) => hostname));
  const places = ids.slice(0, MAX_NAMES).map((id) => {
    return `${recordText({ image, ids: [id] })} on ${hostnames(holders.filter(({ tagged }) => tagged?.id === id))}`;
  });
  if (lacking.length > 0) places.push(`missing on ${hostnames(lacking)}`);
  return `${ids.length === 1 ? "the local image is used" : "differing local images are used"} (${places.join("; ")})`;
}

/** Returns whether the tag is refused: its registry denies having it, and every node that is up says that it lacks it. */
export function isRefused({ isDenied }: AskRegistryResponse, { effect }: Choice, { silent }: LocalSurvey): boolean {
  return isDenied && effect === undefined && silent.length === 0;
}

export function refusalText(tag: string): string {
  return `image ${tag} is not in its registry, and no node has it; check the image's name and tag, or push the image first`;
}

export function warningText(tag: string, answer: AskRegistryResponse, choice: Choice, { silent }: LocalSurvey): string {
  const unknown =
    silent.length > 0 ? `it is unknown whether the image is already on ${listText(silent)}` : "no node has it";
  const effect = choice.effect ?? `each node pulls the tag independently (${unknown})`;
  return answer.isDenied
    ? `image ${tag} is not in its registry, so ${effect}`
    : `image ${tag} cannot be resolved, so ${effect}; the registry could not be asked: ${answer.problem}`;
}

function listText(names: readonly string[]): string {
  const more = names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : "";
  return names.slice(0, MAX_NAMES).join(", ") + more;
}
