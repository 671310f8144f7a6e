/** Looks up the names that a running task's list gains, so that connections to their addresses outlive the change. */
import { setTimeout as sleep } from "node:timers/promises";
import { listedNames } from "../../model/network/listed-names.js";
import { isWildcard } from "../../model/network/name-patterns.js";
import { destinationList, type TaskLists } from "../../model/network/task-allow-lists.js";
import { CLASS_IN, FLAG_TRUNCATED, TYPE } from "./constants.js";
import { encodeName } from "./name.js";
import { type Query, readQuery } from "./query.js";
import type { DnsTransport } from "./resolver.js";

/** A narrower list must not wait long for a name server that is down. */
const LIMIT_MS = 5000;
const NAMES_AT_ONCE = 16;
/** The header of a query with one question, which asks for recursion. */
const HEADER = Buffer.of(0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0);

/** A wildcard names nothing that could be asked for. */
export function newNames(before: TaskLists, after: TaskLists): readonly string[] {
  const known = listedNames(destinationList(before));
  return listedNames(destinationList(after)).filter((name) => !known.includes(name) && !isWildcard(name));
}

/** @param ask sends a query, and allows the addresses of its answer */
export async function lookUpAll(
  names: readonly string[],
  ask: (query: Query, transport: DnsTransport) => Promise<Buffer>,
): Promise<void> {
  const lookUp = async (name: string, type: number): Promise<void> => {
    const query = readQuery(Buffer.concat([HEADER, encodeName(name), Buffer.of(0, type, 0, CLASS_IN)])) as Query;
    const response = await ask(query, "udp");
    if ((response.readUInt16BE(2) & FLAG_TRUNCATED) !== 0) await ask(query, "tcp");
  };
  const waiting = [...names];
  const work = async (): Promise<void> => {
    for (let name = waiting.pop(); name !== undefined; name = waiting.pop()) {
      await Promise.all([lookUp(name, TYPE.A), lookUp(name, TYPE.AAAA)]);
    }
  };
  await Promise.race([
    Promise.all(Array.from({ length: NAMES_AT_ONCE }, work)),
    sleep(LIMIT_MS, undefined, { ref: false }),
  ]);
  waiting.length = 0;
}
