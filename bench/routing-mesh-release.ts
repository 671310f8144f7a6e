/**
 * Compares the routing mesh with that of the previous release, on the real processor. Both clusters exist at once and
 * take turns, because this clock also counts what else the machine does. Usage: routing-mesh-release.js [ROUNDS]
 */
import { PREVIOUS_RELEASE } from "../src/model/nodes/levels.js";
import { releasedBuild } from "../test/cluster/released-build.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { ClusterMesh } from "./routing-mesh/cluster-mesh.js";
import { LEGEND, medians, ratios, TITLES } from "./routing-mesh/figures.js";
import { prepareHosts } from "./routing-mesh/mesh.js";
import { buildTraffic, type Call, measure, type Rates, whileStopped } from "./routing-mesh/traffic.js";
import { type Figure, printFigures } from "./table.js";

const PATHS = ["remote", "local", "vip"] as const;
const ROUNDS = Number(process.argv[2] ?? 21);
const LENGTH = 2;

buildTraffic();
const earlier = releasedBuild();
const clusters = [prepareHosts("mnew", PATHS), prepareHosts("mold", PATHS, earlier)];
const meshes = clusters.map((cluster) => new ClusterMesh(cluster, "tswarm"));
const remove = async () => void (await Promise.all(meshes.map((mesh) => mesh.remove())));
removeOnSignal({ remove });
try {
  for (const mesh of meshes) await mesh.begin();
  const figures: Figure[] = [];
  for (const path of PATHS) {
    const [ours, theirs] = inTurns(await Promise.all(meshes.map((mesh) => mesh.open(path))));
    figures.push(
      { what: `${TITLES[path]}: ${PREVIOUS_RELEASE}`, value: medians(theirs) },
      {
        what: `${TITLES[path]}: this build`,
        value: medians(ours),
        beside: `${ratios(ours, theirs)} of ${PREVIOUS_RELEASE}`,
      },
    );
  }
  console.log(`${ROUNDS} rounds. ${LEGEND}\n`);
  printFigures(figures);
} finally {
  await remove();
}

function inTurns(calls: readonly Call[]): readonly [Rates[], Rates[]] {
  const results: [Rates[], Rates[]] = [[], []];
  for (let round = 0; round < ROUNDS; round++) {
    // A stop for all rounds would outlast the heartbeats, and the managers would give their nodes up.
    whileStopped(clusters, () => {
      for (const side of round % 2 === 0 ? [0, 1] : [1, 0]) results[side]!.push(...measure(calls[side]!, 1, LENGTH));
    });
  }
  return results;
}
