/** Recognizes the engines that serve Docker's API and cannot run tswarm's containers, and says what to do instead. The module is pure. */

import { OCI_RUNTIME } from "./oci-runtime.js";

export type UnsupportedEngine = "podman" | "snap" | "rootless" | "desktop";

/** The fields of an engine's `GET /info` that tell its kind. */
export interface EngineIdentity {
  /** Only Podman has this field. */
  readonly BuildahVersion?: string;
  readonly OperatingSystem?: string;
  readonly DockerRootDir?: string;
  /** Such as "name=userns" and "name=seccomp,profile=builtin". */
  readonly SecurityOptions?: readonly string[] | null;
  readonly Runtimes?: Readonly<Record<string, unknown>> | null;
}

/** Snaps keep their configuration and data below this folder. */
export const SNAP_DATA = "/var/snap/";

const REPLACE = 'replace it with Docker Engine: "apt install docker.io"';

export const UNSUPPORTED_ENGINES: Readonly<
  Record<UnsupportedEngine, { readonly name: string; readonly reason: string; readonly remedy: string }>
> = {
  podman: { name: "Podman", reason: "whose containers would have no network", remedy: REPLACE },
  snap: {
    name: "Docker from the snap",
    reason: "which is confined and cannot run tswarm's OCI runtime",
    remedy: `replace it with the package docker.io or docker-ce, but first copy its volumes and its swarm from ${SNAP_DATA}docker/common, which "snap remove" deletes`,
  },
  rootless: {
    name: "rootless Docker",
    reason: "which has no permission to join the networks that tswarm creates",
    remedy: "run Docker Engine as root, from the package docker.io or docker-ce, and let tswarmd use that one",
  },
  desktop: { name: "Docker Desktop", reason: "whose containers run in a virtual machine", remedy: REPLACE },
};

/** @returns undefined for a Docker Engine that tswarm can use */
export function unsupportedEngine(info: EngineIdentity): UnsupportedEngine | undefined {
  const { OperatingSystem = "", DockerRootDir = "" } = info;
  if (info.BuildahVersion !== undefined) return "podman";
  if (OperatingSystem.startsWith("Docker Desktop")) return "desktop";
  if (info.SecurityOptions?.includes("name=rootless")) return "rootless";
  // A snap reports the system of its base, whatever the host runs.
  if (OperatingSystem.startsWith("Ubuntu Core")) return "snap";
  // An engine that has replaced the snap may still use its folder.
  return DockerRootDir.startsWith(SNAP_DATA) && !info.Runtimes?.[OCI_RUNTIME] ? "snap" : undefined;
}

/** Returns one line with the cause and what to do. */
export function unsupportedText(kind: UnsupportedEngine): string {
  const { name, reason, remedy } = UNSUPPORTED_ENGINES[kind];
  return `the engine is ${name}, ${reason}: ${remedy}`;
}
