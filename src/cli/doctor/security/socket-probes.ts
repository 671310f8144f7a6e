/** Checks who on this host may open the sockets, and what is exposed to other hosts. */
import { dirname } from "node:path";
import { GOSSIP_PORT } from "../../../model/network/gossip-port.js";
import { listed, octal, statOf } from "./files.js";
import { fail, pass, type SecurityProbe, unknown, warn } from "./probe.js";

export const socketModes: SecurityProbe = {
  name: "local sockets",
  describe: "other users cannot open the sockets that control the node and the cluster",
  remedy:
    "restart tswarmd, which resets the modes; or set mode 600 on tswarmd.sock, 660 on swarmd.sock, agent.sock and docker.sock, and 750 on the manager's directory",
  probe: async ({ sockets }) => {
    const rules = [
      { path: sockets.node, others: 0o077 },
      { path: sockets.control, others: 0o007 },
      { path: sockets.support, others: 0o007 },
      { path: sockets.docker, others: 0o007 },
    ];
    const faults: string[] = [];
    const found: string[] = [];
    for (const { path, others } of rules) {
      const stats = statOf(path);
      if (!stats) continue;
      const folder = statOf(dirname(path));
      // A user who may not enter the folder cannot open what is in it.
      const isFolderClosed = folder !== undefined && (folder.mode & others & 0o011) === 0;
      found.push(`${path} ${octal(stats.mode)}`);
      if ((stats.mode & others) !== 0 && !isFolderClosed) faults.push(`${path} has mode ${octal(stats.mode)}`);
    }
    if (found.length === 0) return undefined;
    return faults.length > 0 ? fail(listed(faults)) : pass(found.join(", "));
  },
};

export const listeners: SecurityProbe = {
  name: "listen addresses",
  describe: "only the manager's port, the gossip port and published ports are open to other hosts",
  remedy: "start tswarmd and the manager without additional listeners, or block their ports in the host's firewall",
  probe: async ({ info, agent, manager }) => {
    if (!info || (!agent && !manager))
      return info ? unknown("cannot inspect the processes; run tsctl as root") : undefined;
    const exposed = (agent?.listeners ?? []).filter(isExposed);
    const gossip = exposed.filter((address) => address.endsWith(`:${GOSSIP_PORT}`));
    const isRelay = (address: string) => info.forwardedIpv6?.relayedPorts.some((port) => address.endsWith(`]:${port}`));
    const ofAgent = exposed.filter((address) => !gossip.includes(address) && !isRelay(address));
    const ofManager = (manager?.listeners ?? []).filter(isExposed);
    if (ofAgent.length > 0) return warn(`the agent listens at ${ofAgent.join(", ")}`);
    if (ofManager.length > 1) return warn(`the manager listens at ${ofManager.join(", ")}`);
    const open = [...ofManager.map((one) => `the manager's ${one}`), ...gossip.map((one) => `gossip at ${one}`)];
    return pass(open.join(", ") || "none");
  },
};

function isExposed(address: string): boolean {
  return !/^(127\.|\[::1\])/.test(address);
}

export const anonymousRefused: SecurityProbe = {
  name: "strangers",
  describe: "the manager rejects clients without a certificate",
  remedy: "stop the manager and report this as a security vulnerability",
  probe: async ({ info, manager, ask }) => {
    const at = manager?.listeners[0] ?? "";
    if (!info?.controlAvailable || at === "") return undefined;
    const address = at.replace(/^0\.0\.0\.0:/, "127.0.0.1:").replace(/^\[::\]:/, "[::1]:");
    const { outcome, reason } = await ask(address, "nodes", "nobody");
    if (outcome === "answered") return fail(`${address} lists the cluster's nodes without authentication`);
    return outcome === "refused" ? pass(`${address}: ${reason}`) : unknown(`${address}: ${reason}`);
  },
};
