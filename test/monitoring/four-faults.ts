/** Prepares the four faults that an operator has to find: an image that crashes, a silent port, a blocked tunnel and a database without its node. */
import type { Cluster } from "../../scripts/fabric/cluster.js";
import type { ClusterOptions } from "../../scripts/fabric/cluster-options.js";
import { VXLAN_PORT } from "../../scripts/fabric/host-fabric.js";
import { makeImage } from "../../scripts/fabric/image.js";
import type { Problem } from "../../src/diagnosis/problem.js";
import { heartbeatSeconds } from "../cluster/with-cluster.js";

/** The cluster that the faults need: host1 manages, host2 gets the blocked tunnel, and host3 loses its power. */
export const FOUR_FAULTS_CLUSTER: Omit<ClusterOptions, "tag"> = {
  hosts: ["host1", "host2", "host3"],
  engines: {},
  timeoutMs: 180_000,
};

/** The line that the crashing image writes. */
export const CRASH_OUTPUT = "fatal: cannot open /etc/shop/config.yml";
/** The value of an environment variable of every service, which no diagnosis may show. */
export const SECRET_VALUE = "correct-horse-battery";

/** For each fault, the name of its problem's subject and what the cause says. */
export const FOUR_FAULTS = {
  crash: { subject: "worker", cause: /it crashes, because image shop-worker:2 exits with status 3/ },
  port: {
    subject: "api",
    cause: /nothing listens on port 80\/tcp .* published port 8081[.;] ?[Tt]he tasks listen on 3000\/tcp/,
  },
  tunnel: { subject: "host2", cause: /host2 cannot be reached from host1 by UDP 4789/ },
  volume: { subject: "host3", cause: /[Ss]ervice db waits for its volume db-data/ },
} as const;

/**
 * Creates the services web (healthy but for the tunnel), cache (healthy), api, worker and db, causes the faults, and waits until the cluster knows all
 * four. Removing the cluster undoes them.
 */
export async function prepareFourFaults(cluster: Cluster): Promise<void> {
  const crash = ["sh", "-c", `echo starting >&2; echo '${CRASH_OUTPUT}' >&2; exit 3`];
  await cluster.engines.load(makeImage({ tags: ["shop:1"] }));
  await cluster.engines.load(makeImage({ tags: ["shop-worker:2"], config: { Cmd: crash } }));
  cluster.control(["update", "--dispatcher-heartbeat", `${heartbeatSeconds()}s`]);
  cluster.control(["network", "create", "shop"]);
  const create = (name: string, image: string, flags: string, command = "") =>
    cluster.control([
      ...["service", "create", "--detach", "--name", name, "--env", `PASSWORD=${SECRET_VALUE}`, "--image", image],
      ...["--no-resolve-image", "--pull", "never", "--stop-grace-period", "100ms", ...flags.split(" ")],
      ...(command === "" ? [] : ["--", ...command.split(" ")]),
    ]);
  const onHost1 = "--constraint node.hostname==host1";
  const serve = (port: number) => `httpd -f -p ${port} -h /etc`;
  create("web", "shop:1", "--network shop -p 8080:80 --replicas 2 --constraint node.hostname!=host3", serve(80));
  create("cache", "shop:1", onHost1, serve(6379));
  create("api", "shop:1", `--network shop -p 8081:80 ${onHost1}`, serve(3000));
  cluster.control(["volume", "create", "--node", "host3", "db-data"]);
  create("db", "shop:1", "--network shop --mount source=db-data,target=/data", serve(5432));
  const replicas = Object.entries({ web: 2, cache: 1, api: 1, db: 1 });
  await cluster.until("the services run", () =>
    replicas.every(([name, count]) => cluster.runningTasks(name) === count),
  );
  create("worker", "shop-worker:2", onHost1);
  await cluster.powerOff("host3");
  cluster.block("host2", { port: VXLAN_PORT });
  let problems: readonly Problem[] = [];
  const knowsAll = async () => {
    problems = JSON.parse((await cluster.outcomeMeanwhile(["why", "--format", "json"])).stdout || "[]");
    // A crash is sure to be reported from the second on, also while the next task runs.
    const crashes = cluster.control(["service", "ps", "--no-trunc", "worker"]).match(/non-zero exit/g) ?? [];
    const isKnown = ({ subject, cause }: (typeof FOUR_FAULTS)[keyof typeof FOUR_FAULTS]) =>
      problems.some((problem) => problem.subject.name === subject && cause.test(problem.cause));
    return crashes.length >= 2 && Object.values(FOUR_FAULTS).every(isKnown);
  };
  await cluster.until("the cluster knows the four faults", knowsAll).catch((error: Error) => {
    throw new Error(`${error.message}; its problems are ${JSON.stringify(problems, null, 2)}`);
  });
}
