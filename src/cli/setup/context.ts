/** Chooses the context that setup saves. Pure. */
import type { SshSocket } from "../../client/socket-address.js";
import { type SshHost, sshUrl } from "../../client/ssh/host.js";
import { addressesOf, type Contexts, DEFAULT_CONTEXT } from "../context/contexts.js";
import { UsageError } from "../failure.js";
import { parseSocketAddress } from "../socket-address.js";

export interface ChosenContext {
  readonly name: string;
  /** Managers that the context has already, and that were not named this time. */
  readonly kept: readonly SshSocket[];
}

/**
 * Takes the context that has one of the hosts, or else a new one. That of another cluster is never replaced.
 * @param hostname that of the first host, which gives a new context its name
 * @throws UsageError
 */
export function chooseContext(
  { contexts }: Contexts,
  hosts: readonly SshHost[],
  hostname: string,
  asked: string | undefined,
  isNew: boolean,
): ChosenContext {
  const named = hosts.map(sshUrl);
  const exists = (name: string) => Object.hasOwn(contexts, name);
  const isOwn = (name: string) => addressesOf(contexts[name]!).some((address) => named.includes(address));
  const others = (name: string) => addressesOf(contexts[name]!).filter((address) => !named.includes(address));
  // A context's further managers are not part of a cluster that is only being created.
  const fits = (name: string) => isOwn(name) && !(isNew && others(name).length > 0);
  const name = asked ?? Object.keys(contexts).find(fits);
  if (name !== undefined && exists(name)) {
    const sockets = others(name).map((address) => parseSocketAddress(address, `context ${name}`));
    if (fits(name)) return { name, kept: sockets.flatMap((socket) => (socket.kind === "ssh" ? socket.hosts : [])) };
    throw new UsageError(
      `--name: the context ${name} already exists, and points to other hosts; choose another name, or first run "tsctl context rm ${name}"`,
    );
  }
  if (name !== undefined) return { name, kept: [] };
  const base = /[a-zA-Z0-9][\w-]{0,49}/.exec(hostname)?.[0] ?? "cluster";
  let free = base;
  for (let number = 2; exists(free) || free === DEFAULT_CONTEXT; number++) free = `${base}-${number}`;
  return { name: free, kept: [] };
}
