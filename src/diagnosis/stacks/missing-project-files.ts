/** Finds the tasks that run without the files of their project. This module is pure. */
import { isDockerNode } from "../../model/labels/node-labels.js";
import { lacksProjectFiles } from "../../model/stacks/project-files.js";
import { nameList } from "../../operations/name-list.js";
import type { ServiceCase } from "../facts.js";
import { type Problem, problemAbout } from "../problem.js";
import { hostOf, serviceSubject, tsctl } from "../wording.js";

export function missingFileProblem({ snapshot, service }: ServiceCase): Problem | undefined {
  const { nodes, tasksByService } = snapshot;
  const lacking = tasksByService.get(service.id)?.filter((task) => lacksProjectFiles(task, nodes.get(task.nodeId)));
  if (!lacking?.length) return undefined;
  const hosts = [...new Set(lacking.map(({ nodeId }) => hostOf(snapshot, nodeId)))].sort();
  const hasDocker = lacking.some(({ nodeId }) => isDockerNode(nodes.get(nodeId)?.description));
  return {
    ...problemAbout("files-missing", serviceSubject(service), "files-missing"),
    severity: "error",
    summary: "the files that it should mount from the Compose project's folder are missing",
    cause: `the service was started on ${nameList(hosts)} by Docker or an older tswarm, which did not mount these files; the settings and passwords in them have no effect; ${hasDocker ? "move the nodes to tswarm, and then " : ""}run "tsctl up" in the project's folder`,
    command: tsctl(hasDocker ? "migrate" : "up"),
  };
}
