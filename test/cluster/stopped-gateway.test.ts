/**
 * Clients call the published ports and routes of a node whose daemon is stopped, while the tasks run on another node.
 */
import test from "ava";
import { SteadyLoad } from "../../scripts/fabric/steady-load.js";
import { CLIENT } from "../https/bed.js";
import { THREE_HOSTS as HOSTS, useHttpsBed } from "../https/use-bed.js";
import { STEADY_LEADER } from "./with-cluster.js";

const bed = useHttpsBed(test, "sg", { hosts: HOSTS, managers: HOSTS, daemonArguments: STEADY_LEADER });
const PER_SECOND = 5;
/** How long the requests go on once the node is down. bench/RESULTS.md has the result of a longer time. */
const SECONDS = Number(process.env.STOPPED_SECONDS ?? 5);
/** The port 8080 is open to all. The others admit the client's network at first. */
const [OPEN, WIDENED, NARROWED] = [8080, 8081, 8082] as const;

test("a node whose daemon is stopped serves each port and route, until that one is narrowed", async (t) => {
  t.timeout(1_200_000);
  const { cluster } = bed();
  const stopped = await cluster.untilLeader();
  const [asked, other] = HOSTS.filter((host) => host !== stopped) as [string, string];
  const client = cluster.host(CLIENT).address;
  const lan = client.replace(/\d+$/, "0/24");
  const tsctl = (line: string): string => {
    const { status, stdout, stderr } = cluster.outcome(line.split(" "), asked);
    if (status !== 0) throw new Error(stderr);
    return stdout;
  };
  const isDown = (): boolean =>
    cluster.outcome(["node", "ls", "--format", "{{.Hostname}} {{.Status}}"], asked).stdout.includes(`${stopped} Down`);
  const urlOf = (port: number, host = stopped): string => `http://${cluster.host(host).address}:${port}/`;
  const answers = (port: number, name = "", host = stopped): boolean => {
    const curl = 'curl -so /dev/null --max-time 2 -w "%{http_code}" -H "Host: $1" "$0" || true';
    return cluster.run(CLIENT, ["sh", "-c", curl, urlOf(port, host), `${name}.test`]) === "200";
  };

  await bed().enable();
  const placed = ["--constraint", `node.hostname==${asked}`];
  const ports = [OPEN, WIDENED, NARROWED].flatMap((port) => ["--publish", `${port}:8000`]);
  const list = ["--label", `tswarm.allow-from=${lan}:${WIDENED},${lan}:${NARROWED}`];
  await bed().createService("web", { host: "web.test", certificate: "none" }, [...placed, ...ports, ...list]);
  await bed().createService("admin", { host: "admin.test", certificate: "none" }, placed);
  await cluster.until("all answer", () => answers(NARROWED) && answers(80, "web") && answers(80, "admin"));

  const urls = [OPEN, WIDENED].map((port) => urlOf(port));
  const load = new SteadyLoad(cluster, { from: CLIENT, urls, perSecond: PER_SECOND, timeoutMs: 30_000 });
  const goOn = async (seconds: number): Promise<void> => {
    const goal = load.results.length + seconds * PER_SECOND * urls.length;
    await cluster.until("requests go on", () => load.results.length >= goal, seconds * 1000 + 60_000);
  };
  await goOn(5);
  // The next leader has never heard from this node.
  await cluster.stopDaemon(stopped);
  await cluster.until("the node is down", isDown);
  await goOn(SECONDS);
  t.deepEqual([answers(NARROWED), answers(80, "web"), answers(80, "admin")], [true, true, true]);

  const widened = `${lan}:${WIDENED},192.0.2.0/24:${WIDENED}`;
  tsctl(`service update --detach --label-add tswarm.allow-from=${widened},192.0.2.0/24:${NARROWED} web`);
  const narrowRoute = (): string => tsctl("service update --label-add tswarm.http.allow=192.0.2.0/24 admin");
  t.throws(narrowRoute, { message: new RegExp(`node\\s+${stopped}\\s+may\\s+still`) });
  await cluster.until("the narrowed port and route are closed", () => !answers(NARROWED) && !answers(80, "admin"));
  t.true(answers(80, "web"));

  tsctl(`service update --detach --label-add tswarm.allow-from=${widened},${client}:${NARROWED} web`);
  await cluster.until("other nodes admit the client", () => answers(NARROWED, "", other));
  t.false(answers(NARROWED), "the stopped node would admit the client's neighbours too");
  await load.stop();
  t.log(`${load.results.length} requests`);
  t.deepEqual(
    load.results.filter(({ answer }) => answer === undefined),
    [],
  );

  await cluster.startDaemon(stopped);
  await cluster.until("the port answers again", () => answers(NARROWED));
  t.notThrows(narrowRoute);
  t.false(answers(80, "admin"));

  await cluster.powerOff(stopped);
  await cluster.until("the node is down again", isDown);
  t.notThrows(
    () => tsctl("service update --label-add tswarm.allow-from=none web"),
    "a host that is off answers nobody",
  );
});
