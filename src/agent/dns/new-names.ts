/** Looks up the names that a running task's list gains, so that connections to their addresses outlive the change. */
import { setTimeout as sleep } from "node:timers/promises";
import { listedNames } from "../../model/network/listed-names.js";
import { isWildcard } from "../../model/network/name-patterns.js";
import { destinationList, type TaskLists } from "../../model/network/task-allow-lists.js";
import { CLASS_IN, FLAG_TRUNCATED, RCODE, TYPE } from "./constants.js";
import { encodeName } from "./name.js";
import { type Query, readQuery } from "./query.js";
import type { DnsTransport } from "./resolver.js";

/** A narrower list must not wait long for a name server that is down. */
const LIMIT_MS = 5000;
const NAMES_AT_ONCE = 16;
/** These take about an hour. */
const RETRIES = { firstMs: 1000, maxMs: 15_000, count: 240 } as const;
/** The header of a query with one question, which asks for recursion. */
const HEADER = Buffer.of(0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0);

/** A wildcard names nothing that could be asked for. */
export function newNames(before: TaskLists, after: TaskLists): readonly string[] {
  const known = listedNames(destinationList(before));
  return listedNames(destinationList(after)).filter((name) => !known.includes(name) && !isWildcard(name));
}

/** Sends a query, and allows the addresses of its answer. */
type Ask = (query: Query, transport: DnsTransport) => Promise<Buffer>;

/**
 * Goes on asking for names that got no answer, since a program that knows their addresses may never ask again.
 * @param isListed whether the task still runs, and has a name in its list
 */
export async function retryLookUps(
  names: readonly string[],
  ask: Ask,
  isListed: (name: string) => boolean,
): Promise<void> {
  let left = names;
  for (let tries = 0; left.length > 0 && tries < RETRIES.count; tries++) {
    await sleep(Math.min(RETRIES.firstMs * 2 ** tries, RETRIES.maxMs), undefined, { ref: false });
    left = await lookUpAll(left.filter(isListed), ask);
  }
}

/** @returns the names for which no server has answered in time */
export async function lookUpAll(names: readonly string[], ask: Ask): Promise<readonly string[]> {
  const isAnswered = async (name: string, type: number): Promise<boolean> => {
    const query = readQuery(Buffer.concat([HEADER, encodeName(name), Buffer.of(0, type, 0, CLASS_IN)])) as Query;
    const first = await ask(query, "udp");
    const response = (first.readUInt16BE(2) & FLAG_TRUNCATED) === 0 ? first : await ask(query, "tcp");
    const rcode = response.readUInt16BE(2) & 0xf;
    return rcode === RCODE.NOERROR || rcode === RCODE.NXDOMAIN;
  };
  const [waiting, unanswered] = [[...names], new Set(names)];
  const work = async (): Promise<void> => {
    for (let name = waiting.pop(); name !== undefined; name = waiting.pop()) {
      const answers = await Promise.all([isAnswered(name, TYPE.A), isAnswered(name, TYPE.AAAA)]);
      if (!answers.includes(false)) unanswered.delete(name);
    }
  };
  await Promise.race([
    Promise.all(Array.from({ length: NAMES_AT_ONCE }, work)),
    sleep(LIMIT_MS, undefined, { ref: false }),
  ]);
  waiting.length = 0;
  return [...unanswered];
}
