/** The series of the node's host: certificates, disks and tracked connections. */

import type { StatsFs } from "node:fs";
import type { FileSystem } from "../../api/generated/tswarm/v1/host_report.js";
import { attempt } from "../../async/attempt.js";
import { trackedConnections } from "../../host/tracked-connections.js";
import type { Exposition } from "../../model/metrics/exposition.js";
import { CertificateError } from "../../security/pki/certificate-error.js";
import { type ParsedCertificate, readCertificates } from "../../security/pki/parse-certificate.js";
import type { Certificates } from "./sources.js";

export function addCertificates(page: Exposition, certificates: Certificates): void {
  for (const [certificate, pem] of Object.entries(certificates)) {
    const all = readIfValid(pem);
    // A node's own certificate comes before its intermediates. Of several trusted roots, the newest is the one that stays.
    const [found] = certificate === "root" ? all.sort((a, b) => b.notAfterMs - a.notAfterMs) : all;
    if (!found) continue;
    page.add("tswarm_certificate_start_timestamp_seconds", found.notBeforeMs / 1000, { certificate });
    page.add("tswarm_certificate_expiry_timestamp_seconds", found.notAfterMs / 1000, { certificate });
  }
}

/** The manager writes its own certificate, so that file may hold anything. */
function readIfValid(pem: string | undefined): ParsedCertificate[] {
  return pem === undefined ? [] : (attempt(() => readCertificates(pem), CertificateError) ?? []);
}

type DiskStats = Pick<StatsFs, "bsize" | "blocks" | "bavail" | "files" | "ffree">;

export function addDisk(page: Exposition, directory: string, { bsize, blocks, bavail, files, ffree }: DiskStats): void {
  page.add("tswarm_disk_size_bytes", blocks * bsize, { directory });
  page.add("tswarm_disk_available_bytes", bavail * bsize, { directory });
  // Some file systems, such as Btrfs, do not count inodes.
  if (files === 0) return;
  page.add("tswarm_disk_inodes_limit", files, { directory });
  page.add("tswarm_disk_inodes_available", ffree, { directory });
}

/** Adds, by their mount points, the watched file systems that hold neither the state directory nor the engine's data root. */
export function addOtherDisks(page: Exposition, fileSystems: readonly FileSystem[]): void {
  for (const { path, holds, totalBytes, freeBytes, totalInodes, freeInodes } of fileSystems) {
    if (holds.includes("state") || holds.includes("engine")) continue;
    addDisk(page, path, { bsize: 1, blocks: totalBytes, bavail: freeBytes, files: totalInodes, ffree: freeInodes });
  }
}

export function addTrackedConnections(page: Exposition): void {
  const connections = trackedConnections();
  if (!connections) return;
  page.add("tswarm_tracked_connections", connections.used);
  page.add("tswarm_tracked_connections_limit", connections.limit);
}
