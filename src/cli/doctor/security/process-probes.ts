/** Checks that a node's two processes have no more rights than each needs. */
import { fail, pass, type SecurityProbe, unknown, warn } from "./probe.js";

const NOT_SEEN =
  "cannot identify the processes that own the sockets; run tsctl as root, in the daemon's network namespace";

export const separateUsers: SecurityProbe = {
  name: "separate users",
  describe: "agent and manager run as different users, the manager not as root",
  remedy: "run the manager with tswarm-manager.service, or pass an existing user to tswarmd --manager-user",
  probe: async ({ info, agent, manager }) => {
    if (!manager || !agent) return info?.controlAvailable ? unknown(NOT_SEEN) : undefined;
    if (manager.uid === 0) return fail(`the manager (process ${manager.pid}) runs as root`);
    if (manager.uid === agent.uid) return fail(`agent and manager both run as user ${agent.uid}`);
    return pass(`agent user ${agent.uid}, manager user ${manager.uid}`);
  },
};

export const noCapabilities: SecurityProbe = {
  name: "manager capabilities",
  describe: "the manager has no capabilities and cannot gain any",
  remedy: "run the manager with the unmodified tswarm-manager.service, or let tswarmd start it",
  probe: async ({ info, manager }) => {
    if (!manager) return info?.controlAvailable ? unknown(NOT_SEEN) : undefined;
    const { capabilities, noNewPrivileges, pid } = manager;
    if (capabilities !== 0n) return fail(`process ${pid} has capabilities ${capabilities.toString(16)}`);
    if (!noNewPrivileges)
      return warn(
        `process ${pid} has no capabilities, but could gain some by running a setuid program, because NoNewPrivs is not set`,
      );
    return pass(`process ${pid} has no capabilities, and NoNewPrivs is set`);
  },
};
