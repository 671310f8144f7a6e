/** Reads the argument TO:PORT. The module is pure. */
import { isIP, isIPv6 } from "node:net";
import { canonicalIp } from "../../../model/network/address.js";
import { UsageError } from "../../failure.js";

export interface Destination {
  /** A name, or an address in its canonical form. */
  readonly host: string;
  readonly port: number;
}

const MAX_PORT = 65_535;
const HOST_NAME = /^(?=.{1,253}$)[\w-]{1,63}(?:\.[\w-]{1,63})*\.?$/;
const DEFAULT_PORTS: Readonly<Record<string, string>> = { "http:": "80", "https:": "443" };

/** @throws UsageError */
export function parseDestination(text: string): Destination {
  // A URL may hold a password, so it is not repeated.
  if (text.includes("://")) {
    const url = URL.canParse(text) ? new URL(text) : undefined;
    const plain = url?.hostname ? `${url.hostname}:${url.port || DEFAULT_PORTS[url.protocol] || "PORT"}` : "HOST:PORT";
    throw new UsageError(`the destination cannot be a URL; write ${plain}`);
  }
  const refuse = (problem: string) => new UsageError(`invalid destination ${JSON.stringify(text)}: ${problem}`);
  const [, bracketed, name, port, protocol = "tcp"] = /^(?:\[(.*)\]|([^:]*)):([^:/]+)(?:\/(\w+))?$/.exec(text) ?? [];
  const host = bracketed ?? name;
  if (host === undefined) {
    const isBare = /^[^[].*:.*:|^::/.test(text);
    throw refuse(isBare ? "write an IPv6 address in brackets, as in [::1]:80" : "write HOST:PORT, as in db:5432");
  }
  if (!/^\d+$/.test(port!) || Number(port) < 1 || Number(port) > MAX_PORT) {
    throw refuse(`the port must be a number from 1 to ${MAX_PORT}`);
  }
  if (protocol !== "tcp")
    throw refuse(
      "only TCP ports can be checked; a check of another protocol would have to send data to the application",
    );
  const address = isIP(host) === 0 ? "" : canonicalIp(host).replace(/^::ffff:(?=.*\.)/, "");
  const isValid = bracketed === undefined ? address !== "" || isName(host) : isIPv6(host) && address !== "";
  if (!isValid) throw refuse("the host is neither a name nor an IP address");
  return { host: address || host, port: Number(port) };
}

function isName(text: string): boolean {
  return HOST_NAME.test(text) && !/^[\d.]+$/.test(text);
}
