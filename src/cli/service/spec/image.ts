/** Handles the flags for the image that a service runs. */
import type { Command } from "commander";
import type { Platform } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { familiarText, imageProblem, parseImage, withDefaultTag } from "../../../model/images/image-reference.js";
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
