/** A host is cut off and returns, while its network has no free address. */
import test from "ava";
import type { Task } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { running, type TaskRow, tasks, withCluster } from "./with-cluster.js";

/** It answers with the name of its task, and ignores SIGTERM, so that an old task outlives the return of its host. */
const SERVER = `
process.on("SIGTERM", () => {});
require("node:http").createServer((request, response) => {
  if (request.url === "/crash") process.exit(1);
  response.setHeader("connection", "close").end(process.env.TASK_ID);
}).listen(80);`;
/** Longer than any wait of the test. */
const GRACE = ["--stop-grace-period", "30m"];
/** A virtual IP for each service, one task of db and three of web. */
const SIX_ADDRESSES = ["--subnet", "10.9.0.0/24", "--ip-range", "10.9.0.0/29"];
/** Less than the quarantine of an address. */
const SOON_MS = 50_000;

test("a replacement takes over the address of its slot, and the returning host does not disturb it", async (t) => {
  const setting = { hosts: ["h1", "h2"], clients: ["client"], daemonArguments: ["--engine-socket", "off"] };
  await withCluster(t, "fn", setting, async (cluster) => {
    const create = (name: string, flags: readonly string[]): string =>
      cluster.control([
        ...["service", "create", "--name", name, "--network", "full", "--env", "TASK_ID={{.Task.ID}}", ...flags],
        ...["--restart-delay", "1s", "--", process.execPath, "-e", SERVER],
      ]);
    const ask = (from: TaskRow, target: string): string =>
      cluster.outcome(["exec", from.id, "curl", "--silent", "--max-time", "3", `http://${target}`]).stdout;
    const addressOf = ({ id }: TaskRow): string | undefined => {
      const [task] = JSON.parse(cluster.control(["task", "inspect", id, "--format", "json"])) as [Partial<Task>];
      const addresses = task.networks?.flatMap((attachment) => attachment.addresses);
      return addresses?.find((address) => address.startsWith("10.9."))?.split("/")[0];
    };
    const replacementOf = (old: TaskRow): TaskRow | undefined =>
      running(cluster, "web").find(({ slot, id }) => slot === old.slot && id !== old.id);

    cluster.control(["network", "create", ...SIX_ADDRESSES, "full"]);
    create("db", ["--constraint", "node.hostname==h2", "--stop-grace-period", "1s"]);
    create("web", ["--replicas", "3", "--publish", "8080:80", ...GRACE]);
    const [db] = running(cluster, "db") as [TaskRow];
    const lost = running(cluster, "web").find(({ node }) => node === "h2")!;
    const [dbAddress, address] = [addressOf(db), addressOf(lost)!];
    t.is(ask(db, address), lost.id);

    cluster.cut("h2");
    await cluster.until("the lost task is replaced", () => replacementOf(lost) !== undefined, 120_000);
    const next = replacementOf(lost)!;
    t.deepEqual([addressOf(next), addressOf(lost), addressOf(db)], [address, undefined, dbAddress]);

    cluster.heal("h2");
    await cluster.until("the address leads to the new task on h2 too", () => ask(db, address) === next.id, 120_000);
    await cluster.until("the new task reaches db", () => ask(next, "db") === db.id);
    t.is(tasks(cluster, "web").find(({ id }) => id === lost.id)?.currentState, "running", "it has yet to stop");
    const published = `curl --silent --max-time 15 -w '\\n' "http://${cluster.host("h2").address}:8080/?[1-12]"`;
    const answers = new Set(cluster.run("client", ["sh", "-c", published]).trimEnd().split("\n"));
    const serving = running(cluster, "web").map(({ id }) => id);
    t.deepEqual([...answers].sort(), serving.sort());
    t.deepEqual(
      running(cluster, "db").map(({ id }) => id),
      [db.id],
    );

    // One address is still held by the old task of its slot, and the other one goes into quarantine.
    const crashed = [next, running(cluster, "web").find(({ id }) => id !== next.id)!];
    const addresses = crashed.map(addressOf);
    for (const one of addresses) ask(db, `${one}/crash`);
    const successors = (): readonly (TaskRow | undefined)[] =>
      crashed.map((old) =>
        tasks(cluster, "web").find(
          (one) => one.slot === old.slot && one.id !== old.id && one.desiredState !== "shutdown",
        ),
      );
    const haveAddresses = (): boolean => successors().every((task) => task && addressOf(task));
    await cluster.until("the crashed tasks have successors with addresses", haveAddresses, SOON_MS);
    t.deepEqual(
      successors().map((task) => addressOf(task!)),
      addresses,
    );
    await cluster.until("a successor answers", () => ask(db, addresses[1]!) === successors()[1]?.id);

    cluster.control(["service", "update", "--force", "db"]);
    t.deepEqual(
      running(cluster, "db").map((task) => [task.id === db.id, addressOf(task)]),
      [[false, dbAddress]],
    );
  });
});
