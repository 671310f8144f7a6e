/** Handles the image that a service runs, and what was found out about it. */
import type { Command } from "commander";
import type { ContainerSpec, TaskSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import type { Platform } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { familiarText, imageProblem, parseImage, withDefaultTag } from "../../../model/image-reference.js";
import { UsageError } from "../../failure.js";
import type { FlagReader } from "../../flag-reader.js";
import { parsePlatforms } from "./platforms.js";

/** The image that a command line asks for. */
export interface ImageEdit {
  /** The requested image; undefined to keep the service's own. */
  readonly image: string | undefined;
  /** The platforms chosen by the user, with "any" for all that the image has; undefined to keep the choice. */
  readonly platforms: readonly Platform[] | "any" | undefined;
  readonly isLookedUp: boolean;
  /** Whether nodes get the registry credentials of this host's user. */
  readonly withAuth: boolean;
}

export interface ResolvedImage {
  /** The image, with its digest when it is known. */
  readonly image: string;
  /** The platforms that the image runs on; empty when they are not known, undefined when the image stays the same. */
  readonly platforms: readonly Platform[] | undefined;
  /** The credentials in the form of X-Registry-Auth; undefined to keep those that the nodes have. */
  readonly registryAuth: string | undefined;
  /** The lines to print about a look-up that has failed, unless the leader makes its own. */
  readonly warning?: string;
}

/** Adds --image to `create` or `update`. */
export function addImageFlag(command: Command, of: "create" | "update"): void {
  command.option(
    "--image <image>",
    of === "create" ? "Container image; arguments after the flags are passed to it" : "Image to update the service to",
  );
}

/** Adds the flags for how the image's registry is used. */
export function addRegistryFlags(command: Command): void {
  command
    .option("--with-registry-auth", "Send the registry credentials from docker login to the nodes")
    .option("--no-resolve-image", "Do not query the registry to resolve the image's digest and platforms");
}

/** Reads the flags for the image. @throws UsageError */
export function readImageEdit(flags: FlagReader): ImageEdit {
  return {
    image: flags.value("--image", parseImageFlag),
    platforms: flags.has("--platform") ? parsePlatforms(flags.texts("--platform"), "--platform") : undefined,
    isLookedUp: !flags.has("--no-resolve-image"),
    withAuth: flags.isSet("--with-registry-auth"),
  };
}

/** Reads an image. @returns the name that people use, with the tag "latest" when it has none @throws UsageError */
export function parseImageFlag(text: string, flag: string): string {
  const image = parseImage(text);
  if (!image) throw new UsageError(`${flag}: "${text}" ${imageProblem(text)}`);
  return familiarText(withDefaultTag(image));
}

/** Returns the task with the image that was found. @param isChosen whether the user has chosen the platforms, which are then kept */
export function withImage(task: TaskSpec, found: ResolvedImage, isChosen: boolean): TaskSpec {
  if (task.runtime?.$case !== "container") return task;
  const { value } = task.runtime;
  const platforms = (isChosen ? undefined : found.platforms) ?? task.placement?.platforms ?? [];
  const placement = task.placement ?? { constraints: [], preferences: [], platforms: [], maxReplicas: 0 };
  return {
    ...task,
    runtime: { $case: "container", value: { ...value, image: found.image, pullOptions: pullOptions(value, found) } },
    placement: task.placement || platforms.length > 0 ? { ...placement, platforms } : undefined,
  };
}

/** Returns the credentials. Those of one registry are not sent to another. */
function pullOptions(before: ContainerSpec, { image, registryAuth }: ResolvedImage): ContainerSpec["pullOptions"] {
  if (registryAuth !== undefined) return { registryAuth };
  return parseImage(before.image)?.domain === parseImage(image)?.domain ? before.pullOptions : undefined;
}
