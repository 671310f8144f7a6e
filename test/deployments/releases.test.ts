/** Measures the rollback of a stack that was built from source, under requests. */
import test from "ava";
import { DeveloperCluster } from "../../scripts/fabric/developer-cluster.js";
import { SteadyLoad, urlsAt } from "../../scripts/fabric/steady-load.js";
import { running, STEADY_LEADER } from "../cluster/with-cluster.js";

const HOSTS = ["host1", "host2"];
const SERVICES = ["web", "api", "worker"];
const TARGET_MS = 5000;
const SERVER = "cat /version /run/secrets/key >/www/index.html; trap exit TERM; httpd -f -h /www & wait";
const DOCKERFILE = `FROM base:1\nCOPY version /\nWORKDIR /www\nCMD ${JSON.stringify(["sh", "-c", SERVER])}\n`;

/** As in most files, there is no rollback_config. */
const service = (port?: number) => ({
  build: "app",
  secrets: ["key"],
  ports: port ? [`${port}:80`] : [],
  healthcheck: { test: "wget -q -O /dev/null http://127.0.0.1/", interval: "500ms", retries: 20 },
  deploy: { update_config: { order: "start-first" } },
});

interface InspectedTask {
  readonly meta: { readonly createdAt: string };
  readonly status: { readonly timestamp: string };
}

test("three services return to their earlier images and secret within 5 s beyond their own start, and no request fails", async (t) => {
  t.timeout(600_000);
  const options = {
    tag: `rl${process.pid % 10_000}`,
    hosts: HOSTS,
    daemonArguments: STEADY_LEADER,
    timeoutMs: 120_000,
  };
  const bed = await DeveloperCluster.start(options);
  const { cluster } = bed;
  t.teardown(() => cluster.remove());
  const file = {
    services: { web: service(8080), api: service(8081), worker: service() },
    secrets: { key: { file: "key" } },
  };
  bed.write({ "compose.yaml": JSON.stringify(file), "app/Dockerfile": DOCKERFILE });
  for (const version of [1, 2]) {
    bed.write({ "app/version": `v${version} `, key: `key${version}` });
    await bed.succeed("tsctl stack deploy --build --verify 1s -c compose.yaml shop");
  }

  const urls = [8080, 8081].flatMap((port) => urlsAt(cluster, HOSTS, port));
  const load = new SteadyLoad(cluster, { from: "laptop", urls, perSecond: 10 });
  const untilAllAnswer = (text: string) =>
    cluster.until(`all answer ${text}`, () =>
      urls.every((url) => load.results.findLast((one) => one.url === url)?.answer === text),
    );
  let beganMs: number;
  try {
    await untilAllAnswer("v2 key2");
    beganMs = Date.now();
    t.log((await bed.succeed("tsctl stack rollback --yes --restore-values shop")).stdout);
    t.log(`the command took ${Date.now() - beganMs} ms`);
    await untilAllAnswer("v1 key1");
  } finally {
    await load.stop();
  }
  const requests = load.results.filter(({ ended }) => ended >= beganMs);
  t.deepEqual(
    requests.filter(({ error }) => error),
    [],
  );

  const ids = SERVICES.flatMap((name) => running(cluster, `shop_${name}`).map(({ id }) => id));
  t.is(ids.length, SERVICES.length);
  for (const id of ids) t.is((await bed.succeed(`tsctl exec ${id} cat /www/index.html`)).stdout, "v1 key1");
  const tasks = JSON.parse(
    cluster.control(["task", "inspect", "--format", "json", ...ids]),
  ) as readonly InspectedTask[];
  const totalMs = Math.max(...tasks.map(({ status }) => Date.parse(status.timestamp))) - beganMs;
  const ownMs = Math.max(...tasks.map(({ meta, status }) => Date.parse(status.timestamp) - Date.parse(meta.createdAt)));
  t.log(`all ran after ${totalMs} ms, of which their own start took ${ownMs} ms; ${requests.length} requests`);
  t.true(totalMs - ownMs <= TARGET_MS);
});
