/** Makes a state folder that holds no node that of the only manager of a swarm that Docker ran. See docs/design/migration.md. */
import { hostname } from "node:os";
import { join } from "node:path";
import { hasLog } from "../../manager/member/log-keys.js";
import { writeManagerLog } from "../../migrate/docker-state/manager-log.js";
import { checkDockerState } from "../../migrate/docker-state/takeover.js";
import { DEFAULT_DATA_PATH_PORT } from "../../model/network/data-path.js";
import { CertificateStore } from "../../security/node-certificate/certificate-store.js";
import type { RequestedAddresses } from "../addresses/choose.js";
import { addressSettings } from "../addresses/follow.js";
import { hostInterfaces } from "../addresses/interfaces.js";
import { asDockerAnnounces } from "../addresses/nat.js";
import { importedAddresses } from "./import-addresses.js";
import { describeImport, type Imported } from "./import-report.js";
import { isMarkedJoining, writeMembership } from "./membership.js";
import { checkUnused, stageNode } from "./staging.js";
import { CERTIFICATES_FOLDER, MANAGER_FOLDER } from "./state-directory.js";

export interface ImportOptions {
  /** The swarm folder of a Docker manager, or a copy. It is only read. */
  readonly dockerState: string;
  /** Needed for a swarm with autolock. The imported manager is locked with it. */
  readonly unlockKey?: string | undefined;
  /** Addresses in place of Docker's. */
  readonly addresses?: RequestedAddresses;
}

/**
 * Imports Docker's state. The daemon's ordinary start then resumes the cluster. The caller holds the lock of the state folder.
 * @returns a description of what was imported
 * @throws Error with a message of one line; the state folder is then as it was before
 */
export async function importDockerState(stateDir: string, options: ImportOptions): Promise<string> {
  const imported = await prepareImport(stateDir, options);
  const description = describeImport(imported);
  await writeImport(stateDir, imported);
  return description;
}

/** Reads and checks everything, and writes nothing. @throws as {@link importDockerState} */
export async function prepareImport(stateDir: string, options: ImportOptions): Promise<Imported> {
  checkUnused(stateDir);
  if (!isMarkedJoining(stateDir) && (await hasLog(join(stateDir, MANAGER_FOLDER)))) {
    throw new Error(
      `${stateDir} contains a Raft log but no membership.json; restore that file from a backup, or empty the directory, which deletes this manager's copy of the cluster's state`,
    );
  }
  const { settings, ...takeover } = await checkDockerState(options.dockerState, options.unlockKey);
  // The member's address is the one at which other nodes know this manager; a node that has joined seldom has one in its settings.
  const advertiseAddr = settings.advertiseAddr || (takeover.store.members[0]?.addr ?? "");
  const links = hostInterfaces();
  const chosen = importedAddresses({ ...settings, advertiseAddr }, options.addresses ?? {}, links);
  const addresses = takeover.store.objects.node.length > 1 ? asDockerAnnounces(chosen, links) : chosen;
  return { ...takeover, addresses, formerAddress: advertiseAddr, hostname: hostname() };
}

export async function writeImport(stateDir: string, imported: Imported): Promise<void> {
  const { store, cluster, addresses } = imported;
  await stageNode(stateDir, async (folder) => {
    const managerDir = join(folder, MANAGER_FOLDER);
    await writeManagerLog(managerDir, store, addresses.advertise);
    const managerCertificates = CertificateStore.at(join(managerDir, CERTIFICATES_FOLDER));
    await managerCertificates.reseal(store.kek);
    await managerCertificates.save(imported.managerCertificate);
    await CertificateStore.at(join(folder, CERTIFICATES_FOLDER)).save(imported.agentCertificate);
    writeMembership(folder, {
      nodeId: store.nodeId,
      role: "manager",
      isExpelled: false,
      joinAddresses: [],
      managers: [{ nodeId: store.nodeId, address: addresses.advertise }],
      settings: { ...addressSettings(addresses), dataPathPort: cluster.VXLANUDPPort || DEFAULT_DATA_PATH_PORT },
    });
  });
}
