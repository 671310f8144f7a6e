/** Starts a daemon on the state directory that each release wrote. The archives also have what that release's tsctl printed. */
import { execFileSync, spawnSync } from "node:child_process";
import { renameSync } from "node:fs";
import test, { type ExecutionContext } from "ava";
import { inNamespaceCommand } from "../../scripts/fabric/host-fabric.js";
import { until } from "../../scripts/fabric/poll.js";
import { BUILD, DAEMON } from "../../scripts/fabric/programs.js";
import { tsctlNow } from "../../scripts/fabric/tsctl.js";
import { type DaemonHost, DaemonHosts } from "./daemon-host.js";
import { ReleasedArchive, type Row } from "./released-archive.js";
import { archiveOf } from "./released-list.js";

/** The keys of `node ls` that follow the running daemon and its engine. */
const CURRENT_NODE_KEYS = ["version", "engine", "engineProblem"];

/** Starts the daemon, without an engine, and waits until both replicas of a process service run and its published port answers. */
async function open(t: ExecutionContext, release: string, service: string, port: number) {
  t.timeout(300_000);
  const archive = ReleasedArchive.unpack(t, archiveOf(release));
  const { hosts } = new DaemonHosts(t, `r${release[0]}`, 2, "nobody", DAEMON, "10.77.0");
  const [node, client] = hosts as readonly [DaemonHost, DaemonHost];
  renameSync(archive.path("h1/state"), node.stateDir);
  const recorded = archive.recorded.bind(archive);
  const tsctl = (...args: readonly string[]) => tsctlNow({ args: ["-s", node.control, ...args], env: {} }).stdout;
  const shown = (...args: readonly string[]) => JSON.parse(tsctl(...args, "--format", "json")) as Row[];

  await node.start("--engine-socket", "off");
  const request = ["curl", "--silent", "--max-time", "2", `http://${node.host.address}:${port}`];
  const [curl, ...args] = inNamespaceCommand(client.host.namespace, request);
  await until("the published port answers", () => spawnSync(curl!, args).status === 0, { intervalMs: 200 });
  await until("both replicas run", () =>
    shown("service", "ls").some(({ name, running }) => name === service && running === 2),
  );
  t.like(shown("service", "inspect", service), recorded(service));
  // tsctl judges the certificate by its own clock, which is the daemon's only when it runs as a program.
  const nodes = execFileSync("node", [`${BUILD}/src/cli/main.js`, "-s", node.control, "node", "ls", "--format=json"]);
  t.like(JSON.parse(nodes.toString()), recorded("node-ls", CURRENT_NODE_KEYS));
  return { recorded, tsctl, shown };
}

test.serial("a state directory of ae3b577 opens with all its objects, and its service answers again", async (t) => {
  const { recorded, tsctl, shown } = await open(t, "ae3b577", "web", 8080);
  t.like(shown("service", "ls"), recorded("service-ls"));
  const overlays = shown("network", "ls").filter(({ driver }) => driver === "overlay");
  t.like(overlays, [
    { name: "ingress", subnets: ["10.0.0.0/24"] },
    { name: "shop", subnets: ["10.0.1.0/24"] },
    { name: "six", subnets: ["10.0.2.0/24", "fd75:5c83:5795::/64"] },
  ]);
  t.is(tsctl("exec", "web.1", "--", "cat", "/run/secrets/db"), "pa55\r\nw0rd");
  t.regex(tsctl("config", "inspect", "app"), /^ {2}a=1$/m);
});

test.serial("a state directory of b1ce8b26 opens with all its objects, and its service answers again", async (t) => {
  const { recorded, shown } = await open(t, "b1ce8b26", "api", 8081);
  // Without an engine, the container services have no running tasks.
  t.like(shown("service", "ls"), recorded("service-ls", ["running", "desired"]));
  t.like(shown("service", "inspect", "shop_web"), recorded("shop_web"));
  for (const kind of ["stack", "network", "secret", "config"]) t.like(shown(kind, "ls"), recorded(`${kind}-ls`), kind);
});
