/** Tests who reaches whom among tasks, standalone containers, hosts and clients, with `docker` on two hosts. Needs root. */
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { ask } from "../agent/mesh/ask.js";
import {
  addressOn,
  checksOnHosts,
  containerOf,
  fromContainer,
  fromHost,
  IMAGE,
  loadImage,
  NO_ANSWER,
  SERVICE_FLAGS,
} from "./network-hosts.js";

const check = checksOnHosts("np");

/** The standalone containers on the first host, with their networks. */
const CONTAINERS = { near: "shop", apart: "other", shut: "vault", local: "bridge" } as const;

check("tasks and containers reach each other on both hosts, and are seen as themselves", async (scene) => {
  const { cluster, one, two, answers } = scene;
  await loadImage(cluster);
  for (const network of ["shop", "other", "--internal vault"]) {
    await one.docker(`network create -d overlay --attachable ${network}`);
  }
  await one.docker(
    `service create ${SERVICE_FLAGS} --name web --mode global --network shop -p 8080:80 -p 8080:80/udp ${IMAGE}`,
  );
  const onFirst = "--constraint node.hostname==host1 --publish mode=host,published=8081,target=80";
  await one.docker(`service create ${SERVICE_FLAGS} --name solo --network shop ${onFirst} ${IMAGE}`);
  for (const [name, network] of Object.entries(CONTAINERS)) {
    await one.docker(`run -d --name ${name} --hostname ${name} --network ${network} ${IMAGE}`);
  }
  await two.docker(`run -d --name far --hostname far --network shop ${IMAGE}`);

  const members = [
    { user: one, container: "near", name: "near" },
    { user: two, container: "far", name: "far" },
    { user: one, container: await containerOf(one, "web"), name: "web-host1" },
    { user: two, container: await containerOf(two, "web"), name: "web-host2" },
  ];
  const addresses = await Promise.all(members.map(({ user, container }) => addressOn(user, container, "shop")));
  for (const [index, { user, container }] of members.entries()) {
    const call = fromContainer(user, container);
    const seenBy = (name: string) => new RegExp(`^${name} ${addresses[index]}$`);
    for (const [to, { name }] of members.entries()) await answers(call, addresses[to]!, seenBy(name));
    await answers(call, "web", seenBy("web-host1"), seenBy("web-host2"));
  }
});

check("a task and a container have the addresses that docker shows, and the MTU of their network", async (scene) => {
  const { t, one } = scene;
  const task = await containerOf(one, "solo");
  const address = await addressOn(one, task, "shop");
  const format = "{{with.NetworkSettings.Networks.shop}}{{.MacAddress}},{{.IPAddress}}/{{.IPPrefixLen}}{{end}}";
  for (const container of ["near", task]) {
    const [mac, prefix] = (await one.docker(`inspect --format ${format} ${container}`)).split(",");
    t.regex(
      await one.docker(`exec ${container} ip address`),
      new RegExp(`mtu 1450 .*\n.*ether ${mac} .*\n +inet ${prefix} `),
    );
  }
  const ofTask = "{{range .NetworksAttachments}}{{index .Addresses 0}}{{end}}";
  const prefix = await one.docker(`inspect ${await one.docker("service ps -q solo")}`, { rest: ["--format", ofTask] });
  t.is(prefix, `${address}/22`);
});

check("a published port answers its own host, and everything on that host that has a way out", async (scene) => {
  const { cluster, one, answers } = scene;
  const containers = ["local", "near", "apart", await containerOf(one, "web"), await containerOf(one, "solo")];
  const callers = [fromHost(cluster, "host1"), ...containers.map((container) => fromContainer(one, container))];
  const { address } = cluster.host("host1");
  for (const call of callers) {
    await answers(call, `${address}:8080`, /^web-host1 /, /^web-host2 /);
    await answers(call, `${address}:8081`, /^solo-host1 /);
  }
  await answers(callers[0]!, "127.0.0.1:8080", /^web-host1 /, /^web-host2 /);
  await answers(callers[0]!, "127.0.0.1:8081", /^solo-host1 /);
});

check("a client is refused where no task has the port, and where the task does not listen", async (scene) => {
  const { t, cluster } = scene;
  const { namespace } = cluster.host("client");
  const refused = ["error ECONNREFUSED", "error ECONNREFUSED"];
  t.deepEqual(await ask(namespace, "tcp", cluster.host("host2").address, 8081, 2), refused);
  t.deepEqual(await ask(namespace, "udp", cluster.host("host1").address, 8080, 2), refused);
});

check("only a network that is not internal leads outside, with the address of the host", async (scene) => {
  const { t, cluster, one, two, answers } = scene;
  // The task in host mode sees its clients' own addresses, so it stands for a server outside of the second host.
  const outside = `${cluster.host("host1").address}:8081`;
  await two.docker(`run -d --name shut --network vault ${IMAGE}`);
  const seen = new RegExp(`^solo-host1 ${cluster.host("host2").address}$`);
  await answers(fromContainer(two, "far"), outside, seen);
  await answers(fromContainer(two, "shut"), await addressOn(one, "shut", "vault"), /^shut /);
  t.is(await fromContainer(two, "shut")(outside), NO_ANSWER);
  await two.docker("network connect other shut");
  await answers(fromContainer(two, "shut"), outside, seen);
  await two.docker("network disconnect other shut");
  t.is(await fromContainer(two, "shut")(outside), NO_ANSWER);
});

check("a container is not reached from another network, nor at its address on the gateway bridge", async (scene) => {
  const { t, cluster, one, two, answers } = scene;
  const task = await containerOf(one, "web");
  const onBridge = async (container: string) =>
    /inet (172\.[\d.]+)/.exec(await one.docker(`exec ${container} ip -4 address`))![1]!;
  const bridged = [await onBridge("near"), await onBridge(task)];
  for (const address of bridged) await answers(fromHost(cluster, "host1"), address, /^(near|web-host1) /);
  const hidden = [...bridged, await addressOn(one, "near", "shop"), await addressOn(two, "far", "shop")];
  const calls = ["apart", "local"].flatMap((name) => hidden.map((address) => fromContainer(one, name)(address)));
  t.deepEqual(new Set(await Promise.all(calls)), new Set([NO_ANSWER]));
  for (const address of bridged) {
    cluster.run("client", ["ip", "route", "add", address, "via", cluster.host("host1").address]);
    t.is(await fromHost(cluster, "client")(address), NO_ANSWER, "a neighbour with a route");
  }
});

check("a running container is refused by a network that is not attachable, and stays as it is", async (scene) => {
  const { t, one, two } = scene;
  await one.docker("network create -d overlay back");
  for (const [user, container] of [
    [one, "near"],
    [two, "far"],
  ] as const) {
    for (const network of ["back", "ingress"]) {
      await user.fails(`network connect ${network} ${container}`, /not manually attachable/);
    }
    const { NetworkSettings } = await user.inspect<{ NetworkSettings: { Networks: object } }>("container", container);
    t.deepEqual(Object.keys(NetworkSettings.Networks), ["shop"]);
  }
  await one.fails("network rm other", /network other is in use by task/);
});

check("a name that an engine's network shares with the cluster's needs a scope", async (scene) => {
  const { t, cluster, one } = scene;
  const engine = ["docker", "-H", `unix://${cluster.engines.of("host1").socket}`];
  cluster.run("host1", [...engine, "network", "create", "back"]);
  const scopes = async () => (await one.docker("network ls --filter name=back --format {{.Scope}}")).split("\n").sort();
  await one.fails("network inspect back", /network back is ambiguous/);
  await one.fails("network rm back", /network back is ambiguous/);
  t.deepEqual(await scopes(), ["local", "swarm"]);
  const curl = ["curl", "-s", "--unix-socket", localSockets(cluster.socketOf("host1")).docker];
  for (const Scope of ["local", "swarm"]) {
    t.like(JSON.parse(cluster.run("host1", [...curl, `http://docker/networks/back?scope=${Scope}`])), { Scope });
  }
});
