/** Tests which algorithm a node balances a service with, and what it says about one that it lacks. */
import test from "ava";
import { missingAlgorithms, withAlgorithm } from "../../../src/agent/network/wanted/algorithms.js";
import { serviceRow } from "./rows.js";

const SERVICE = { id: "s1/n1", mark: 256, published: [], destinations: [] };
const NFTABLES = { loadBalancer: "nftables", algorithms: ["round-robin", "source-hash"] } as const;

for (const [asked, used, isMissing] of [
  [undefined, undefined, false],
  ["source-hash", "source-hash", false],
  ["least-connections", undefined, true],
  ["of-a-later-release", undefined, true],
] as const) {
  test(`nf_tables balances a service with the algorithm ${asked ?? "left out"} by ${used ?? "round robin"}`, (t) => {
    const rows = ["n1", "n2"].map((networkId) => serviceRow({ networkId, ...(asked && { algorithm: asked }) }));
    t.deepEqual(withAlgorithm(SERVICE, rows[0]!, NFTABLES.algorithms), {
      ...SERVICE,
      ...(used && { algorithm: used }),
    });
    t.deepEqual(
      missingAlgorithms(rows, NFTABLES).map(({ name, algorithm }) => [name, algorithm]),
      isMissing ? [["web", asked]] : [],
    );
  });
}
