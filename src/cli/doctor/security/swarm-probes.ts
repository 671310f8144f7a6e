/** Checks the swarm's own settings that matter for its security. */
import { join } from "node:path";
import { parseJoinToken } from "../../../security/pki/join-token.js";
import { hasAutolock } from "../../cluster/list.js";
import { desiredRoot, isRotating } from "../../swarm/root-certificate.js";
import { assessRotation } from "../../swarm/rotation.js";
import { filesOpenToOthers, listed, octal, statOf } from "./files.js";
import { fail, pass, type SecurityProbe, unknown, warn } from "./probe.js";

export const logFiles: SecurityProbe = {
  name: "log and key files",
  describe: "only the manager's user can read the Raft log, its snapshots and their keys",
  remedy:
    "make the manager's user the owner of the files, and remove all permissions for group and others; if other users could read the files, rotate the unlock key",
  probe: async ({ info, manager }) => {
    const folder = info?.stateDir ? join(info.stateDir, "manager") : "";
    const stats = folder === "" ? undefined : statOf(folder);
    const raft = stats && statOf(join(folder, "raft"));
    if (!stats || !raft) return undefined;
    const { looked, faults } = filesOpenToOthers(join(folder, "raft"), manager?.uid ?? stats.uid);
    const all = (stats.mode & 0o027) === 0 ? faults : [`${folder} has mode ${octal(stats.mode)}`, ...faults];
    return all.length > 0 ? fail(listed(all)) : pass(`${looked} files below ${join(folder, "raft")}`);
  },
};

export const autolock: SecurityProbe = {
  name: "autolock",
  describe: "a manager's disk cannot be decrypted without the unlock key",
  remedy: 'run "tsctl update --autolock"; then managers need "tsctl unlock" after each restart',
  probe: async ({ swarm, swarmError }) => {
    if (!swarm) return swarmError === "" ? undefined : unknown(swarmError);
    return hasAutolock(swarm.cluster)
      ? pass("on")
      : warn("off, so anyone with a manager's disk can decrypt the Raft log, including the root CA key");
  },
};

export const rootRotation: SecurityProbe = {
  name: "root rotation",
  describe: "no node still has a certificate from an old root CA",
  remedy: 'bring the remaining nodes back online, or remove them with "tsctl node rm --force"',
  probe: async ({ swarm }) => {
    if (!swarm) return undefined;
    if (!isRotating(swarm.cluster)) return pass("none in progress");
    const { certified, total, waitingFor } = assessRotation(swarm.cluster, swarm.nodes);
    const names = waitingFor.map((node) => node.description?.hostname || node.id);
    return warn(
      `in progress, with ${certified} of ${total} nodes done${names.length > 0 ? `, waiting for ${listed(names)}` : ""}`,
    );
  },
};

export const joinTokens: SecurityProbe = {
  name: "join tokens",
  describe: "the join tokens match the cluster's root CA, so that nodes cannot join another cluster by mistake",
  remedy: 'run "tsctl join-token --rotate worker" and "tsctl join-token --rotate manager"',
  probe: async ({ swarm }) => {
    const { worker = "", manager = "" } = swarm?.cluster.rootCa?.joinTokens ?? {};
    if (!swarm || worker === "" || isRotating(swarm.cluster)) return undefined;
    const { digest } = desiredRoot(swarm.cluster);
    const wrong = Object.entries({ worker, manager }).filter(([, token]) => parseJoinToken(token).digest !== digest);
    if (wrong.length > 0) return fail(`issued for another root CA: ${wrong.map(([role]) => role).join(", ")}`);
    return worker === manager ? fail("one token for both roles") : pass("both match the current root CA");
  },
};
