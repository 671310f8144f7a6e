/** Parses the values of tswarmd's flags. A value that is not valid throws an error, which commander reports in one line. */

import { isIP } from "node:net";
import { InvalidArgumentError } from "commander";
import type { CredentialHelper } from "../agent/images/credential-helpers.js";
import { HELPER_NAME, isInScope } from "../model/images/registry-logins.js";
import type { Privilege } from "../model/labels/spec-labels.js";
import { DEFAULT_PORT, formatHostPort, parseHostPort } from "./addresses/choose.js";

/** Parses "HOST[:PORT][,HOST[:PORT]…]". @returns a "HOST:PORT" for each address, without duplicates */
export function managerAddresses(text: string): readonly string[] {
  const addresses = text.split(",").map((one) => managerAddress(one.trim()));
  if (addresses.includes(undefined)) throw new InvalidArgumentError("Must be a comma-separated list of HOST[:PORT].");
  return [...new Set(addresses as readonly string[])];
}

/** Parses a manager's address, and adds the default port if it has none. @returns "HOST:PORT"; undefined for a text that is not an address */
export function managerAddress(text: string): string | undefined {
  const parsed = parseHostPort(text);
  return parsed && formatHostPort(parsed.host, parsed.port ?? DEFAULT_PORT);
}

/** Accepts an ADDRESS or an INTERFACE, each with an optional port. Which address that means depends on the host and is decided later. */
export function hostPort(text: string): string {
  if (!parseHostPort(text)) throw new InvalidArgumentError("Must be ADDRESS[:PORT] or INTERFACE[:PORT].");
  return text;
}

/** Parses an ADDRESS:PORT of this host. */
export function addressAndPort(text: string): { readonly host: string; readonly port: number } {
  const { host = "", port } = parseHostPort(text) ?? {};
  if (isIP(host) === 0 || port === undefined) throw new InvalidArgumentError("Must be ADDRESS:PORT.");
  return { host, port };
}

/** Parses a list of DNS names. @returns them in lower case */
export function hostNames(text: string): readonly string[] {
  const names = text.split(",").map((name) => name.trim().toLowerCase());
  if (names.every((name) => /^[a-z0-9][a-z0-9._-]{0,252}$/.test(name))) return names;
  throw new InvalidArgumentError("Must be a comma-separated list of host names, without ports.");
}

/** Parses "REGISTRY[/PATH]=NAME". @param earlier the values of the flag so far */
export function credentialHelpers(
  text: string,
  earlier: readonly CredentialHelper[] = [],
): readonly CredentialHelper[] {
  const [scope = "", name = "", ...rest] = text.split("=");
  if (!isInScope(`${scope}/image`, scope) || !HELPER_NAME.test(name) || rest.length > 0)
    throw new InvalidArgumentError("Must be REGISTRY[/PATH]=NAME, such as gcr.io/team=gcr for docker-credential-gcr.");
  if (earlier.some((one) => one.scope === scope)) throw new InvalidArgumentError(`${scope} has a helper already.`);
  return [...earlier, { scope, name }];
}

/** Returns a parser for whole numbers within limits. */
export function integerInRange(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (!/^\d+$/.test(text) || value < min || value > max)
      throw new InvalidArgumentError(`Must be an integer between ${min} and ${max}.`);
    return value;
  };
}

/** Parses a timeout of conntrack and IPVS. The kernel counts it in ticks, of which 2^31 last 24 days at 1000 Hz. */
export function timeoutSeconds(text: string): number {
  if (/^\d+$/.test(text) && Number(text) >= 10 && Number(text) <= 24 * 86_400) return Number(text);
  throw new InvalidArgumentError("Must be a number of seconds between 10 and 2073600 (24 days).");
}

export function heartbeatSeconds(text: string): number {
  const seconds = Number(text);
  if (!(seconds >= 0.1 && seconds <= 3600)) throw new InvalidArgumentError("Must be between 0.1 and 3600 seconds.");
  return seconds;
}

export const PRIVILEGES: readonly Privilege[] = ["privileged", "devices", "gpus"];

/** Parses a list of privileges, such as "devices,gpus". */
export function privileges(text: string): readonly Privilege[] {
  return text.split(",").map((word) => {
    const found = PRIVILEGES.find((one) => one === word.trim());
    if (found === undefined)
      throw new InvalidArgumentError(`Must be a comma-separated list of: ${PRIVILEGES.join(", ")}.`);
    return found;
  });
}

/** Lets a flag that takes a list be repeated: each use adds its entries to those of the earlier ones. */
export function joined<Entry>(
  parse: (text: string) => readonly Entry[],
): (text: string, earlier?: readonly Entry[]) => readonly Entry[] {
  return (text, earlier = []) => [...new Set([...earlier, ...parse(text)])];
}
