/** Traffic between Docker's nodes and ours that needs IPVS and ESP, so these tests run on Debian's own kernel. */
import test from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { MixedManagers } from "../interop/mixed-managers.js";
import { MixedPair, PAIR, PAIR_HOSTS, type Route } from "../interop/mixed-pair.js";
import { withHosts } from "../interop/with-hosts.js";

const NETWORKS = { plain: [], sealed: ["--opt", "encrypted"] };
/** After three rotations none of the first keys is left. */
const ROTATIONS = 3;
/** The requests by each route, before the first rotation and after each. */
const REQUESTS = 20;

/** Returns the SPI with which each host sends. */
function sendingSpis(cluster: Cluster): readonly string[] {
  return PAIR.map(
    (host) => /spi (0x\w+)/.exec(cluster.run(host, ["ip", "xfrm", "policy", "list", "dir", "out"]))?.[1] ?? "",
  );
}

async function allRoutes(pair: MixedPair): Promise<readonly Route[]> {
  const routes = [
    ...PAIR.map((host) => pair.published(host)),
    ...(await pair.virtual("plain")),
    ...(await pair.virtual("sealed")),
  ];
  for (const route of routes) await pair.untilBothAnswer(route);
  return routes;
}

test.serial(
  "virtual IPs and published ports of both kinds reach tasks of both kinds, and key rotations lose nothing",
  (t) =>
    withHosts(t, "kt", PAIR_HOSTS, async (cluster, swarm) => {
      const pair = await MixedPair.start(cluster, swarm, "t", NETWORKS);
      const routes = await allRoutes(pair);
      let requests = 0;
      const allAnswer = async (when: string, some: readonly Route[], count: number) => {
        for (const route of some)
          t.deepEqual(await pair.answers(route, count), [...PAIR], `${when}: ${JSON.stringify(route)}`);
        requests += some.length * count;
      };
      await allAnswer("at first", routes, REQUESTS);
      const sealed = routes.slice(-PAIR.length);
      for (let rotation = 1; rotation <= ROTATIONS; rotation++) {
        const before = sendingSpis(cluster);
        const rotated = new MixedManagers(cluster, swarm).rotateKeys("t");
        await pair.until("both hosts send with another key", async () => {
          await allAnswer(`during rotation ${rotation}`, sealed, REQUESTS);
          return sendingSpis(cluster).every((spi, at) => spi !== "" && spi !== before[at]);
        });
        await rotated;
        await allAnswer(`after rotation ${rotation}`, sealed, REQUESTS);
      }
      // Each side finds the rules, associations and tracked connections that the other has left on the host.
      for (const direction of ["host", "back"] as const) {
        await pair.move(direction);
        await allAnswer(`after migrate ${direction}`, await allRoutes(pair), REQUESTS);
      }
      t.log(`${requests} requests`);
    }),
);
