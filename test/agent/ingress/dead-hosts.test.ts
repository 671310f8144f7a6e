/** Which connections end when a host dies. */
import test from "ava";
import type { PathStatus } from "../../../src/agent/gossip/paths/path-monitor.js";
import { DEAD_AFTER_MS, DeadHosts, type DeadHostsOptions } from "../../../src/agent/ingress/dead-hosts.js";
import { endpoint } from "../network/rows.js";

test("connections end once for each outage, when it has lasted and the host does not answer again", (t) => {
  const rows = [endpoint({ id: "a/n1", nodeId: "far", address: "10.0.1.4" })];
  let paths: ReturnType<DeadHostsOptions["paths"]> = [];
  let ended: readonly string[] = [];
  const endConnections = (addresses: ReadonlySet<string>): number => {
    ended = [...addresses];
    return 0;
  };
  const hosts = new DeadHosts({ paths: () => paths, endConnections, log: () => {} });
  const look = (state: PathStatus["state"], ageMs: number, unreachable = rows): readonly string[] => {
    paths = [{ nodeId: "far", state, ageMs }];
    ended = [];
    hosts.look(unreachable);
    return ended;
  };
  t.deepEqual(look("unreachable", DEAD_AFTER_MS - 1), []);
  t.deepEqual(look("recovering", DEAD_AFTER_MS), []);
  t.deepEqual(look("unreachable", DEAD_AFTER_MS, []), [], "another kind of path is broken");
  t.deepEqual(look("unreachable", DEAD_AFTER_MS), ["10.0.1.4"]);
  t.deepEqual(look("unreachable", 2 * DEAD_AFTER_MS), []);
  t.deepEqual(look("reachable", 0, []), []);
  t.deepEqual(look("unreachable", DEAD_AFTER_MS), ["10.0.1.4"]);
});
