/** Follows the connections that a host sends straight to its own tasks, on the real kernel. */
import { existsSync } from "node:fs";
import type { ExecutionContext } from "ava";
import { until, untilSeen } from "../../../scripts/fabric/poll.js";
import { EndpointState, ItemState, RefusedGateway } from "../../../src/api/generated/tswarm/v1/link.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { type MeshHost, type MeshHosts, withMeshHosts } from "./mesh-hosts.js";
import {
  addressOf,
  type Client,
  type ClientOptions,
  connect,
  PORT,
  SpreadService,
  TASK_NAMES,
  taskOf,
} from "./spread-service.js";

const NEEDS = ["nftables", "vxlan"] as const;
/** How long a request that must fail is given. A slow machine cannot fail the test by it. */
const SILENCE_MS = 300;
const DRAINING = { state: EndpointState.ENDPOINT_DRAINING };

class Site {
  readonly service: SpreadService;
  readonly first: MeshHost;

  constructor(
    readonly t: ExecutionContext,
    readonly mesh: MeshHosts,
  ) {
    this.service = new SpreadService(mesh);
    this.first = mesh.hosts[0]!;
  }

  /** Opens connections to the first host, one after the other. @returns them with their first answers */
  async open(
    count: number,
    options: ClientOptions & { namespace?: string; to?: string } = {},
  ): Promise<[Client, string][]> {
    const { namespace = this.mesh.client.namespace, to = this.first.host.address } = options;
    const opened: [Client, string][] = [];
    while (opened.length < count) {
      const client = await connect(this.t, namespace, to, options);
      opened.push([client, await client.ask()]);
    }
    return opened;
  }

  async answers(...args: Parameters<Site["open"]>): Promise<string[]> {
    return (await this.open(...args)).map(([, answer]) => answer).sort();
  }

  /** Returns the names of the tasks that have answered, such as "aabbcc". */
  async shares(...args: Parameters<Site["open"]>): Promise<string> {
    return (await this.answers(...args)).map((answer) => answer.split(" ")[0]).join("");
  }

  /** Returns the names of the tasks whose connections have passed the first host's ingress sandbox. */
  async throughSandbox(count: number): Promise<string> {
    const opened = await this.open(count);
    const tracked = this.mesh.run(this.first.sandbox("ingress"), ["conntrack", "-L", "-p", "tcp"]);
    const passed = opened.filter(([{ port }]) => tracked.includes(`sport=${port} dport=${PORT}`));
    return passed
      .map(([, answer]) => answer[0])
      .sort()
      .join("");
  }

  nft(script: string, namespace = this.first.host.namespace): string {
    return this.mesh.run(namespace, ["nft", script]);
  }

  async paths(): Promise<string> {
    return (await this.first.observe()).paths.filter((path) => path.includes("/tcp")).join("\n");
  }

  async untilHealed(): Promise<void> {
    const drifted = async () =>
      (await this.first.observe()).items.filter(({ state }) => state !== ItemState.ITEM_PRESENT);
    await untilSeen("the host has no drift", drifted, (items) => items.length === 0, { intervalMs: 100 });
  }
}

function withSite(t: ExecutionContext, tag: string, work: (site: Site) => Promise<void>): Promise<void> {
  return withMeshHosts(t, tag, 2, async (mesh) => {
    const site = new Site(t, mesh);
    await site.service.start(t);
    await work(site);
  });
}

kernelTest.serial("all tasks get even shares, and see the same addresses on both paths", { needs: NEEDS }, (t) =>
  withSite(t, "dp", async (site) => {
    const { mesh, first, service } = site;
    const seen = (source: string) => TASK_NAMES.map((name) => `${name} ${source} ${addressOf(name)}`);
    t.deepEqual(await site.answers(3), seen(mesh.client.address));
    const { backends } = await first.count();
    t.deepEqual(
      backends.map(({ address, connections }) => `${address} ${connections}`).sort(),
      TASK_NAMES.map((name) => `${addressOf(name)} 1`),
    );
    t.true(
      backends.every(
        ({ serviceId, requestBytes, responseBytes }) =>
          serviceId === "web/ingress" && requestBytes > 100 && responseBytes > 100,
      ),
    );
    const { items } = await first.observe();
    const ofTcp = items.filter(({ kind }) => kind === "destination").slice(0, 3);
    t.deepEqual(
      ofTcp.map(({ weight, connections }) => [weight, connections]),
      Array(3).fill([1, 1]),
    );
    t.regex(
      await site.paths(),
      /tswarm0 → direct → web → a \S+ here \| b \S+ here → :80\n.*ingress sandbox.* → c \S+ by /,
    );
    t.is(await site.throughSandbox(6), "cc");
    t.is(await site.shares(9), "aaabbbccc");
    t.is(await site.shares(6, { protocol: "udp" }), "aabbcc");
    t.is(await site.shares(6, { to: mesh.hosts[1]!.host.address }), "aabbcc");

    t.deepEqual(
      await site.answers(3, { namespace: first.host.namespace, to: "127.0.0.1" }),
      seen("10.0.0.2"),
      "the host",
    );
    for (const setting of existsSync("/proc/sys/net/bridge") ? ["1", "0"] : [undefined]) {
      if (setting) mesh.run(first.host.namespace, ["sysctl", `net.bridge.bridge-nf-call-iptables=${setting}`]);
      await site.untilHealed();
      const own = { namespace: first.sandbox("a") };
      t.deepEqual(await site.answers(3, own), seen("10.0.0.2"), "a task calls its own published port");
      for (const protocol of ["tcp", "udp"] as const) {
        t.is(
          await site.shares(1, { ...own, protocol, port: 9001 }),
          "a",
          `a task calls its own ${protocol} port in host mode`,
        );
      }
    }

    mesh.run(mesh.client.namespace, ["ip", "address", "add", "10.0.0.77/32", "dev", "eth0"]);
    for (const { host } of mesh.hosts)
      mesh.run(host.namespace, ["ip", "route", "add", "10.0.0.77", "via", mesh.client.address]);
    t.deepEqual(await site.answers(3, { from: "10.0.0.77" }), seen("10.0.0.77"), "a client in the ingress subnet");

    await service.setRows({ service: { prefersSameNode: true } });
    t.is(await site.shares(4), "aabb");
    t.regex(await site.paths(), /→ c \S+ by \S+ \(not preferred\)/);
    t.is(await site.throughSandbox(4), "");
    await service.setRows({ service: { prefersSameNode: true }, tasks: { a: DRAINING, b: null } });
    t.is(await site.shares(2), "cc");

    await service.setRows({ service: { algorithm: "source-hash" } });
    const chosen = new Set<string>();
    for (let last = 100; last < 130; last++) {
      const from = mesh.client.address.replace(/\d+$/, String(last));
      mesh.run(mesh.client.namespace, ["ip", "address", "add", `${from}/32`, "dev", "eth0"]);
      const task = await site.shares(1, { from });
      chosen.add(task);
      t.is(await site.shares(1, { from, to: mesh.hosts[1]!.host.address }), task, `both hosts agree on ${from}`);
      t.is(await site.shares(1, { from, protocol: "udp" }), task, `both paths agree on ${from}`);
    }
    t.is(chosen.size, 3);

    // People save their rulesets with nft(8), and load them again.
    for (const namespace of [first.host.namespace, first.sandbox("a")]) {
      t.notThrows(() => mesh.run(namespace, ["sh", "-ec", "{ echo flush ruleset; nft list ruleset; } | nft -c -f -"]));
    }
  }),
);

kernelTest.serial(
  "a draining task keeps its connections, and a removed one cannot revive them",
  { needs: NEEDS },
  (t) =>
    withSite(t, "dq", async (site) => {
      const { first, service } = site;
      const openToEach = async () => new Map((await site.open(3)).map(([client, answer]) => [answer[0]!, client]));
      const open = await openToEach();
      await service.setRows({ tasks: { a: DRAINING } });
      t.is(await site.shares(4), "bbcc");
      t.regex(await open.get("a")!.ask(), /^a /);

      await service.setRows({ tasks: { a: null } });
      // As a former primary does that sends a late answer.
      await new Promise((sent) => service.accepted.get(open.get("a")!.port)!.write("late", sent));
      t.is(await open.get("a")!.ask(), "error ECONNRESET");
      for (const name of ["b", "c"]) t.is((await open.get(name)!.ask())[0], name);

      await service.setRows({});
      const later = await openToEach();
      await first.restart();
      await service.restore(first, { tasks: { b: null } });
      t.deepEqual(
        (await first.count()).backends.filter(({ connections }) => connections > 0),
        [],
        "nothing is counted twice",
      );
      t.is(await later.get("b")!.ask(), "error ECONNRESET", "a task was removed while the agent was away");
      t.regex(await later.get("a")!.ask(), /^a /);

      await service.setRows({});
      await first.change({ kind: "task", task: { ...taskOf("b"), administersNetwork: true } });
      t.is(await site.throughSandbox(6), "bbcc");
      t.regex(await site.paths(), /not direct: the task administers its network/);
    }),
);

kernelTest.serial("open connections survive when the host forgets them", { needs: NEEDS }, (t) =>
  withSite(t, "ds", async (site) => {
    const { mesh, first, service } = site;
    const onHost = (...command: string[]) => mesh.run(first.host.namespace, command);
    /** Returns the names of the tasks that still answer on their connections. */
    const survivors = async (opened: readonly [Client, string][], forget: () => unknown) => {
      await forget();
      let names = "";
      for (const [client, answer] of opened) {
        const again = await client.ask();
        if (again === answer) names += answer[0];
        else t.is(again, "error ECONNRESET");
      }
      return [...names].sort().join("");
    };
    const flush = () => onHost("conntrack", "-F");
    t.is(await survivors(await site.open(12), flush), "cccc", "those through the ingress sandbox");
    t.is(await site.shares(6), "aabbcc");
    const local = { namespace: first.host.namespace, to: "127.0.0.1" };
    t.is(await survivors(await site.open(6, local), flush), "cc", "those of the host's own programs");

    await service.setRows({ tasks: { b: null, c: null } });
    t.is(await survivors(await site.open(3), flush), "aaa", "those to the only task");
    await service.setRows({ service: { algorithm: "source-hash" } });
    const hashed: [Client, string][] = [];
    for (let last = 100; last < 112; last++) {
      const from = mesh.client.address.replace(/\d+$/, String(last));
      mesh.run(mesh.client.namespace, ["ip", "address", "add", `${from}/32`, "dev", "eth0"]);
      hashed.push(...(await site.open(1, { from })));
    }
    t.regex(await survivors(hashed, flush), /^(?=.{12}$)a+b+c+$/, "all with source hash");

    await service.setRows({});
    const timeout = "net.netfilter.nf_conntrack_tcp_timeout_established";
    onHost("sysctl", `${timeout}=1`);
    await until("the path is the old one", async () => /not direct: .*timeout_established/.test(await site.paths()));
    flush();
    const expire = () => until("the entries expire", () => onHost("conntrack", "-L", "-p", "tcp") === "");
    t.is(await survivors(await site.open(6), expire), "aabbcc", "all on a host with a short timeout");
    onHost("sysctl", `${timeout}=432000`);
    await until("the path is direct", async () => (await site.paths()).includes("→ direct →"));
  }),
);

kernelTest.serial(
  "tasks refuse a gateway's narrowed ports, and newer tasks all of its packets",
  { needs: NEEDS },
  (t) =>
    withSite(t, "du", async (site) => {
      const { mesh, first, service } = site;
      const onlyRemote = { a: null, b: null };
      const refuse = (more: Partial<RefusedGateway>) => {
        const gateways = [RefusedGateway.fromPartial({ nodeId: first.nodeId, ...more })];
        return service.setRows({ tasks: onlyRemote, service: { refused: { gateways } } });
      };
      const isSilent = async (protocol: "tcp" | "udp") => {
        const client = await connect(t, mesh.client.namespace, first.host.address, { protocol });
        return (await client.ask(SILENCE_MS)) === "error ABORT_ERR";
      };
      await service.setRows({ tasks: onlyRemote });
      const [[open]] = (await site.open(1)) as [[Client, string]];
      await refuse({ ports: [`${PORT}/tcp`] });
      t.regex(await open.ask(SILENCE_MS), /^error/);
      t.true(await isSilent("tcp"));
      t.is(await site.shares(1, { protocol: "udp" }), "c");
      t.is(await site.shares(1, { to: mesh.hosts[1]!.host.address }), "c");
      await refuse({ taskIds: ["c"] });
      t.deepEqual([await isSilent("tcp"), await isSilent("udp")], [true, true]);
      await service.setRows({ tasks: onlyRemote });
      t.is(await site.shares(1), "c");
    }),
);

kernelTest.serial("an operator switches the direct path off", { needs: NEEDS }, (t) =>
  withMeshHosts(
    t,
    "dt",
    2,
    async (mesh) => {
      const site = new Site(t, mesh);
      await site.service.start(t);
      t.regex(await site.paths(), /not direct: tswarmd runs with --no-direct-path/);
      const opened = await site.open(6);
      mesh.run(site.first.host.namespace, ["conntrack", "-F"]);
      for (const [client, answer] of opened) t.is(await client.ask(), answer);
      t.is(await site.throughSandbox(6), "aabbcc");
    },
    [{ noDirectPath: true }],
  ),
);

kernelTest.serial("the host's firewall sees direct connections, and lost rules return", { needs: NEEDS }, (t) =>
  withSite(t, "dr", async (site) => {
    const { mesh, first, service } = site;
    await service.setRows({ tasks: { c: null } });
    const [[open]] = (await site.open(1)) as [[Client, string]];
    const firewall = (rule: string) =>
      site.nft(
        `table inet site; flush table inet site; table inet site { chain f { type filter hook forward priority 0; ${rule}; }; }`,
      );
    const isRefused = async (namespace: string, address: string) =>
      (await (await connect(t, namespace, address)).ask(SILENCE_MS)).startsWith("error");

    firewall(`oifname tswarm0 ip saddr ${mesh.client.address} tcp dport ${PORT} drop`);
    t.regex(await open.ask(SILENCE_MS), /^error/, "a ban stops an open connection");
    t.true(await isRefused(mesh.client.namespace, first.host.address));

    const onBridge = (id: string) =>
      /inet ([\d.]+)/.exec(mesh.run(first.sandbox(id), ["ip", "-4", "address", "show", "eth1"]))![1]!;
    for (const named of [onBridge("ingress"), `{ ${onBridge("ingress")}, 192.0.2.1 }`]) {
      firewall("accept");
      await until("the path is direct", async () => (await site.paths()).includes("→ direct →"));
      firewall(`ip daddr ${named} drop`);
      await until("the path is the old one", async () => /not direct: a rule of the host/.test(await site.paths()));
      t.true(await isRefused(mesh.client.namespace, first.host.address), `a rule that names ${named} holds`);
    }
    firewall("accept");
    await until("the path is direct", async () => (await site.paths()).includes("→ direct →"));

    mesh.run(mesh.client.namespace, ["ip", "route", "add", onBridge("a"), "via", first.host.address]);
    t.true(await isRefused(mesh.client.namespace, onBridge("a")), "a neighbour routes to the task");
    t.true(await isRefused(first.sandbox("b"), onBridge("a")), "another task calls it on the bridge");

    await service.setRows({});
    for (const namespace of [first.host.namespace, first.sandbox("a"), first.sandbox("ingress")])
      site.nft("flush ruleset", namespace);
    await site.untilHealed();
    t.is(await site.shares(6), "aabbcc");
    t.is(await site.throughSandbox(3), "c");
  }),
);
