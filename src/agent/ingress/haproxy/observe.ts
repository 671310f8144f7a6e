/** Reads the state of HAProxy's worker through its run-time API. */

import type { RequestCounts } from "../../../api/generated/tswarm/v1/ingress.js";
import { getOrAdd } from "../../../async/get-or-add.js";
import { oneLine } from "../../../log/one-line.js";
import type { ApiSession } from "./api-session.js";
import { HaproxyError } from "./haproxy-error.js";
import type { Entries } from "./layout.js";
import { MAP_NAMES, type MapName, type Paths } from "./paths.js";
import type { RetiredServer, Served } from "./plan.js";
import type { Successes } from "./request-ledger.js";
import { isFallback, isManaged, isSlot, serverOfName } from "./servers.js";

export interface Worker {
  /** Another worker has another id. In a PID namespace, a process id alone comes again at each start. */
  readonly id: string;
  readonly version: string;
  /** The digest of its configuration. */
  readonly template: string;
  /** Whether it has been told to leave, and passes new requests on. */
  readonly isStopping: boolean;
}

type Row = Readonly<Record<string, string | undefined>>;

export async function observeWorker(session: ApiSession): Promise<Worker> {
  const info = await session.ask("show info");
  const field = (name: string): string => new RegExp(`^${name}: (.*)$`, "m").exec(info)?.[1] ?? "";
  const version = /^\d+\.\d+(?:\.\d+)?/.exec(field("Version"))?.[0];
  if (version === undefined) throw new HaproxyError(`HAProxy does not tell its version: ${oneLine(info)}`);
  const id = `${field("Pid")}@${field("Start_time_sec")}`;
  return { id, version, template: field("description"), isStopping: field("Stopping") === "1" };
}

export async function observe(session: ApiSession, paths: Paths): Promise<Served> {
  const maps = {} as Record<MapName, Entries>;
  for (const name of MAP_NAMES) maps[name] = await observeMap(session, paths.maps[name]);
  const servers = new Map<string, Set<string>>();
  const retired = new Set<string>();
  for (const row of await serverRows(session)) {
    if (isActive(row)) getOrAdd(servers, row.be_name ?? "", () => new Set()).add(row.srv_name ?? "");
    else retired.add(`${row.be_name}/${row.srv_name}`);
  }
  const names = (await session.ask("show backend")).split("\n").filter(isManaged);
  const backends = new Map(names.filter((name) => !isSlot(name)).map((name) => [name, true]));
  const poolSize = names.length - backends.size;
  return { poolSize, backends, maps, servers, retired, ...(await observeCertificates(session, paths)) };
}

/** @param settleSeconds how long a server is in maintenance before it counts as settled */
export async function observeRetired(session: ApiSession, settleSeconds: number): Promise<RetiredServer[]> {
  const rows = (await serverRows(session)).filter((row) => !isActive(row));
  if (rows.length === 0) return [];
  const unused = new Set(
    rowsOf(await session.ask("show servers conn"), " ")
      .filter((row) => row.used_cur === "0" && row.idle_cur === "0")
      .map((row) => row["bkname/svname"]),
  );
  return rows.map((row) => {
    const server = `${row.be_name}/${row.srv_name}`;
    const isSettled = Number(row.srv_time_since_last_change) >= settleSeconds;
    return { server, isSettled, hasConnections: !unused.has(server) };
  });
}

/** By backend, since the worker started. */
export interface Counters {
  /** HAProxy counts a request when it has ended with a status. */
  readonly counts: Map<string, RequestCounts>;
  /** The requests that have ended without one. */
  readonly unanswered: Map<string, number>;
  readonly hasOpenRequests: boolean;
}

export async function observeCounters(session: ApiSession): Promise<Counters> {
  const rows = rowsOf(await session.ask("show stat -1 2 -1"), ",").filter((row) => isManaged(row.pxname ?? ""));
  const count = (text: string | undefined): number => Number(text) || 0;
  const byBackend = <Value>(read: (row: Row) => Value) => new Map(rows.map((row) => [row.pxname ?? "", read(row)]));
  return {
    counts: byBackend((row) => ({
      requests: count(row.req_tot),
      clientErrors: count(row.hrsp_4xx),
      serverErrors: count(row.hrsp_5xx),
    })),
    unanswered: byBackend((row) => Math.max(0, count(row.stot) - count(row.scur) - count(row.req_tot))),
    hasOpenRequests: rows.some((row) => count(row.scur) > 0),
  };
}

export interface ServerCounters {
  readonly successes: Successes;
  /** The requests that have got a server error, or no answer so far, by task id. */
  readonly unserved: ReadonlyMap<string, number>;
}

/** Unlike a backend, a server counts only its own responses, and when they begin. So a stream that ends during an outage is no success. */
export async function observeServers(session: ApiSession): Promise<ServerCounters> {
  const successes: Record<string, Record<string, number>> = {};
  const unserved = new Map<string, number>();
  const columns = ["pxname", "svname", "stot", "hrsp_1xx", "hrsp_2xx", "hrsp_3xx", "hrsp_4xx"];
  for (const { pxname = "", svname = "", ...row } of rowsOf(await session.ask("show stat -1 4 -1"), ",", columns)) {
    // The page of a fallback does not end an outage.
    if (!isManaged(pxname) || isFallback(pxname)) continue;
    const count = Number(row.hrsp_1xx) + Number(row.hrsp_2xx) + Number(row.hrsp_3xx);
    const { taskId } = serverOfName(svname);
    unserved.set(taskId, (unserved.get(taskId) ?? 0) + Number(row.stot) - count - Number(row.hrsp_4xx));
    if (!(count > 0)) continue;
    successes[pxname] ??= {};
    successes[pxname][svname] = count;
  }
  return { successes, unserved };
}

export async function observeMap(session: ApiSession, path: string): Promise<Entries> {
  const reply = await session.ask(`show map ${path}`);
  return new Map([...reply.matchAll(/^0x[0-9a-f]+ (\S+) (.*)$/gm)].map(([, key = "", value = ""]) => [key, value]));
}

async function observeCertificates(
  session: ApiSession,
  paths: Paths,
): Promise<Pick<Served, "certificates" | "unlisted" | "uncommitted">> {
  const namesIn = (reply: string, mark = ""): string[] => {
    const start = `${mark}${paths.certificates}/`;
    const lines = reply.split("\n").filter((line) => line.startsWith(start));
    return lines.map((line) => line.slice(start.length).replace(/ .*/, ""));
  };
  const listed = namesIn(await session.ask(`show ssl crt-list ${paths.certificateList}`));
  const certificates = new Map(listed.map((name) => [name, true]));
  const loaded = await session.ask("show ssl cert");
  const unlisted = namesIn(loaded).filter((name) => !certificates.has(name));
  return { certificates, unlisted, uncommitted: namesIn(loaded, "*")[0] };
}

async function serverRows(session: ApiSession): Promise<Row[]> {
  return rowsOf(await session.ask("show servers state"), " ").filter((row) => isManaged(row.be_name ?? ""));
}

/** The flags are those of maintenance and draining, but for 0x04, which only remembers that the server was added as disabled. */
function isActive(row: Row): boolean {
  return (Number(row.srv_admin_state) & ~0x04) === 0;
}

/** Reads a table whose header is the line that begins with "# ". @param wanted by default all columns */
function rowsOf(reply: string, separator: string, wanted?: readonly string[]): Row[] {
  const lines = reply.split("\n");
  const start = lines.findIndex((line) => line.startsWith("# "));
  const names = lines[start]?.slice(2).split(separator);
  if (names === undefined) throw new HaproxyError(`HAProxy answers with no table: ${oneLine(reply)}`);
  const columns = [...names.entries()].filter(([, name]) => wanted?.includes(name) ?? true);
  return lines.slice(start + 1).map((line) => {
    const values = line.split(separator);
    return Object.fromEntries(columns.map(([index, name]) => [name, values[index]]));
  });
}
