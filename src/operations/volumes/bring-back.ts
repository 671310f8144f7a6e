/** Writes the mount by which replicas get back the anonymous volumes that nodes keep for them. The module is pure. */
import type { Service } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { spelled } from "../../model/stacks/project-volumes.js";
import { IMAGE_VOLUME_LABEL } from "../../model/volumes/image-volumes.js";
import { tasksAtOnce } from "../../model/volumes/volume-use.js";
import { serviceName } from "../objects.js";
import type { KeptCopy } from "./filled-copies.js";

/**
 * Returns a value of --mount-add. Its label makes `tsctl up` keep the mount. Replicas must not share a volume, so among
 * several the name depends on the slot, and those without a kept volume get new ones.
 * @param copies at most one for each replica
 */
export function mountToBringBack(service: Service, target: string, copies: readonly KeptCopy[]): string {
  const choices = copies.map(({ replica, name }) => `if eq .Task.Slot \`${replica}\`}}${name}`).join("{{else ");
  const others = `${serviceName(service)}.{{.Task.Slot}}${spelled(target)}`;
  const source = tasksAtOnce(service.spec) === 1 ? copies[0]!.name : `{{${choices}{{else}}${others}{{end}}`;
  const field = /[",]/.test(target) ? `"target=${target.replaceAll('"', '""')}"` : `target=${target}`;
  return `source=${source},${field},volume-label=${IMAGE_VOLUME_LABEL}`;
}
