/** `tswarmd import` of folders that a real engine has written. */
import { execFileSync } from "node:child_process";
import { readdirSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { managerRuns } from "../../scripts/fabric/control-client.js";
import type { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { BUILD, DAEMON } from "../../scripts/fabric/programs.js";
import { LOG_FOLDER } from "../../src/migrate/docker-state/raft-files.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { withHosts } from "./with-hosts.js";

/** Each start of the service adds a line to a page in its volume. */
const SERVE = `#!/bin/sh
echo "$(cat /run/secrets/password) $(cat /app.conf)" >>/data/index.html
trap exit TERM
httpd -f -h /data & wait
`;
const STACK = `version: "3.8"
services:
  web:
    image: shop:1
    ports: ["8080:80"]
    secrets: [password]
    configs: [{ source: app, target: /app.conf }]
    volumes: ["data:/data"]
    healthcheck: { test: ["CMD", "true"], interval: 1s }
    deploy: { placement: { constraints: [node.labels.data == here] } }
volumes: { data: {} }
secrets: { password: { external: true } }
configs: { app: { external: true } }
`;
const LINE = "horse workers=2\n";

/** The manager `m` of a swarm with the stack. */
class Shop {
  readonly backup: string;

  constructor(
    readonly cluster: Cluster,
    readonly swarm: DockerSwarm,
  ) {
    this.backup = join(cluster.directory, "backup");
  }

  get swarmFolder(): string {
    return join(dirname(this.cluster.engines.of("m").socket), "data/swarm");
  }

  docker(...args: readonly string[]): Promise<string> {
    return this.swarm.docker("m", args);
  }

  /** Runs the same `docker` against tswarm's socket. */
  viaTswarm(...args: readonly string[]): Promise<string> {
    return this.docker("--host", `unix://${localSockets(this.cluster.socketOf("m")).docker}`, ...args);
  }

  async deploy(): Promise<void> {
    const { cluster, swarm } = this;
    await cluster.engines.load(
      makeImage({ tags: ["shop:1"], files: { "/bin/serve": SERVE }, config: { Cmd: ["serve"] } }),
    );
    await this.docker("node", "update", "--label-add", "data=here", "m");
    await swarm.docker("m", ["secret", "create", "password", "-"], "horse");
    await swarm.docker("m", ["config", "create", "app", "-"], "workers=2");
    await swarm.docker("m", ["stack", "deploy", "--resolve-image", "never", "--compose-file", "-", "shop"], STACK);
    await cluster.until("the service runs", async () =>
      (await this.docker("service", "ps", "--format", "{{.CurrentState}}", "shop_web")).startsWith("Running"),
    );
  }

  copy(): void {
    execFileSync("cp", ["--archive", "--sparse=always", this.swarmFolder, this.backup]);
  }

  import(folder: string, ...flags: readonly string[]): string {
    const { cluster } = this;
    const target = ["-d", join(cluster.directory, "m"), ...cluster.engines.flags("m")];
    return cluster.run("m", [DAEMON, "import", "--docker-state", folder, ...target, ...flags]).replaceAll("\n", " ");
  }

  async untilPage(expected: string): Promise<void> {
    const url = `http://${this.cluster.host("m").address}:8080`;
    const request = ["sh", "-c", `curl --silent --max-time 2 ${url} || true`];
    await this.cluster.until(
      "the published port serves the page",
      () => this.cluster.run("client", request) === expected,
    );
  }
}

/** Returns what has to stay the same, as `docker` shows it. */
async function identities(docker: (...args: readonly string[]) => Promise<string>): Promise<readonly string[]> {
  const shown: string[] = [];
  for (const args of [
    ["info", "--format", "{{.Swarm.Cluster.ID}} {{.Swarm.NodeID}} {{.Swarm.NodeAddr}}"],
    ["swarm", "ca"],
    ["swarm", "join-token", "worker"],
    ["swarm", "join-token", "manager"],
    ["node", "inspect", "--format", "{{.ID}} {{.Spec.Labels}}", "m"],
    ["service", "inspect", "--format", "{{.ID}} {{json .Endpoint.VirtualIPs}} {{json .Endpoint.Ports}}", "shop_web"],
    ["network", "inspect", "--format", "{{.Id}} {{range .IPAM.Config}}{{.Subnet}}{{end}}", "shop_default", "ingress"],
    ["secret", "inspect", "--format", "{{.ID}} {{.Version.Index}}", "password"],
    ["config", "inspect", "--format", "{{.ID}} {{.Version.Index}}", "app"],
  ]) {
    shown.push(await docker(...args));
  }
  return shown;
}

const moveOneHost = test.macro((t: ExecutionContext, isLocked: boolean) =>
  withHosts(t, "ii", { hosts: ["m"], clients: ["client"] }, async (cluster, swarm) => {
    const shop = new Shop(cluster, swarm);
    await swarm.init("m", ...(isLocked ? ["--data-path-port", "4790", "--default-addr-pool", "10.44.0.0/16"] : []));
    await shop.deploy();
    const keyFile = join(cluster.directory, "unlock.key");
    if (isLocked) {
      // The entries so far stay sealed with a key that Docker now replaces.
      await shop.docker("swarm", "update", "--autolock");
      await cluster.until("Docker has a snapshot with the new key", () =>
        readdirSync(join(shop.swarmFolder, "raft/snap-v3-encrypted")).some((name) => name.endsWith(".snap")),
      );
    }
    const key = isLocked ? await shop.docker("swarm", "unlock-key", "--quiet") : "";
    writeFileSync(keyFile, key);
    const flags = isLocked ? ["--unlock-key-file", keyFile] : [];
    const before = await identities((...args) => shop.docker(...args));
    await shop.docker("node", "update", "--availability", "drain", "m");
    await cluster.until("the task has stopped", async () =>
      (await shop.docker("service", "ps", "--format", "{{.CurrentState}}", "shop_web")).includes("Shutdown"),
    );
    shop.copy();
    t.throws(() => shop.import(shop.backup, ...flags), {
      message: /can be imported, but .* is still running as this swarm node/,
    });
    await shop.docker("swarm", "leave", "--force");
    t.throws(() => shop.import(shop.swarmFolder), { message: /is empty, as after "docker swarm leave"/ });

    const report = shop.import(shop.backup, ...flags);
    t.regex(report, /1 node, 1 service, 2 networks, 1 secret, 1 config.*tsctl node update --availability active/);
    t.notRegex(report, /cannot run/);
    t.deepEqual(new Set(report.match(/(?<= - )[^:]+/g)), new Set(["stack shop"]), "only the notes on Compose keys");
    await cluster.startDaemon("m");
    if (isLocked) {
      t.false(await managerRuns(cluster.socket));
      execFileSync(process.execPath, [join(BUILD, "src/cli/main.js"), "-s", cluster.socket, "unlock"], { input: key });
      t.is(cluster.control(["unlock-key", "--quiet"]).trim(), key);
    }
    await cluster.untilReady();
    cluster.control(["node", "update", "--availability", "active", "m"]);
    await shop.untilPage(LINE.repeat(2));
    t.deepEqual(await identities((...args) => shop.viaTswarm(...args)), before);

    // An update replaces the task only if its version is newer than Docker's.
    cluster.control(["service", "update", "--force", "shop_web"]);
    await shop.untilPage(LINE.repeat(3));
    await cluster.stopDaemon("m");
    await cluster.startDaemon("m");
    if (isLocked) t.false(await managerRuns(cluster.socket));
    else await cluster.untilReady();
  }),
);

test.serial("a swarm of one host keeps its identity, objects and data", moveOneHost, false);
test.serial("a swarm of one host with autolock and its own pool and port keeps them too", moveOneHost, true);

test.serial("a stopped manager's folder with a long log and running tasks is restored, and its worker returns", (t) =>
  withHosts(t, "ib", { hosts: ["m", "w"], clients: ["client"] }, async (cluster, swarm) => {
    const shop = new Shop(cluster, swarm);
    await swarm.form(["m"], ["w"]);
    await shop.deploy();
    await shop.docker(
      "service",
      "create",
      "--detach",
      "--no-resolve-image",
      "--name",
      "odd",
      "--replicas",
      "0",
      "--mount",
      "type=npipe,source=pipe,target=/pipe",
      "shop:1",
    );
    const segments = () => readdirSync(join(shop.swarmFolder, LOG_FOLDER)).filter((name) => name.endsWith(".wal"));
    for (let count = 0; segments().length < 2; count++) {
      await swarm.docker("m", ["config", "create", `large-${count}`, "-"], "x".repeat(500_000));
    }
    await swarm.docker("m", ["secret", "create", "last", "-"], "in the second segment");
    const engine = cluster.engines.of("m");
    await engine.stop();

    shop.copy();
    rmSync(join(shop.backup, LOG_FOLDER, segments().sort().at(-1)!));
    t.throws(() => shop.import(shop.backup), { message: /the segment after it is missing/ });
    const report = shop.import(shop.swarmFolder);
    t.regex(report, /2 nodes, 2 services, 2 networks, 2 secrets.*cannot run.*service odd.*Before dockerd starts, move/);
    renameSync(shop.swarmFolder, `${shop.swarmFolder}.saved`);
    await engine.restart();
    await cluster.startDaemon("m");
    await shop.untilPage(LINE.repeat(2));
    cluster.control([
      ...["service", "create", "--name", "new", "--constraint", "node.hostname==w", "--secret", "last"],
      ...["--no-resolve-image", "--image", "shop:1", "--", "sleep", "100000"],
    ]);
    const container = await swarm.docker("w", ["ps", "--quiet", "--filter", "name=new"]);
    t.is(await swarm.docker("w", ["exec", container, "cat", "/run/secrets/last"]), "in the second segment");
  }),
);
