/** Writes the text of a task's /etc/resolv.conf and /etc/hosts. */
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { withGateway } from "../../model/network/extra-hosts.js";
import { readWorkload } from "../../model/workload.js";
import { RESOLVER_ADDRESS } from "../dns/constants.js";
import type { ResolverConfig } from "../dns/resolv-conf.js";

/** The address by which Debian lets a host resolve its own name without a network. */
export const OWN_LOOPBACK = "127.0.1.1";

/** Returns the text of resolv.conf. As in Docker, each list comes whole from the service, or else from the engine, or else from the host. */
export function resolvConf(task: Task, host?: ResolverConfig, engine?: ResolverConfig): string {
  const sources = [readWorkload(task.spec).settings.dns, engine, host];
  const listOf = (name: keyof ResolverConfig) => sources.find((source) => source?.[name].length)?.[name] ?? [];
  // A single "." says that nothing is to be appended to names.
  const search = listOf("search").filter((domain) => domain !== ".");
  const options = listOf("options");
  const lines = [`nameserver ${RESOLVER_ADDRESS}`];
  if (search.length > 0) lines.push(`search ${search.join(" ")}`);
  // Docker also sets ndots:0: a name without a dot is first looked up as it is.
  lines.push(
    `options ${[...(options.some((option) => option.startsWith("ndots:")) ? [] : ["ndots:0"]), ...options].join(" ")}`,
  );
  return `${lines.join("\n")}\n`;
}

/**
 * Returns the text of the hosts file.
 * @param addresses the task's own, of either family
 * @param nodeAddress what `host-gateway` stands for
 */
export function hostsFile(task: Task, hostname: string, addresses: readonly string[], nodeAddress = ""): string {
  const lines = [
    "127.0.0.1\tlocalhost",
    "::1\tlocalhost ip6-localhost ip6-loopback",
    ...readWorkload(task.spec).settings.hosts.map((line) => withGateway(line, nodeAddress)),
    ...addresses.map((address) => `${address}\t${hostname}`),
  ];
  return `${lines.join("\n")}\n`;
}

/** Begins each line of the engine's resolv.conf that ours has replaced. */
const REPLACED = "#engine:";
/** Matches our text above those lines, with nothing that the container has added. */
const UNEDITED = /^nameserver 127\.0\.0\.11\n(?:search .*\n)?(?:options .*\n)?(?:#engine:.*\n)+$/;

/**
 * Returns the text of a resolv.conf that the engine has written. It stays if it names the resolver's address already. Otherwise it is kept as
 * comments below ours, from which it is restored exactly: an engine stops updating a file that differs from what it wrote.
 * What the container has changed stays too.
 * @param ours undefined to restore the engine's text
 * @param isOfEngine whether a text without such comments is the engine's
 */
export function sharedResolvConf(present: string, ours: string | undefined, isOfEngine = true): string {
  const lines = present.split("\n");
  const replaced = lines.filter((line) => line.startsWith(REPLACED));
  if (ours === undefined) {
    return UNEDITED.test(present) ? replaced.map((line) => line.slice(REPLACED.length)).join("\n") : present;
  }
  if (replaced.length > 0 || !isOfEngine || lines.includes(`nameserver ${RESOLVER_ADDRESS}`)) return present;
  return ours + lines.map((line) => `${REPLACED}${line}\n`).join("");
}
