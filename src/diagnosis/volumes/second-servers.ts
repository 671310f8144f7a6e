/** Finds the services on whose data a container that is no task runs a second server. This module is pure. */
import { quote } from "../../model/text/shell-quote.js";
import { directoryOf } from "../../model/volumes/volume-directories.js";
import { AT_MOST_ONE_LABEL } from "../../model/volumes/volume-use.js";
import { serviceName } from "../../operations/objects.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import { type Problem, problemAbout } from "../problem.js";
import { hostOf, onHost, serviceSubject, tsctl } from "../wording.js";

/** The name comes from a node, and goes into a command that two shells read. */
const CONTAINER_NAME = /^[a-zA-Z0-9][\w.-]*$/;

export function secondServerProblems(snapshot: ClusterSnapshot): readonly Problem[] {
  const found = [...snapshot.reports].flatMap(([nodeId, reply]) =>
    ("report" in reply ? (reply.report.secondServers?.servers ?? []) : []).map((one) => ({ ...one, nodeId })),
  );
  return [...new Set(found.map(({ serviceId }) => serviceId))].flatMap((id): Problem | [] => {
    const own = found.filter((one) => one.serviceId === id && CONTAINER_NAME.test(one.container));
    const [service, first] = [snapshot.services.get(id), own.find(({ hasEnded }) => !hasEnded) ?? own[0]];
    const node = first && snapshot.nodes.get(first.nodeId);
    if (!service || !first || !node) return [];
    const path = directoryOf(first.volume);
    const data = path === undefined ? `volume ${first.volume}` : `directory ${path}`;
    const container = `container ${first.container} on ${hostOf(snapshot, node.id)}`;
    const about = problemAbout("second-server", serviceSubject(service), "second-server");
    if (first.hasEnded) {
      return {
        ...about,
        severity: "warning",
        summary: `a second server has run on ${data}`,
        cause: `${container} had write access to the task's files until a moment ago; two servers on the same files can corrupt a database, so check the data`,
        command: tsctl("service logs", serviceName(service)),
      };
    }
    return {
      ...about,
      severity: "error",
      summary: `a second server runs on ${data}`,
      cause: `${container} is not a task of the cluster, but writes the same files as the task, which corrupts a database; stop the container and whatever starts it, and check the data; if both may write, label the service ${AT_MOST_ONE_LABEL}=false`,
      command: onHost(node, `docker stop ${quote(first.container)}`),
    };
  });
}
