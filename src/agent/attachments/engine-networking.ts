/** Reads from the kernel what an engine has set up for a container. The engine itself answers nothing about a container that it is starting. */

import { closeSync, openSync, readFileSync } from "node:fs";
import { AF_INET } from "../../../native-bindings/libc.js";
import { RouteSocket } from "../../../native-bindings/route/index.js";
import { inNamespace } from "../../../netns/index.js";
import { NAMESPACE_FOLDER } from "../../../netns/namespace.js";
import { MAIN_TABLE } from "../../../overlay/expected-objects.js";
import { OWN_LINK_GROUP } from "../../../overlay/names.js";
import { unescapeMountPath } from "../../host/cgroup-hierarchies.js";
import { DNS_PORT } from "../dns/constants.js";
import { LISTENING } from "../network/kernel/listening-ports.js";
import type { EngineNetworking } from "../network/local-task.js";

/** The kinds of links that the engine's network drivers put into containers. */
const ENGINE_LINKS: readonly string[] = ["veth", "macvlan", "ipvlan"];
/** 127.0.0.11 in the kernel's tables of sockets. */
const RESOLVER_HEX = "0B00007F";

/**
 * Observes a container's namespace.
 * @param before the last result for the same namespace
 * @throws Error when no namespace is mounted at the path
 */
export function engineNetworking(namespacePath: string, before: EngineNetworking | undefined): EngineNetworking {
  const fd = openSync(namespacePath, "r");
  try {
    return inNamespace(fd, () => {
      using socket = RouteSocket.open();
      const links = socket.links().filter(({ kind, group }) => ENGINE_LINKS.includes(kind) && group !== OWN_LINK_GROUP);
      const hasGateway = socket
        .routes({ family: AF_INET, table: MAIN_TABLE })
        .some(
          ({ destination, linkIndex }) => destination === "0.0.0.0/0" && links.some(({ index }) => index === linkIndex),
        );
      const udp = resolverPort("udp");
      // The table of TCP sockets takes long to read on a busy host.
      const tcp = udp && (udp === before?.resolver?.udp ? before.resolver.tcp : resolverPort("tcp"));
      const hasLinks = links.length > 0 || before?.hasLinks === true;
      return { hasLinks, hasGateway, ...(udp && tcp ? { resolver: { udp, tcp } } : {}) };
    });
  } finally {
    closeSync(fd);
  }
}

/** Returns the port at which another resolver than ours listens at 127.0.0.11 in the thread's namespace. */
function resolverPort(protocol: "tcp" | "udp"): number | undefined {
  const table = readFileSync(`/proc/thread-self/net/${protocol}`, "utf8");
  const line = new RegExp(`^ *\\d+: ${RESOLVER_HEX}:(\\w+) \\S+ ${LISTENING[protocol]} `, "gm");
  return [...table.matchAll(line)].map(([, port]) => Number.parseInt(port!, 16)).find((port) => port !== DNS_PORT);
}

/**
 * Finds where an engine has mounted a namespace. The agent cannot open it in /proc, because it lacks CAP_SYS_PTRACE.
 * @param name as /proc/PID/ns/net links to it, "net:[4026532000]"
 * @param mountInfo in the format of proc_pid_mountinfo(5)
 */
export function mountOfNamespace(
  name: string,
  mountInfo: string = readFileSync("/proc/self/mountinfo", "utf8"),
): string | undefined {
  const paths = mountInfo.split("\n").flatMap((line) => {
    const [, , , root, path] = line.split(" ");
    return root === name && !path!.startsWith(`${NAMESPACE_FOLDER}/`) ? [path!] : [];
  });
  return paths.map(unescapeMountPath)[0];
}
