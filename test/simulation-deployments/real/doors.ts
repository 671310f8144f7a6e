/** Tries a stack's protected path and its port with real requests. An answer that proves nothing is not reported. */
import { request } from "node:http";
import { connectTcp, openNamespace } from "../../../netns/index.js";
import type { Cluster } from "../../../scripts/fabric/cluster.js";
import type { Place } from "../application.js";
import type { Observer } from "../site.js";
import { HOSTS } from "../story.js";

export const VISITOR = "client";
const TIMEOUT_MS = 2000;

export async function tryPath(
  cluster: Cluster,
  { stack }: Place,
  passwords: readonly string[],
  observer: Observer,
): Promise<void> {
  const ask = (password?: string): Promise<number> =>
    get(cluster, VISITOR, cluster.host(HOSTS[0]!).address, 80, {
      host: `${stack}.test`,
      ...(password && { authorization: `Basic ${btoa(`ada:${password}`)}` }),
    });
  const anonymous = await ask();
  const result = ({ 200: "admitted", 401: "refused", 404: "absent" } as const)[anonymous];
  if (!result) return;
  observer.tried("path", result);
  for (const password of passwords) {
    const status = result === "refused" ? await ask(password) : undefined;
    if (status === undefined) observer.tried(`password ${password}`, "absent");
    else if (status === 401) observer.tried(`password ${password}`, "refused");
    else if (status === 200 && (await ask()) === 401) observer.tried(`password ${password}`, "admitted");
  }
}

export async function tryPort(cluster: Cluster, { port }: Place, observer: Observer): Promise<void> {
  const answers = async (from: string, address: string): Promise<boolean> =>
    (await get(cluster, from, address, port)) === 200;
  const results = await Promise.all(
    HOSTS.map(async (host) => {
      // A port that is open answers one of two attempts, unless its task has come or gone in between.
      for (let attempt = 0; attempt < 2; attempt++) {
        if (await answers(VISITOR, cluster.host(host).address)) return "admitted";
        if (!(await answers(host, "127.0.0.1"))) return undefined;
      }
      return "refused";
    }),
  );
  const result = (["admitted", "refused"] as const).find((one) => results.includes(one));
  if (result) observer.tried("port", result);
}

/** @returns the status of the answer; 0 without one */
function get(
  cluster: Cluster,
  from: string,
  address: string,
  port: number,
  headers: Record<string, string> = {},
): Promise<number> {
  using namespace = openNamespace(cluster.host(from).namespace);
  const socket = connectTcp(namespace, { address, port });
  return new Promise<number>((resolve) => {
    request({ createConnection: () => socket, path: "/admin", headers, signal: AbortSignal.timeout(TIMEOUT_MS) })
      .on("response", ({ statusCode = 0 }) => resolve(statusCode))
      .on("error", () => resolve(0))
      .end();
  }).finally(() => socket.destroy());
}
