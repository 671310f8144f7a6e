/** Decides which addresses a context tries besides the typed ones. This module is pure. */
import { formatSocketAddress } from "../../client/socket-address.js";
import { UsageError } from "../failure.js";
import { parseSocketAddress } from "../socket-address.js";
import { addressesOf, type Context } from "./contexts.js";

/** Each address that does not answer costs a command five seconds, and few clusters have more managers. */
const MAX_LEARNED = 7;

/** Only a context with a certificate for HOST:PORT can verify that a server is a manager of its cluster. */
export function canLearn(context: Context): boolean {
  return context.certificate !== undefined && addressesOf(context).every((one) => hostAndPort(one) !== undefined);
}

/** Returns the learned addresses that a context may use. */
export function learnedOf(context: Context): readonly string[] {
  return usableAddresses(context, Array.isArray(context.learned) ? context.learned : []);
}

/** Keeps those of some addresses that have the form HOST:PORT, and that the context does not have as typed ones. */
export function usableAddresses(context: Context, addresses: readonly unknown[]): readonly string[] {
  if (!canLearn(context)) return [];
  const typed = addressesOf(context).map(hostAndPort);
  const others = addresses.flatMap((one) => hostAndPort(one) ?? []).filter((one) => !typed.includes(one));
  // A manager that listens on all of its addresses may report this one, which would mean the client's own machine.
  const specific = others.filter((one) => !/^(0\.0\.0\.0|\[::\]):/.test(one));
  return [...new Set(specific)].sort().slice(0, MAX_LEARNED);
}

function hostAndPort(text: unknown): string | undefined {
  if (typeof text !== "string") return undefined;
  try {
    const address = parseSocketAddress(text, "");
    return address.kind === "tcp" && !address.fallbacks ? formatSocketAddress(address) : undefined;
  } catch (error) {
    if (error instanceof UsageError) return undefined;
    throw error;
  }
}
