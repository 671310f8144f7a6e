/** Implements `tsctl image ls --cluster`. */
import { type ClusterImage, ClusterImagesService } from "../../api/generated/tswarm/v1/cluster_images.js";
import { CLUSTER_DOMAIN } from "../../model/images/cluster-images.js";
import { dockerPlatform } from "../../operations/image/node-platforms.js";
import type { Invocation } from "../invocation.js";
import { narrowImage } from "../render/image-cell.js";
import { printList, printRemarks, shortId } from "../render/list.js";
import { timeAgo, timestampText } from "../render/time-ago.js";
import { formatRoughSize } from "../values/amount.js";

/** An image under one of its names. */
interface Row extends ClusterImage {
  readonly name: string | undefined;
}

export async function listClusterImages(invocation: Invocation): Promise<undefined> {
  const connection = await invocation.connect();
  const { images } = await connection.call(ClusterImagesService.list, { names: [] });
  const rows = images.flatMap((image) =>
    (image.names.length > 0 ? image.names : [undefined]).map((name): Row => ({ ...image, name })),
  );
  const nowMs = invocation.terminal.now();
  const prefix = invocation.flags.trunc === false ? "" : `${CLUSTER_DOMAIN}/`;
  const name = (row: Row) => row.name?.slice(prefix.length) ?? "<none>";
  const digest = (row: Row) => (prefix ? shortId(invocation, row.digest.replace(/^sha256:/, "")) : row.digest);
  const platform = (row: Row) => (row.platform ? dockerPlatform(row.platform) : "");
  const services = (row: Row) => row.services.join(",");
  await printList(invocation, {
    rows,
    id: (row) => row.name ?? row.digest,
    columns: [
      { title: "IMAGE", value: name, narrow: (row, cells) => narrowImage(name(row), cells) },
      { title: "DIGEST", priority: "low", value: digest },
      { title: "SIZE", value: ({ sizeBytes }) => formatRoughSize(sizeBytes), align: "right" },
      { title: "PUSHED", priority: "medium", value: ({ pushedAt }) => (pushedAt ? timeAgo(pushedAt, nowMs) : "") },
      { title: "COPIES", value: ({ holderIds, wantedCopies }) => `${holderIds.length}/${wantedCopies}` },
      { title: "SERVICES", priority: "high", holds: "list", value: services },
    ],
    fields: { Platform: platform },
    json: (row) => ({
      name: row.name ?? null,
      digest: row.digest,
      platform: platform(row),
      size: row.sizeBytes,
      pushedAt: timestampText(row.pushedAt),
      holderIds: row.holderIds,
      wantedCopies: row.wantedCopies,
      problem: row.problem,
      services: row.services,
      limited: row.limitedNames.includes(row.name ?? ""),
    }),
  });
  const problems = rows
    .filter(({ problem }) => problem)
    .map((row) => `${row.name ? name(row) : digest(row)}: ${row.problem}`);
  printRemarks(invocation, problems, "tsctl image ls --cluster");
}
