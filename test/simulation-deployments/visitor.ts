/** Sends a visitor's request by the proxy's rules of rotation. */
import { isInRotation } from "../../src/model/ingress/check-results.js";
import type { Host } from "./host.js";

const UNAVAILABLE = 503;

/** Asks every task that the proxy may choose. @param service its name in the file @returns the worst status */
export function visit(hosts: readonly Host[], service: string): number {
  const servers = hosts
    .flatMap(({ servers, programs }) => servers.map((server) => ({ ...server, programs })))
    .filter(({ process, programs }) => process.service === service && programs.listens(process));
  const all = servers.flatMap(({ checks }) => checks.results);
  const statuses = servers
    .filter(({ checks }) => checks.results.every((result) => isInRotation(result, all)))
    .map(({ process, programs, checks }) => {
      const status = programs.answer(process, { path: "/", isCheck: false }) ?? UNAVAILABLE;
      if (status >= 500) checks.suspect();
      return status;
    });
  return statuses.length > 0 ? Math.max(...statuses) : UNAVAILABLE;
}
