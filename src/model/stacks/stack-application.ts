/** Tells whether two stacks run the same application, whatever their names and the versions of their images. Pure. */
import { createHash } from "node:crypto";
import type { ServiceSpec } from "../../api/generated/docker/swarmkit/v1/specs.js";
import { PRE_START_OF_LABEL } from "../hooks/pre-start.js";
import { normalizedName, parseImage } from "../images/image-reference.js";
import { STACK_IMAGE_LABEL } from "../labels/stack-labels.js";
import { containerOf, readWorkload } from "../workload.js";

/** Returns a digest of the services' names in the file, and of what each runs. */
export function applicationOf(stack: string, specs: readonly ServiceSpec[]): string {
  const lines = specs
    .filter(({ annotations }) => annotations?.labels[PRE_START_OF_LABEL] === undefined)
    .map((spec) => `${spec.annotations?.name.slice(stack.length)} ${programOf(spec)}`);
  return createHash("sha256").update(lines.sort().join("\n")).digest("base64url");
}

function programOf({ annotations, task }: ServiceSpec): string {
  const container = containerOf(task);
  const image = container && parseImage(annotations?.labels[STACK_IMAGE_LABEL] || container.image);
  const repository = image && normalizedName(image);
  if (repository && !repository.endsWith(`/${annotations?.name.toLowerCase()}`)) return repository;
  // A process has no image, and one that is built is named after its stack. The names of variables tell them apart.
  const variables = readWorkload(task).settings.env.map((one) => one.split("=", 1)[0]);
  return variables.sort().join();
}
