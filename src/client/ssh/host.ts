import { isIPv6 } from "node:net";
import { quote } from "../../model/text/shell-quote.js";
import { ClientError } from "../../operations/failure.js";

/** A host as the user's ssh knows it. What is absent comes from ssh's own configuration. */
export interface SshHost {
  readonly user?: string;
  /** A name, an alias of ssh_config(5), or an address without brackets. */
  readonly host: string;
  readonly port?: number;
  /** The absolute paths of private keys, as `ssh -i` takes them. They are no part of the address. */
  readonly identityFiles?: readonly string[];
}

/** No part begins with "-" or has a character that is special to the shell, since ssh may put them into a ProxyCommand. */
const HOST = /^(?:ssh:\/\/)?(?:(\w[\w.@+-]*)@)?(?:(\w[\w.+-]*)|\[([\w:.%-]+)\])(?::(\d{1,5}))?\/?$/;

/** Reads `[ssh://][USER@]HOST[:PORT]`. @throws ClientError */
export function parseSshHost(text: string): SshHost {
  const bracketed = text.replace(/[^@/]+$/, (last) => (isIPv6(last) ? `[${last}]` : last));
  const [, user, name, address = "", digits] = HOST.exec(bracketed) ?? [];
  const port = Number(digits ?? 22);
  if ((name === undefined && !isIPv6(address)) || port < 1 || port > 65_535) {
    // A password must not be repeated.
    const shown = text.replace(/^((?:ssh:\/\/)?[^:/@]*):(?!\/\/).*@/, "$1:…@");
    throw new ClientError(`"${shown}" is not an SSH address; write ssh://[USER@]HOST[:PORT]`);
  }
  return { ...(user ? { user } : {}), host: name ?? address, ...(digits ? { port } : {}) };
}

/** Returns `[USER@]HOST[:PORT]`. */
export function formatSshHost({ user, host, port }: SshHost): string {
  return `${user ? `${user}@` : ""}${isIPv6(host) ? `[${host}]` : host}${port ? `:${port}` : ""}`;
}

/** Returns the address as contexts and --socket take it. */
export function sshUrl(host: SshHost): string {
  return `ssh://${formatSshHost(host)}`;
}

/** Returns the arguments that name the host to ssh. */
export function sshDestination({ user, host, port, identityFiles = [] }: SshHost): string[] {
  const keys = identityFiles.flatMap((file) => ["-i", file]);
  return [...keys, ...(port ? ["-p", String(port)] : []), user ? `${user}@${host}` : host];
}

/** Returns the command with which a person logs in to the host. */
export function sshCommand(host: SshHost): string {
  return ["ssh", ...sshDestination(host)].map(quote).join(" ");
}
