/** Implements {@link ContainerPort}. The thread must have the host's mounts, where the engine's folders can be written. */
import { hash } from "node:crypto";
import {
  closeSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readdirSync,
  readlinkSync,
  readSync,
  rmSync,
  symlinkSync,
  writeSync,
} from "node:fs";
import { join } from "node:path";
import { nameNamespace, namespaceExists, namespaceInode, namespacePath } from "../../../../netns/namespace.js";
import { sandboxNamespace } from "../../../../overlay/names.js";
import { readIfExists, unlessMissing } from "../../../host/missing-file.js";
import type { DataPlaneOptions } from "../data-plane/data-plane-protocol.js";
import { sharedResolvConf } from "../resolver-files.js";
import type { ContainerPort, KernelPort } from "./kernel-port.js";

/** How much of a file is read. A container can write to its resolv.conf, but no real one is near this size. */
const MAX_FILE_BYTES = 64 * 1024;

export function containerPort(
  { nodeId, stateDir }: Pick<DataPlaneOptions, "nodeId" | "stateDir">,
  kernel: Pick<KernelPort, "inside" | "packetFilter" | "loadBalancer">,
): ContainerPort {
  // A link to the engine's folder for each shared sandbox, so that a node can be cleared without its agent.
  const links = join(stateDir, "network", "shared");
  const nameOf = (sandboxId: string) => sandboxNamespace(nodeId, sandboxId);
  return {
    isAdopted(sandboxId, source) {
      const inode = namespaceInode(namespacePath(nameOf(sandboxId)));
      return inode !== undefined && inode === namespaceInode(source);
    },
    adopt: (sandboxId, source) => nameNamespace(nameOf(sandboxId), source),
    writeFiles(sandboxId, { path, folder, resolvConf, hosts }) {
      mkdirSync(links, { recursive: true, mode: 0o700 });
      const isNew = !readdirSync(links).includes(sandboxId);
      if (isNew) symlinkSync(folder, join(links, sandboxId));
      // The container has ended, and the engine may be writing the files of its next start. It would not finish a file that we have changed.
      if (namespaceInode(path) === undefined) return;
      editInPlace(join(folder, "resolv.conf"), (text) =>
        sharedResolvConf(text, resolvConf, isNew || isOfEngine(folder, text)),
      );
      if (hosts !== undefined) editInPlace(join(folder, "hosts"), () => hosts);
    },
    shared: () => unlessMissing(() => readdirSync(links)) ?? [],
    release(sandboxId) {
      if (namespaceExists(nameOf(sandboxId))) {
        kernel.inside({ sandboxId }, () => {
          kernel.packetFilter?.clear();
          kernel.loadBalancer(sandboxId)?.clear();
        });
      }
      const link = join(links, sandboxId);
      editInPlace(join(readlinkSync(link), "resolv.conf"), (text) => sharedResolvConf(text, undefined));
      rmSync(link);
    },
  };
}

/** The engine keeps the digest of the resolv.conf that it has last written. */
function isOfEngine(folder: string, text: string): boolean {
  const digest = readIfExists(join(folder, "resolv.conf.hash"));
  return !digest || digest.trim() === `sha256:${hash("sha256", text)}`;
}

/** Changes a file without replacing it, because a container has its inode mounted. A container that was removed has no file. */
function editInPlace(path: string, edit: (text: string) => string): void {
  const fd = unlessMissing(() => openSync(path, "r+"));
  if (fd === undefined) return;
  try {
    const buffer = Buffer.alloc(MAX_FILE_BYTES);
    const before = buffer.toString("utf8", 0, readSync(fd, buffer, 0, buffer.length, 0));
    const after = edit(before);
    if (after !== before) ftruncateSync(fd, writeSync(fd, after, 0));
  } finally {
    closeSync(fd);
  }
}
