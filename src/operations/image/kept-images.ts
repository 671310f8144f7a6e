/** Asks the leader about the images that the cluster keeps, for commands that also work without an answer. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type ClusterImage, ClusterImagesService } from "../../api/generated/tswarm/v1/cluster_images.js";
import { clusterImagesOf, clusterImagesOfTask } from "../../model/images/cluster-images.js";
import { counted } from "../../model/text/format.js";
import type { Connection } from "../connection.js";
import { unlessFailed } from "../failure.js";

const LEADER_TIMEOUT_MS = 3000;

/** Lists the images that services name, or would after a rollback; undefined when no leader that knows them answers. */
export async function findUsedImages(
  connection: Connection,
  services: Iterable<Service>,
  timeoutMs = LEADER_TIMEOUT_MS,
): Promise<readonly ClusterImage[] | undefined> {
  const namesOf = ({ spec, previousSpec }: Service) => [
    ...clusterImagesOf(spec),
    ...clusterImagesOfTask(previousSpec?.task),
  ];
  const names = [...new Set([...services].flatMap(namesOf))];
  if (names.length === 0) return [];
  return (await unlessFailed(connection.call(ClusterImagesService.list, { names }, timeoutMs)))?.images;
}

/** Says what a backup file lacks; undefined when the cluster is not known to keep images. */
export async function imagesNotBackedUp(connection: Connection): Promise<string | undefined> {
  const answer = await unlessFailed(connection.call(ClusterImagesService.list, { names: [] }, LEADER_TIMEOUT_MS));
  if (!answer?.images.length) return undefined;
  return `the backup does not include the ${counted(answer.images.length, "pushed image")}; push the images again after a restore, or include them by backing up with --target`;
}
