/** Finds the images of services that the cluster keeps, and of which it has no copy or too few. This module is pure. */
import type { ClusterImage } from "../../api/generated/tswarm/v1/cluster_images.js";
import { counted } from "../../model/text/format.js";
import { nameList } from "../../operations/name-list.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Problem } from "../problem.js";
import { CLUSTER, serviceSubject } from "../wording.js";

/** Images that lack copies for the same reason are one problem. */
export function imageProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  const lacking = (snapshot.images ?? []).filter(({ problem, services }) => problem !== "" && services.length > 0);
  return [...Map.groupBy(lacking, ({ problem }) => problem).values()].map((group) => ({
    ...problemOf(snapshot, group),
    parts: group.map((image) => problemOf(snapshot, [image])),
  }));
}

function problemOf(snapshot: ClusterSnapshot, group: readonly ClusterImage[]): Problem {
  const { digest, problem: cause, problemNodes, isLost, wantedCopies } = group[0]!;
  const names = new Set(group.flatMap((image) => image.services));
  const users = [...snapshot.services.values()].filter((service) => names.has(serviceName(service)));
  const what = `${group.length === 1 ? "the image" : counted(group.length, "image")} of ${nameList([...names].sort())}`;
  const [has, is] = group.length === 1 ? ["has", "is"] : ["have", "are"];
  return {
    kind: "image-copies",
    key: `images/${digest}`,
    // A notification that 0.3.0 has stored as sent has this key.
    formerKey: `images/${cause}`,
    severity: "warning",
    subject: CLUSTER,
    affected: users.map(serviceSubject),
    dependsOn: problemNodes?.ids ?? [],
    summary: isLost ? `${what} ${is} not available to new tasks` : `${what} ${has} fewer than ${wantedCopies} copies`,
    cause,
    command: isLost ? "tsctl image push IMAGE" : "tsctl image ls --cluster",
  };
}
