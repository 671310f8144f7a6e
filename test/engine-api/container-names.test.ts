/** The names that tasks and containers of `docker run` resolve, on a host whose real engine has DNS settings. Needs root. */
import test, { type ExecutionContext } from "ava";
import { openNamespace } from "../../netns/index.js";
import { Cluster } from "../../scripts/fabric/cluster.js";
import { NAME_SERVER } from "../../scripts/fabric/engine-host.js";
import { makeImage } from "../../scripts/fabric/image.js";
import { RCODE } from "../../src/agent/dns/constants.js";
import { localSockets } from "../../src/model/nodes/local-sockets.js";
import { address, FakeUpstream } from "../agent/dns/fake-upstream.js";
import { DockerCliUser } from "./docker-cli-user.js";

const HOST = "host1";
const IMAGE = "names:1";
const SERVICE = "service create --detach --no-resolve-image --stop-signal KILL";
/** Each name server answers every name in `corp` with 192.0.2.N, where N is the last number of its own address. */
const SERVERS = { host: NAME_SERVER, engine: "203.0.113.7", loopback: "127.0.0.77", own: "203.0.113.9" };
const ENGINE = {
  dns: [SERVERS.engine, SERVERS.loopback],
  "dns-search": ["office.corp", "corp"],
  "dns-opts": ["timeout:20"],
};

let cluster: Cluster;
const closers: (() => void)[] = [];

test.before(async (t) => {
  t.timeout(180_000);
  cluster = await Cluster.start({ tag: `cn${process.pid % 10_000}`, hosts: [HOST], engines: ENGINE });
  await cluster.engines.load(
    makeImage({ tags: [IMAGE], config: { Cmd: ["sleep", "1000000"], StopSignal: "SIGKILL" } }),
  );
  using host = openNamespace(cluster.host(HOST).namespace);
  for (const server of Object.values(SERVERS)) {
    cluster.run(HOST, ["ip", "address", "add", `${server}/32`, "dev", "lo"]);
    await FakeUpstream.open({ teardown: (close) => closers.push(close) }, host, server, ({ query }) => {
      const { name } = query.questions[0]!;
      if (name.startsWith("nowhere.") || (name.startsWith("second.") && server === SERVERS.engine)) {
        return { rcode: RCODE.REFUSED };
      }
      if (!name.endsWith(".corp")) return { rcode: RCODE.NXDOMAIN };
      return { answers: address(query, 192, 0, 2, Number(server.split(".")[3])) };
    });
  }
});

test.afterEach.always((t) => {
  if (!t.passed) t.log(cluster?.logs());
});

test.after.always(async () => {
  for (const close of closers) close();
  await cluster?.remove();
});

/** Adds look-ups inside of containers to the docker command. */
class NamesUser extends DockerCliUser {
  shell(container: string, script: string): Promise<string> {
    return this.docker(`exec ${container} sh -c`, { rest: [script] });
  }

  /** Returns the sorted IPv4 addresses of a name, which is not completed by a search domain. */
  async addresses(container: string, name: string): Promise<string> {
    const output = await this.shell(container, `nslookup -type=a ${name}. || :`);
    return [...output.matchAll(/^Address: +([\d.]+)$/gm)]
      .map(([, found]) => found)
      .sort()
      .join();
  }

  untilAddresses(container: string, name: string, wanted: string): Promise<void> {
    const what = `${name} is "${wanted}" in ${container}`;
    return cluster.until(what, async () => (await this.addresses(container, name)) === wanted);
  }

  /** Returns the lines of resolv.conf, without its comments. */
  async settings(container: string): Promise<readonly string[]> {
    return (await this.shell(container, "grep '^[a-z]' /etc/resolv.conf")).split("\n");
  }

  async addressOn(container: string, subnet: string): Promise<string> {
    return this.shell(container, `ip -4 address | grep -o 'inet ${subnet}[0-9.]*' | cut -c6-`);
  }

  /** Waits for the container of a service's only task, and returns its name. */
  async containerOf(service: string): Promise<string> {
    const command = `ps --filter name=^${service}[.] --format {{.Names}}`;
    await this.until(command, /\w/);
    return this.docker(command);
  }

  async service(name: string, flags: string): Promise<string> {
    await this.docker(`${SERVICE} --name ${name} ${flags} ${IMAGE}`);
    return this.containerOf(name);
  }
}

function check(title: string, body: (t: ExecutionContext, user: NamesUser) => Promise<void>): void {
  test.serial(title, async (t) => {
    t.timeout(300_000);
    const host = `unix://${localSockets(cluster.socketOf(HOST)).docker}`;
    const { directory } = cluster;
    await body(t, new NamesUser(t, { PATH: process.env.PATH, DOCKER_CONFIG: directory, DOCKER_HOST: host }));
  });
}

check("tasks and containers get the engine's servers, search domains and options", async (t, user) => {
  await user.docker("network create -d overlay --attachable --subnet 10.9.0.0/24 shop");
  await user.docker(`run -d --name desk --network shop ${IMAGE}`);
  for (const container of [await user.service("web", "--network shop"), "desk"]) {
    const wanted = ["nameserver 127.0.0.11", "search office.corp corp", "options ndots:0 timeout:20"];
    t.deepEqual(await user.settings(container), wanted);
    await user.untilAddresses(container, "wiki.corp", "192.0.2.7");
    await user.untilAddresses(container, "tasks.corp", "192.0.2.7");
    // The first server refuses this name, and the next one is on the host's loopback.
    await user.untilAddresses(container, "second.corp", "192.0.2.77");
    t.regex(await user.shell(container, "nslookup -type=a nowhere.corp. || :"), /SERVFAIL/);
  }
});

check("each setting of a service or a container replaces that of the engine, and no other", async (t, user) => {
  await user.docker(`run -d --name own --network shop --dns-search . --dns-option ndots:2 ${IMAGE}`);
  t.deepEqual(await user.settings("own"), ["nameserver 127.0.0.11", "options ndots:2"]);
  await user.untilAddresses("own", "wiki.corp", "192.0.2.7");
  const task = await user.service("mail", `--dns ${SERVERS.own}`);
  t.deepEqual(await user.settings(task), await user.settings("desk"));
  await user.untilAddresses(task, "wiki.corp", "192.0.2.9");
});

check("the engine's servers are no way out of an internal network", async (t, user) => {
  await user.docker("network create -d overlay --internal back");
  const task = await user.service("closed", "--network back");
  t.regex(await user.shell(task, "nslookup -type=a wiki.corp. || :"), /NXDOMAIN/);
});

check("others find a task by its container name once it is healthy, and the task itself always", async (t, user) => {
  const health = "--health-cmd=/ok --health-interval 200ms --health-retries 1000000";
  const task = await user.service("db", `--network shop --hostname db-1 ${health}`);
  const own = await user.addressOn(task, "10.9.0.");
  t.is(await user.addresses(task, task), own);
  t.is(await user.addresses("desk", "db-1"), own);
  for (const name of [task, "tasks.db"]) t.is(await user.addresses("desk", name), "", name);
  await user.shell(task, "echo '#!/bin/sh' >/ok; chmod +x /ok");
  for (const name of [task, "tasks.db"]) await user.untilAddresses("desk", name, own);
});

check("a container's names follow its links, its new name and its end", async (t, user) => {
  await user.docker(`run -d --name Till --network shop --network-alias pay ${IMAGE}`);
  await user.docker(`run -d --name linked --network shop --network-alias pay --link Till:register ${IMAGE}`);
  const [till, linked] = [await user.addressOn("Till", "10.9.0."), await user.addressOn("linked", "10.9.0.")];
  for (const name of ["till", "TILL.shop", "register"]) t.is(await user.addresses("linked", name), till, name);
  t.is(await user.addresses("desk", "register"), "");
  t.is(await user.addresses("desk", "pay"), [till, linked].sort().join());
  t.is(await user.docker("inspect linked --format {{.NetworkSettings.Networks.shop.Links}}"), "[Till:register]");
  await user.docker("rename Till counter");
  await user.untilAddresses("desk", "counter", till);
  t.is(await user.addresses("desk", "till"), "");
  await user.docker("stop counter");
  await user.untilAddresses("desk", "pay", linked);
  await user.docker("network disconnect shop linked");
  t.is(await user.addresses("desk", "pay"), "");
});

check("a resolv.conf that a container has changed stays when its networks change", async (t, user) => {
  await user.docker("network create -d overlay --attachable stock");
  for (const [container, redirection] of [
    ["desk", ">>"],
    ["own", ">"],
  ] as const) {
    await user.shell(container, `echo 'nameserver ${SERVERS.own}' ${redirection} /etc/resolv.conf`);
    const edited = await user.shell(container, "cat /etc/resolv.conf");
    for (const change of ["connect stock", "connect bridge", "disconnect stock"]) {
      await user.docker(`network ${change} ${container}`);
      t.is(await user.shell(container, "cat /etc/resolv.conf"), edited, `${change} ${container}`);
    }
  }
});

check("tasks on a macvlan network find those of their node, also after a restart of the agent", async (t, user) => {
  cluster.run(HOST, "ip link add name side0 up type veth peer name side1".split(" "));
  await user.docker("network create --config-only --subnet 192.168.230.0/24 -o parent=side0 lan-config");
  await user.docker("network create -d macvlan --scope swarm --config-from lan-config lan");
  const hub = await user.service("hub", "--network name=lan,alias=home --hostname hub-1");
  const lamp = await user.service("lamp", "--network lan");
  const own = await user.addressOn(hub, "192.168.230.");
  for (const name of [hub, `${hub}.lan`, "hub-1", "hub", "home"]) await user.untilAddresses(lamp, name, own);
  t.is(await user.addresses(hub, hub), own);
  t.true((await user.shell(lamp, `nslookup ${own}`)).includes(`${hub}.lan`));
  const web = await user.containerOf("web");
  t.is(await user.addresses(web, hub), "");

  await cluster.stopDaemon(HOST);
  await cluster.startDaemon(HOST);
  await cluster.untilReady();
  t.is(await user.addresses(lamp, "hub-1"), own);
  await user.untilAddresses(web, "wiki.corp", "192.0.2.7");
  await user.docker("service rm hub");
  await user.untilAddresses(lamp, "hub-1", "");
});
