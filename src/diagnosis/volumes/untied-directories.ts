/** Finds services that have written to a local directory, and are not tied to its node. This module is pure. */
import { directoryVolumeName } from "../../model/volumes/volume-directories.js";
import { PER_NODE, VOLUME_SCOPE_LABEL } from "../../model/volumes/volume-use.js";
import { serviceName } from "../../operations/objects.js";
import type { ServiceCase } from "../facts.js";
import { type Problem, problemAbout } from "../problem.js";
import { serviceSubject, tsctl } from "../wording.js";

export function untiedDirectoryProblem({ snapshot, service }: ServiceCase): Problem | undefined {
  const own = (snapshot.pins?.derived?.directories ?? []).filter((one) => one.serviceId === service.id && !one.isTied);
  const directory = own.find(({ isLeft }) => isLeft) ?? own[0];
  if (!directory) return undefined;
  const { path, nodeName, isLeft } = directory;
  const about = problemAbout("directory-untied", serviceSubject(service), "directory");
  const volume = directoryVolumeName(path);
  if (isLeft) {
    return {
      ...about,
      severity: "warning",
      summary: `it runs without its files on node ${nodeName}`,
      cause: `the service has written to ${path} on node ${nodeName}, and has since started on another node; the copies are not merged; to return to the files on ${nodeName}, run "tsctl volume pin ${volume} --node ${nodeName}"; to go on without them, run "tsctl volume release ${volume}"`,
      command: tsctl("service ps", serviceName(service)),
    };
  }
  return {
    ...about,
    severity: "warning",
    summary: `nothing keeps it with its files on node ${nodeName}`,
    cause: `the service has written to ${path} on the disk of node ${nodeName}, and a drain or a failure would start it on another node without those files; the next change of the service ties it to that node, and so does this command, which restarts nothing; if the files do not matter, add the service label ${VOLUME_SCOPE_LABEL}=${PER_NODE}`,
    command: tsctl("volume pin", volume, "--node", nodeName),
  };
}
