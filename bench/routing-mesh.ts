/**
 * Compares the routing mesh and virtual IPs with Docker's, or with those of the previous release, on the real processor.
 * All clusters exist at once and take turns, because this clock also counts what else the machine does.
 * Usage: routing-mesh.js [docker] [release] [ROUNDS]
 */
import { chosenFirewallBackend } from "../scripts/fabric/engine-choice.js";
import { PREVIOUS_RELEASE } from "../src/model/nodes/levels.js";
import { releasedBuild } from "../test/cluster/released-build.js";
import { engineTitle } from "./engine-title.js";
import { removeOnSignal } from "./remove-on-signal.js";
import { ClusterMesh } from "./routing-mesh/cluster-mesh.js";
import { LEGEND, medians, quartiles, ratios, TITLES } from "./routing-mesh/figures.js";
import { prepareHosts } from "./routing-mesh/mesh.js";
import { buildTraffic, type Call, measure, type Rates, whileStopped } from "./routing-mesh/traffic.js";
import { type Figure, printFigures } from "./table.js";

const PATHS = ["remote", "local", "vip"] as const;
type Path = (typeof PATHS)[number];
const LENGTH = 2;
const DOCKER_TARGETS: Readonly<Record<Path, string>> = {
  remote: "1.1",
  local: "1.27 / 1.27 / 1.34 / 1.30",
  vip: "1.31 / 1.31 / 1.30 / 1.37",
};

interface Side {
  readonly name: string;
  readonly mesh: ClusterMesh;
  /** For this build's rates, relative to those of this side. */
  readonly targets?: Readonly<Record<Path, string>>;
}

const PEERS = {
  docker: (): Side => ({
    name: "Docker",
    mesh: new ClusterMesh(prepareHosts("mdock", PATHS), "docker"),
    targets: DOCKER_TARGETS,
  }),
  release: (): Side => ({
    name: PREVIOUS_RELEASE,
    mesh: new ClusterMesh(prepareHosts("mold", PATHS, releasedBuild()), "tswarm"),
  }),
};
type Peer = keyof typeof PEERS;

const { peers, rounds } = readArguments(process.argv.slice(2));
buildTraffic();
const sides: Side[] = [];
const remove = async (): Promise<void> => void (await Promise.all(sides.map(({ mesh }) => mesh.remove())));
removeOnSignal({ remove });
try {
  sides.push({ name: "this build", mesh: new ClusterMesh(prepareHosts("mnew", PATHS), "tswarm") });
  for (const peer of peers) sides.push(PEERS[peer]());
  for (const { mesh } of sides) await mesh.begin();
  const figures: Figure[] = [];
  for (const path of PATHS) figures.push(...(await compare(path)));
  console.log(`${engineTitle()}, ${rounds} rounds. ${LEGEND}\n`);
  printFigures(figures);
} finally {
  await remove();
}

function readArguments(words: readonly string[]): { readonly peers: readonly Peer[]; readonly rounds: number } {
  const named = (Object.keys(PEERS) as Peer[]).filter((peer) => words.includes(peer));
  const [count = "51", ...others] = words.filter((word) => !Object.hasOwn(PEERS, word));
  if (others.length > 0 || !/^[1-9]\d*$/.test(count)) {
    console.error('routing-mesh: the arguments are the peers "docker" and "release", and the number of rounds');
    process.exit(2);
  }
  if (named.length > 0) return { peers: named, rounds: Number(count) };
  // Docker's other back end needs IPVS. Without it, its ports never answer, and only its log says why.
  if (chosenFirewallBackend() === "nftables") return { peers: ["docker"], rounds: Number(count) };
  console.log("To compare with Docker, name 29.10 or later in TEST_ENGINE, and set TEST_FIREWALL_BACKEND=nftables.");
  return { peers: ["release"], rounds: Number(count) };
}

async function compare(path: Path): Promise<readonly Figure[]> {
  const [ours, ...others] = inTurns(await Promise.all(sides.map(({ mesh }) => mesh.open(path))));
  return [
    { what: TITLES[path], value: medians(ours!) },
    ...sides.slice(1).flatMap(({ name, targets }, index): Figure[] => [
      { what: `  ${name}`, value: medians(others[index]!) },
      {
        what: "  this build, relative to it",
        value: ratios(ours!, others[index]!),
        beside: targets && `target ≥ ${targets[path]}`,
      },
      { what: "  the quartiles of that ratio", value: quartiles(ours!, others[index]!) },
    ]),
  ];
}

function inTurns(calls: readonly Call[]): readonly (readonly Rates[])[] {
  const turns = calls.map((call) => ({ call, rates: [] as Rates[] }));
  const clusters = sides.map(({ mesh }) => mesh.cluster);
  for (let round = 0; round < rounds; round++) {
    // A stop for all rounds would outlast the heartbeats, and the managers would give their nodes up.
    whileStopped(clusters, () => {
      for (const { call, rates } of round % 2 === 0 ? turns : turns.toReversed())
        rates.push(...measure(call, 1, LENGTH));
    });
  }
  return turns.map(({ rates }) => rates);
}
