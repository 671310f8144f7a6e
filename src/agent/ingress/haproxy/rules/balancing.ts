/**
 * Applies a service's load-balancing algorithm. HAProxy's own hashing depends on the order or the numbers of the servers, which differ between nodes.
 * So the hash of a client picks a bucket, and the map of clients has a server for each `BUCKET@BACKEND`. This module is pure.
 */
import { createHash } from "node:crypto";
import type { Paths } from "../paths.js";
import { serverOfName } from "../servers.js";
import { CLIENT_VARIABLE } from "./client.js";

const BUCKETS = 512;
/** The high bits of the hash. Its low bits choose among the services that share a route. */
const BUCKET = `var(${CLIENT_VARIABLE}),crc32(1),div(${2 ** 32 / BUCKETS})`;

export function balancingRules(algorithm: string, paths: Paths): string[] {
  if (algorithm === "least-connections") return ["balance leastconn"];
  if (algorithm !== "source-hash") return [];
  return [
    // HAProxy 2.4.0 does not take be_name here.
    "http-request set-var(txn.backend) var(txn.route),field(1,:)",
    `use-server %[${BUCKET},concat(@,txn.backend),map_str(${paths.maps.clients})] if TRUE`,
  ];
}

/** Each bucket goes to the task that draws the highest number for it, so a task that comes or goes moves no client between the others. */
export function bucketEntries(backend: string, servers: readonly string[]): [key: string, server: string][] {
  const winners: [string, string][] = [];
  const highest = new Float64Array(BUCKETS).fill(-1);
  for (const server of servers.toSorted()) {
    const draws = createHash("shake128", { outputLength: BUCKETS * 4 })
      .update(serverOfName(server).taskId)
      .digest();
    for (let bucket = 0; bucket < BUCKETS; bucket++) {
      const draw = draws.readUInt32BE(bucket * 4);
      if (draw <= highest[bucket]!) continue;
      highest[bucket] = draw;
      winners[bucket] = [`${bucket}@${backend}`, server];
    }
  }
  return winners;
}
