/** Reads and compares platforms of nodes, such as `linux/amd64`. */
import type { Platform } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { readPlatform } from "../../../model/text/platform.js";
import { UsageError } from "../../failure.js";

/** Reads `linux/amd64`, or `any` alone. @throws UsageError */
export function parsePlatforms(texts: readonly string[], flag: string): readonly Platform[] | "any" {
  if (texts.length === 1 && texts[0] === "any") return "any";
  return texts.map((text) => {
    const platform = readPlatform(text);
    if (!platform) {
      throw new UsageError(`${flag}: "${text}" is not a platform; use OS/ARCHITECTURE such as linux/amd64, or any`);
    }
    return platform;
  });
}

export function platformText({ os, architecture }: Platform): string {
  return architecture === "" ? os : `${os}/${architecture}`;
}

/** Tells whether an image for some platforms runs on another one. A part that the image leaves open matches any. */
export function runsOn(platforms: readonly Platform[], { os, architecture }: Platform): boolean {
  return platforms.some((one) => one.os === os && (one.architecture === "" || one.architecture === architecture));
}
