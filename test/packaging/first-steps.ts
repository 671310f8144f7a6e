/** What users do next on the cluster of docs/first-cluster.md, as the later guides say: see three-commands.test.ts. */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import type { ExecutionContext } from "ava";
import { PACKAGED_NODE_VERSION } from "../../scripts/fabric/packaged-node.js";
import { until } from "../../scripts/fabric/poll.js";
import type { Entry } from "../../src/manager/features/monitoring/notifications/message.js";
import type { Laptop, SshHost } from "./ssh-hosts.js";

export interface FirstCluster {
  readonly nodes: readonly SshHost[];
  readonly laptop: Laptop;
  /** Runs a command as the laptop's user, in a folder that has the CA's certificate as root.pem. @returns its output */
  readonly type: (command: string) => Promise<string>;
}

interface Message {
  readonly test: boolean;
  readonly problems: readonly Entry[];
}

const RECEIVER = `require("http").createServer(async (request, response) => {
  console.log(JSON.stringify(await require("stream/consumers").json(request)));
  response.end();
}).listen(8000)`;
/** A problem is sent when it has lasted for a minute. test/monitoring/notifications.test.ts measures the time. */
const MESSAGE_LIMIT_MS = 240_000;

/** The hosts have no Node but that of the package. `docker exec` takes over its HTTP connection, which Node's versions handle differently. */
export async function checkPackagedNode(t: ExecutionContext, { nodes }: FirstCluster): Promise<void> {
  const { bed } = nodes[0]!;
  for (const unit of ["tswarmd", "tswarm-manager"]) {
    const program = `/proc/$(systemctl show --value --property=MainPID ${unit})/exe`;
    t.is(await bed.run(`${program} --print process.versions.node`), `${PACKAGED_NODE_VERSION}\n`, unit);
  }
  const docker = "docker --host unix:///run/tswarm/docker.sock";
  t.is(
    await bed.run(`echo hello | ${docker} exec -i $(${docker} ps -q --filter name=shop_web | head -n 1) cat`),
    "hello\n",
  );
}

/** Gives the shop a route with a password, and asks every node with the right one, a wrong one, and none. */
export async function checkProtectedRoute(t: ExecutionContext, { nodes, type }: FirstCluster): Promise<void> {
  const route = "--label-add tswarm.http.routes.admin";
  await type(`htpasswd -nbB ann right | tsctl secret create users -
    tsctl service update ${route}.path=/admin ${route}.strip-prefix=true ${route}.basic-auth=secret:users shop_web`);
  for (const { name, address } of nodes) {
    const curl = `curl -sS --max-time 60 --cacert root.pem --resolve shop.example.com:443:${address}`;
    const status = (path: string, flags = "") =>
      type(`${curl} -o /dev/null -w '%{http_code}' ${flags} https://shop.example.com${path}`);
    // The shop itself has no such page, so only the new route can lead to one.
    await until(`${name} lets ann in`, async () => (await status("/admin/", "-u ann:right")) === "200");
    t.is(await status("/admin/"), "401", name);
    t.is(await status("/admin/", "-u ann:wrong"), "401", name);
    t.is(await status("/admin/", "-u bob:right"), "401", name);
    t.is(await status("/"), "200", name);
  }
}

/**
 * Adds a webhook on the laptop, and a service that crashes.
 * @returns a function that waits for the message about it, and removes both
 */
export async function beginNotification(
  t: ExecutionContext,
  { laptop, type }: FirstCluster,
): Promise<() => Promise<void>> {
  const messages: Message[] = [];
  // It ends with the laptop.
  const [program, ...args] = laptop.bed.command(["/usr/bin/node", "-e", RECEIVER]);
  const receiver = spawn(program!, args, { stdio: ["ignore", "pipe", "ignore"] });
  createInterface(receiver.stdout).on("line", (line) => messages.push(JSON.parse(line)));
  await laptop.bed.until("ss -Hltn 'sport = 8000' | grep .");
  await type(`echo http://${laptop.address}:8000/ | tsctl secret create phone-url -
    tsctl notify add phone --url-secret phone-url
    tsctl service create --detach --name worker -- sh -c 'exit 3'`);

  // The hosts share this machine, of whose disk and load they may rightly warn too.
  const sent = () => messages.flatMap(({ problems }) => problems).find(({ subject }) => subject.name === "worker");
  return async () => {
    await until("the crash is sent", () => sent() !== undefined, { limitMs: MESSAGE_LIMIT_MS });
    t.like(messages[0], { test: true, problems: [] });
    t.like(sent(), { status: "firing", severity: "error", subject: { kind: "service" } });
    t.regex(sent()!.cause, /exits with status 3/);
    await type("tsctl service rm worker; tsctl notify rm phone");
  };
}
