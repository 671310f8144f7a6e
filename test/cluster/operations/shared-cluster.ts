/** The cluster of operations.test.ts. Its parts use it in turn, and run their tasks on host2. */
import test, { type ExecutionContext } from "ava";
import { Cluster } from "../../../scripts/fabric/cluster.js";
import { makeImage } from "../../../scripts/fabric/image.js";
import { until } from "../../../scripts/fabric/poll.js";
import { IS_SOAK } from "../../soak.js";
import { STEADY_LEADER } from "../with-cluster.js";

export const HOSTS: readonly string[] = IS_SOAK ? ["host1", "host2", "host3"] : ["host1", "host2"];
export const ON_HOST2 = "--constraint node.hostname==host2";
/** The flags of a service with busybox, the page /www/index.html and the folder /work. */
export const PLAIN = "--no-resolve-image --stop-grace-period 0s --image plain:1";

export let cluster: Cluster;
/** The manager to call. In the soak, it neither leads nor runs the tasks. */
export let entry = "host1";

type Declare = (title: string, run: (t: ExecutionContext) => void | Promise<void>) => void;

test.before(async (t) => {
  t.timeout(600_000);
  cluster = await Cluster.start({
    tag: `op${process.pid % 10000}`,
    hosts: HOSTS,
    managers: IS_SOAK ? HOSTS : ["host1"],
    clients: ["internet", "copy1", "copy2", "outside"],
    engines: {},
    ownMounts: true,
    daemonArguments: ["--allow", "devices", ...STEADY_LEADER],
  });
  await cluster.engines.load(
    makeImage({ tags: ["plain:1"], files: { "/www/index.html": "hello", "/work/.keep": "" } }),
  );
});
test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster.logs());
});
test.after.always(() => cluster?.remove());

export function tsctl(line: string, ...more: readonly string[]): string {
  return cluster.control([...line.split(" "), ...more], entry);
}

/** Waits for a condition that takes seconds to come true, and costs a command each time. */
export function eventually(what: string, condition: () => boolean): Promise<void> {
  return until(what, condition, { limitMs: 60_000, intervalMs: 500 });
}

/** Returns the functions that declare a part's tests. The first test that runs replaces the services of the last part. */
export function part(name: string, setUp?: () => void | Promise<void>): Record<"test" | "soakTest", Declare> {
  const begin = async (): Promise<void> => {
    if (IS_SOAK) entry = (await cluster.untilLeader()) === "host3" ? "host1" : "host3";
    const services = tsctl("service ls --quiet").split("\n").filter(Boolean);
    if (services.length > 0) tsctl("service rm", ...services);
    await setUp?.();
  };
  let begun: Promise<void> | undefined;
  const declare: Declare = (title, run) =>
    test.serial(`${name}: ${title}`, async (t) => {
      t.timeout(1_200_000);
      begun ??= begin();
      await begun;
      await run(t);
    });
  return { test: declare, soakTest: IS_SOAK ? declare : () => {} };
}
