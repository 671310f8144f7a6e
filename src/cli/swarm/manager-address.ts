import { formatSocketAddress } from "../../client/socket-address.js";
import { UsageError } from "../failure.js";
import { parseSocketAddress } from "../socket-address.js";

/** The default port of managers, the same as in Docker Swarm. */
const DEFAULT_PORT = 2377;
/** A sanity limit on the addresses to join, far above the number of managers in a real cluster. */
const MAX_MANAGERS = 100;
/** Matches a label that is too long for a host name, where 63 characters are the limit (RFC 1035); join tokens are that long. */
const LONG_LABEL = /[^.]{64}/;

/**
 * Reads the managers to join: one or several, which may be separated by commas; the default port is 2377.
 * @returns HOST:PORT each
 * @throws UsageError
 */
export function parseManagers(args: readonly string[]): string[] {
  const texts = args.flatMap((arg) => arg.split(",")).map((text) => text.trim());
  if (texts.length > MAX_MANAGERS) throw new UsageError(`more than ${MAX_MANAGERS} managers`);
  return [...new Set(texts.map(parseManager))];
}

function parseManager(text: string): string {
  const withPort = /^(?:[^:[\]/\s]+|\[[^\]]*\])$/.test(text) ? `${text}:${DEFAULT_PORT}` : text;
  try {
    const address = parseSocketAddress(withPort, "HOST:PORT");
    if (address.kind === "tcp" && !LONG_LABEL.test(address.host)) return formatSocketAddress(address);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
  }
  // The text may be a token in the wrong place, so it is not repeated.
  throw new UsageError("the address to join is not a manager's HOST:PORT, such as 192.0.2.1:2377");
}
