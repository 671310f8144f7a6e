/** A dockerd joins a tswarm cluster as a manager, and leads it for a while. */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test, { type ExecutionContext } from "ava";
import type { Cluster } from "../../scripts/fabric/cluster.js";
import { joinTokens } from "../../scripts/fabric/control-client.js";
import type { DockerSwarm } from "../../scripts/fabric/docker-swarm.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { type VolumePin, VolumePinsService } from "../../src/api/generated/tswarm/v1/volume_pins.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { callUnary, openChannel } from "../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { seededContent } from "../chance.js";
import { MixedManagers } from "./mixed-managers.js";
import { withHosts } from "./with-hosts.js";

const nextContent = seededContent();
const IMAGE = "talker:1";
/** Five of them make a snapshot that is larger than one of gRPC's messages. */
const CONFIG_BYTES = 900_000;
const CONFIGS = ["c1", "c2", "c3", "c4", "c5"];
/** The config with the record of the stack, which is deployed only while Docker leads. */
const RECORD = "shop.project-paths";
const STACK = `
services:
  app:
    image: ${IMAGE}
    networks: [back]
    secrets: [key]
    deploy: { placement: { constraints: [node.hostname==t2] } }
networks:
  back:
secrets:
  key: { file: ./key.txt }
`;

interface Scene {
  readonly t: ExecutionContext;
  readonly cluster: Cluster;
  readonly swarm: DockerSwarm;
  readonly mixed: MixedManagers;
}

type OwnObjects = Readonly<Record<string, unknown>> & { readonly pins: readonly VolumePin[] };

test("dockerd joins after a compaction, leads, and hands back everything that only tswarm knows", (t) =>
  withHosts(t, "il", { hosts: ["t1", "t2", "d"] }, async (cluster, swarm) => {
    const mixed = new MixedManagers(cluster, swarm);
    const scene = { t, cluster, swarm, mixed };
    await createObjects(scene);

    await swarm.join("d", "t1", (await joinTokens(cluster.socket))!.manager);
    await mixed.untilStatuses(["t1", "d"], { d: "Reachable", t1: "Leader", t2: "" });
    const agents = await mixed.run("t1", "node", "ls", "--format", "{{.Hostname}} {{.Agent}}");
    t.is(agents, "d docker\nt1 tswarm\nt2 tswarm");
    // Docker's follower forwards this write, and must apply the entries that follow.
    await mixed.until("d", ["swarm", "update", "--snapshot-interval", "10"]);
    await createPinned(scene, "cache", "scratch");
    await createPinned(scene, "gone", "dropped");
    await mixed.run("t1", "service", "rm", "gone");
    await mixed.until("t1", ["volume", "rm", "--node", "t2", "dropped"]);
    await cluster.until("the pin is removed", async () => (await pinsOf(cluster, "t1")).length === 2);
    const before = await ownObjects(scene, "t1");

    await mixed.until("t1", ["debug", "transfer", "d"]);
    await mixed.untilStatuses(["t1", "d"], { d: "Leader", t1: "Reachable", t2: "" });
    t.is(await mixed.run("d", "config", "ls", "--format", "{{.Name}}"), CONFIGS.join("\n"));
    await changeServices(scene);
    await deployStack(scene);
    await refuseFeatures(scene);

    // Docker has no entry from before it joined, so this manager gets a snapshot that Docker has built from its own store.
    await promoteWithDelay(scene);
    await mixed.until("t2", ["node", "inspect", "t2", "--format", "{{.Spec.Role}}"], (role) => role === "manager");
    t.deepEqual(await ownObjects(scene, "t2"), before);
    await mixed.until("t2", ["debug", "transfer", "t2"]);
    await mixed.untilStatuses(["t1", "t2", "d"], { d: "Reachable", t1: "Reachable", t2: "Leader" });
    // t2 is a manager now, so tswarm's leader records which directories its volumes are.
    await cluster.until("the volumes are identified", async () =>
      (await pinsOf(cluster, "t2")).every((pin) => pin.copyId),
    );
    const after = await ownObjects(scene, "t2");
    t.deepEqual({ ...after, pins: after.pins.map((pin) => ({ ...pin, copyId: undefined })) }, before);

    await loseDockerLeader(scene);
  }));

async function createObjects(scene: Scene): Promise<void> {
  const { cluster, mixed } = scene;
  const config = { Cmd: ["sh", "-c", "echo hello; exec sleep 1000000"], StopSignal: "SIGKILL" };
  await cluster.engines.load(makeImage({ tags: [IMAGE], config }));
  await cluster.startDaemon("t1");
  await cluster.startDaemon("t2");
  await mixed.untilStatuses(["t1"], { t1: "Leader", t2: "" });
  const file = join(cluster.directory, "config");
  writeFileSync(file, nextContent(CONFIG_BYTES));
  for (const name of CONFIGS) await mixed.run("t1", "config", "create", name, file);
  await mixed.run("t1", "cluster", "client-certificate", "--output", join(cluster.directory, "anna.pem"), "anna");
  await mixed.run("t1", "network", "create", "shop");
  await createPinned(scene, "db", "data");
  await mixed.run("t1", "debug", "snapshot");
}

async function createPinned({ cluster, mixed }: Scene, service: string, volume: string): Promise<void> {
  const place = ["--mount", `type=volume,source=${volume},target=/data`, "--constraint", "node.hostname==t2"];
  await mixed.run("t1", "service", "create", "--name", service, "--network", "shop", ...place, "--image", IMAGE);
  const hasData = (pin: VolumePin) => pin.name === volume && pin.hasData;
  await cluster.until(`${volume} is pinned`, async () => (await pinsOf(cluster, "t1")).some(hasData));
}

/** Describes what Docker does not understand, and the task that must outlive both changes of the leader. */
async function ownObjects({ cluster, mixed }: Scene, host: string): Promise<OwnObjects> {
  const configs = (await mixed.run(host, "config", "ls", "--format", "{{.ID}} {{.Name}}")).split("\n");
  return {
    pins: await pinsOf(cluster, host),
    certificates: await mixed.run(host, "cluster", "client-certificate", "--quiet"),
    service: JSON.parse(await mixed.run(host, "service", "inspect", "db", "--format", "{{json .Spec}}")) as object,
    tasks: await mixed.run(host, "service", "ps", "db", "--quiet"),
    configs: configs.filter((line) => !line.endsWith(RECORD)),
  };
}

async function pinsOf(cluster: Cluster, host: string): Promise<readonly VolumePin[]> {
  const client = openChannel(grpcTarget(cluster.socketOf(host)), skipVerifyCredentials(), true);
  const call = callUnary(client, VolumePinsService.listPins, {}, { timeoutMs: 60_000 });
  const { pins } = await call.finally(() => client.close());
  return [...pins].sort((a, b) => a.name.localeCompare(b.name));
}

/** Each of these commands waits until the tasks run, so the agents' sessions work too. */
async function changeServices({ t, cluster, swarm, mixed }: Scene): Promise<void> {
  const tsctl = (...args: readonly string[]) => mixed.run("t1", ...args);
  const events = cluster.spawn("t1", ["docker", "-H", dockerHost(cluster), "events", "--since", "0"]);
  let seen = "";
  events.stdout!.on("data", (text: Buffer) => {
    seen += text.toString();
  });
  const ours = ["--constraint", "node.hostname!=d"];
  await tsctl("service", "create", "--name", "web", "--network", "shop", ...ours, "--image", IMAGE);
  const first = await tsctl("service", "ps", "web", "--quiet");
  await tsctl("service", "scale", "web=2");
  t.true((await tsctl("service", "ps", "web", "--quiet", "--filter", "desired-state=running")).includes(first));
  await mixed.until("t1", ["service", "logs", "web"], (output) => output.match(/hello/g)?.length === 2);
  await swarm.docker("t1", ["-H", dockerHost(cluster), "service", "scale", "--detach", "web=1"]);
  await tsctl("service", "update", "--env-add", "A=1", "web");
  await tsctl("service", "rollback", "web");
  t.notRegex(await tsctl("service", "inspect", "web", "--format", "{{json .Spec}}"), /A=1/);
  t.regex(await tsctl("info"), /Managers: +2/);
  await tsctl("service", "rm", "web");
  await cluster.until("the removal is an event", () => /service remove .*name=web/.test(seen));
  events.kill();
}

async function deployStack({ t, cluster, mixed }: Scene): Promise<void> {
  const file = join(cluster.directory, "stack.yaml");
  writeFileSync(file, STACK);
  writeFileSync(join(cluster.directory, "key.txt"), "secret");
  const deploy = async () => {
    await mixed.run("t1", "stack", "deploy", "--compose-file", file, "shop");
    return mixed.run("t1", "service", "ps", "shop_app", "--quiet");
  };
  t.is(await deploy(), await deploy(), "an unchanged stack keeps its task");
  t.regex(await mixed.run("t1", "config", "inspect", RECORD), /stack\.yaml/, "tsctl has written the record itself");
}

async function refuseFeatures({ t, cluster }: Scene): Promise<void> {
  const refusal = async (...args: readonly string[]) => {
    const { status, stderr } = await cluster.outcomeMeanwhile(args, "t1");
    t.not(status, 0, args.join(" "));
    return stderr;
  };
  const needsOurLeader = [
    ["exec", "db.1", "true"],
    ["net", "inspect", "shop"],
    ["volume", "ls"],
    ["volume", "move", "data", "--to", "t1"],
    ["service", "rebalance", "db"],
    ["cluster", "rotate-network-keys"],
  ];
  for (const args of needsOurLeader) {
    t.regex(await refusal(...args), /^[^\n]*Docker's managers is the leader: run "tsctl debug transfer t1"[^\n]*\n$/);
  }
  const ignoredByDocker = [
    ["service", "create", "--name", "process", "--", "sleep", "1000"],
    ["service", "update", "--label-add", "tswarm.at-most-one=true", "db"],
    ["network", "create", "--opt", "encryption=wireguard", "private"],
  ];
  for (const args of ignoredByDocker) t.regex(await refusal(...args), /needs tswarm on all managers.* on d first/s);
}

/** Until the node has entered Raft, Docker refuses to demote it. */
async function promoteWithDelay({ t, cluster, mixed }: Scene): Promise<void> {
  const open = cluster.block("t2", { port: 2377, direction: "in", reject: true });
  await mixed.until("t1", ["node", "promote", "t2"]);
  const { stderr } = await cluster.outcomeMeanwhile(["node", "demote", "t2"], "t1");
  t.regex(oneLine(stderr), /demoting a node whose manager has never started .*"tsctl debug transfer t1"/);
  open();
}

async function loseDockerLeader({ cluster, mixed }: Scene): Promise<void> {
  // After a transfer that has timed out, either of tswarm's managers may lead.
  await cluster.until("Docker leads", async () => {
    const leader = await cluster.leaderName();
    if (leader) await cluster.outcomeMeanwhile(["debug", "transfer", "d"], leader);
    return (await mixed.run("t1", "node", "ls")).match(/ d .* Leader /) !== null;
  });
  cluster.cut("d");
  // This needs one of tswarm's managers to lead, and the agent to be linked to it.
  await mixed.until("t1", ["exec", "db.1", "true"]);
  await mixed.until("t2", ["node", "demote", "d"]);
  await mixed.until("t1", ["info"], (output) => /Managers: +2/.test(output));
}

function dockerHost(cluster: Cluster): string {
  return `unix://${localSockets(cluster.socketOf("t1")).docker}`;
}
