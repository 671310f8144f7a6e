/** The swarm folders that were recorded from Docker Engine 29.7.2. test/data/docker-29/README.md describes them. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { PROJECT } from "../../sources.js";
import { temporaryDirectory } from "../../temporary-directory.js";

export type Recording = "plain" | "locked" | "single" | "worker";

export function recordedPath(name: Recording, file: string): string {
  return join(PROJECT, "test/data/docker-29", name, file);
}

export function recordedKey(): string {
  return readFileSync(recordedPath("locked", "unlock-key.txt"), "utf8");
}

/** Unpacks a folder for the duration of a test. @returns its path */
export function unpack(t: ExecutionContext, name: Recording): string {
  const directory = temporaryDirectory(t);
  execFileSync("tar", ["-xzf", recordedPath(name, "swarm.tar.gz"), "-C", directory]);
  return join(directory, "swarm");
}

/** Returns a text that changes when anything in a folder is written, created or removed. */
export function fingerprint(folder: string): string {
  const facts = ["", ...readdirSync(folder, { recursive: true, encoding: "utf8" }).sort()].map((name) => {
    const { size, mode, ctimeNs } = statSync(join(folder, name), { bigint: true });
    return `${name} ${size} ${mode} ${ctimeNs}`;
  });
  return createHash("sha256").update(facts.join("\n")).digest("hex");
}
