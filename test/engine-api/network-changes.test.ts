/** Tests that traffic follows changes of services, networks and nodes, with `docker` on two hosts. Needs root. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { sandboxNamespace } from "../../overlay/names.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { missingProbe } from "../kernel/probes.js";
import {
  addressOn,
  checksOnHosts,
  containerOf,
  fromContainer,
  fromHost,
  IMAGE,
  loadImage,
  NO_ANSWER,
  type Scene,
  SERVICE_FLAGS,
} from "./network-hosts.js";

const check = checksOnHosts("nc");
const BOTH = [/^web-host1 /, /^web-host2 /] as const;
const PATIENCE_SECONDS = 30;
const NETWORKS = 100;
const NETWORKS_OF_SERVICE = 20;

async function update({ one }: Scene, flags: string, service = "web"): Promise<void> {
  await one.docker(`service update --quiet --no-resolve-image ${flags} ${service}`);
}

function virtualIp({ one }: Scene, service: string): Promise<string> {
  return one
    .docker(`service inspect --format {{range.Endpoint.VirtualIPs}}{{.Addr}}{{end}} ${service}`)
    .then((prefix) => prefix.split("/")[0]!);
}

check("a service changes between a virtual IP and dnsrr", async (scene) => {
  const { t, cluster, one, two, answers } = scene;
  await loadImage(cluster);
  for (const network of ["shop", "other"]) await one.docker(`network create -d overlay --attachable ${network}`);
  await one.docker(`service create ${SERVICE_FLAGS} --name web --mode global --network shop ${IMAGE}`);
  await one.docker(`run -d --name near --hostname near --network shop ${IMAGE}`);
  await two.docker(`run -d --name far --hostname far --network shop ${IMAGE}`);
  const call = fromContainer(two, "far");
  await answers(call, "web", ...BOTH);
  const old = await virtualIp(scene, "web");

  await update(scene, "--endpoint-mode dnsrr");
  await answers(call, old, new RegExp(NO_ANSWER));
  for (const user of [one, two]) {
    const address = await addressOn(user, await containerOf(user, "web"), "shop");
    await two.until("exec far nslookup -type=a web", new RegExp(`Address: ${address}$`, "m"));
  }
  t.is(await virtualIp(scene, "web"), "");

  await update(scene, "--endpoint-mode vip");
  const address = await virtualIp(scene, "web");
  await two.until("exec far nslookup -type=a web", new RegExp(`Address: ${address}$`, "m"));
  await answers(call, address, ...BOTH);
});

check("a service is reached on a network from when it is added until it is removed", async (scene) => {
  const { t, two, answers } = scene;
  await two.docker(`run -d --name apart --network other ${IMAGE}`);
  const call = fromContainer(two, "apart");
  await update(scene, "--network-add name=other,alias=www");
  await answers(call, "www", ...BOTH);
  const address = /Address: (\S+)$/.exec(await two.docker("exec apart nslookup -type=a web"))![1]!;
  await update(scene, "--network-rm other");
  await answers(call, address, new RegExp(NO_ANSWER));
  t.is(await call("web"), NO_ANSWER);
  await two.docker("rm -f apart");
});

check(
  "after a series of hasty changes of its scale, a virtual IP leads only to the task that is left",
  async (scene) => {
    const { t, one, two, answers } = scene;
    await one.docker(`service create ${SERVICE_FLAGS} --name busy --network shop ${IMAGE}`);
    for (let round = 0; round < 5; round++) {
      for (const replicas of [5, 1]) await one.until(`service scale --detach busy=${replicas}`, /scaled/);
    }
    await one.until("service ps --format {{.CurrentState}} busy", /^Running [^\n]*\n$/);
    const call = fromContainer(two, "far");
    await answers(call, "busy", /^busy-/);
    for (let count = 0; count < 10; count++) t.regex(await call("busy", PATIENCE_SECONDS), /^busy-/);
    await one.docker("service rm busy");
  },
);

check(
  "a published port stays while another service's port of the same number and UDP comes and goes",
  async (scene) => {
    const { t, cluster, one, answers } = scene;
    await update(scene, "--publish-add 8080:80");
    const call = fromHost(cluster, "client");
    const target = `${cluster.host("host2").address}:8080`;
    await answers(call, target, ...BOTH);
    await one.docker(`service create ${SERVICE_FLAGS} --name twin --publish 8080:53/udp ${IMAGE}`);
    const untilUdp = (isPublished: boolean) =>
      cluster.until(`the UDP port is ${isPublished ? "published" : "gone"}`, async () => {
        t.regex(await call(target, PATIENCE_SECONDS), /^web-/);
        return /udp.*8080/.test(cluster.run("host2", ["nft", "list", "table", "ip", "tswarm"])) === isPublished;
      });
    await untilUdp(true);
    await one.docker("service rm twin");
    await untilUdp(false);
    await answers(call, target, ...BOTH);
  },
);

check("a node logs that its load balancer cannot be written, and catches up once it can", async (scene) => {
  const { cluster, answers } = scene;
  const sandbox = sandboxNamespace(cluster.nodeId("host2"), "ingress");
  // Only the program that owns a table may change it, and the table goes with that program.
  const takeTable = "add table ip tswarm-lb; delete table ip tswarm-lb; add table ip tswarm-lb { flags owner; }";
  const owner = spawn("ip", ["netns", "exec", sandbox, "nft", "--interactive"], {
    stdio: ["pipe", "ignore", "inherit"],
  });
  try {
    owner.stdin!.write(`${takeTable}\n`);
    const list = ["ip", "netns", "exec", sandbox, "nft", "list", "ruleset"];
    await cluster.until("the table is taken", () => cluster.run("host2", list).includes("flags owner"));
    const failures = () =>
      readFileSync(join(cluster.directory, "host2.log"), "utf8").match(/network setup .* failed.*ingress/g)?.length ??
      0;
    for (const change of ["first", "second"]) {
      const before = failures();
      await update(scene, `--detach --env-add CHANGE=${change}`);
      await cluster.until(`the ${change} failure is logged`, () => failures() > before);
    }
  } finally {
    owner.kill("SIGKILL");
    await once(owner, "exit");
  }
  await scene.one.until("service inspect --format {{.UpdateStatus.State}} web", /^completed/);
  await answers(fromHost(cluster, "client"), `${cluster.host("host2").address}:8080`, ...BOTH);
});

check("either a network is removed, or a container starts on it", async (scene) => {
  const { t, cluster, one } = scene;
  const succeeds = async (host: string, line: string) => {
    const socket = localSockets(cluster.socketOf(host)).docker;
    const [status] = await once(cluster.spawn(host, ["sh", "-c", `docker -H unix://${socket} ${line} 2>&1`]), "exit");
    return status === 0;
  };
  for (let round = 0; round < 6; round++) {
    const name = `race${round}`;
    await one.docker(`network create -d overlay --attachable ${name}`);
    await scene.two.docker(`create --name ${name} --network ${name} ${IMAGE}`);
    // Each removal comes some commands later than the one before, so that the race is tried at several points.
    const remove = async () => {
      for (let count = 0; count < 3 * round; count++) await one.docker("version");
      return succeeds("host1", `network rm ${name}`);
    };
    const [isStarted, isRemoved] = await Promise.all([succeeds("host2", `start ${name}`), remove()]);
    t.not(isStarted, isRemoved, name);
    t.is((await one.docker(`network ls -q --filter name=${name}`)) === "", isRemoved, name);
    await scene.two.docker(`rm -f ${name}`);
  }
});

check("a configuration cannot be removed from a node while a task uses its network", async ({ t, one }) => {
  await one.docker("network create --config-only --subnet 192.168.230.0/24 -o parent=eth0 lan-config");
  await one.docker("network create -d macvlan --scope swarm --config-from lan-config lan");
  await one.docker(`service create ${SERVICE_FLAGS} --name hub --network lan ${IMAGE}`);
  await containerOf(one, "hub");
  await one.fails("network rm lan-config", /in use/);
  t.not(await one.docker("network ls -q --filter name=lan-config"), "");
  await one.docker("service rm hub");
});

check("a container runs on an encrypted network only if its host can encrypt", async ({ t, one, two }) => {
  await one.docker("network create -d overlay --attachable --opt encrypted safe");
  await two.docker(`create --name kept --network safe ${IMAGE}`);
  await two.docker(`create --name gone --rm --network safe ${IMAGE}`);
  const canEncrypt = missingProbe(["esp", "xfrm-interface"]) === undefined;
  for (const name of ["kept", "gone"]) {
    if (canEncrypt) await two.docker(`start ${name}`);
    else await two.fails(`start ${name}`, /encrypt|ipsec/i);
  }
  const states = canEncrypt ? /^running\nrunning\n$/ : /^created\n$/;
  await two.until("ps -a --filter name=kept --filter name=gone --format {{.State}}", states);
  t.is(await two.docker("rm -f kept"), "kept");
});

check(
  "containers reach each other again when their hosts were parted for long enough to count as down",
  async (scene) => {
    const { cluster, one, two, answers } = scene;
    cluster.cut("host2");
    await one.until("node ls --format {{.Hostname}}:{{.Status}}", /^host2:Down$/m);
    cluster.heal("host2");
    await one.until("node ls --format {{.Hostname}}:{{.Status}}", /^host2:Ready$/m);
    await answers(fromContainer(one, "near"), "far", /^far /);
    await answers(fromContainer(two, "far"), "near", /^near /);
    await answers(fromContainer(two, "far"), "web", ...BOTH);
  },
);

check(
  "a node that leaves keeps its containers, without the cluster's networks, and serves again after a join",
  async (scene) => {
    const { t, cluster, one, two, answers } = scene;
    const first = cluster.host("host1").address;
    const second = cluster.host("host2").address;
    const client = fromHost(cluster, "client");
    await two.docker("swarm leave");
    t.is(await two.docker("network ls -q --filter scope=swarm"), "");
    t.is(await two.docker("inspect --format {{.State.Status}} far"), "running");
    t.notRegex(await two.docker("exec far ip -o -4 address"), /inet 10\./);
    await one.until("node ls --format {{.Hostname}}:{{.Status}}", /^host2:Down$/m);
    await answers(client, `${first}:8080`, /^web-host1 /);
    for (let count = 0; count < 4; count++) {
      t.regex(await client(`${first}:8080`, PATIENCE_SECONDS), /^web-host1 /);
      t.regex(await fromContainer(one, "near")("web", PATIENCE_SECONDS), /^web-host1 /);
    }

    const tunnels = second.replace(/\d+$/, "112");
    cluster.run("host2", ["ip", "address", "add", `${tunnels}/24`, "dev", "eth0"]);
    const token = await one.docker("swarm join-token -q worker");
    await two.docker(
      `swarm join --token ${token} --advertise-addr ${second} --data-path-addr ${tunnels} ${first}:2377`,
    );
    // From now on, only tunnels that end at the data path address work.
    const chain = `chain in { type filter hook ingress device "eth0" priority 0; ip daddr ${second} udp dport 4789 drop; }`;
    cluster.run("host2", ["nft", `table netdev provider { ${chain}; }`]);
    for (const address of [first, second]) await answers(client, `${address}:8080`, ...BOTH);
    await answers(fromContainer(one, "near"), "web", ...BOTH);
  },
);

check(`${NETWORKS} networks carry traffic between two hosts`, async (scene) => {
  const { one, two, answers } = scene;
  const names = Array.from({ length: NETWORKS }, (_, index) => `many${index}`);
  for (const name of names) await one.docker(`network create -d overlay ${name}`);
  for (let first = 0; first < NETWORKS; first += NETWORKS_OF_SERVICE) {
    const service = `many${first}`;
    const networks = names.slice(first, first + NETWORKS_OF_SERVICE);
    const flags = networks.map((name) => `--network ${name}`).join(" ");
    await one.docker(`service create ${SERVICE_FLAGS} --name ${service} --mode global ${flags} ${IMAGE}`);
  }
  for (const [index, network] of names.entries()) {
    const service = `many${index - (index % NETWORKS_OF_SERVICE)}`;
    const container = await containerOf(two, service);
    const call = fromContainer(one, await containerOf(one, service));
    await answers(call, await addressOn(two, container, network), new RegExp(`^${service}-host2 `));
  }
});
