/** Tests the flags for the lists of clients and destinations, and what tsctl says about the lists on a real manager. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import { Node } from "../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ContainerSpec, NodeSpec_Availability } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { NodeRole, NodeStatus_State } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { draftService } from "../../src/cli/service/spec/create.js";
import { readServiceUpdate } from "../../src/cli/service/spec/update.js";
import { CHANGES } from "../../src/manager/features/monitoring/history/lanes.js";
import { oneLine } from "../../src/model/text/message-parts.js";
import { checkChange } from "../../src/operations/volumes/check-service.js";
import { database, FROM, LONG, TO, WITHOUT_NFTABLES } from "../manager/allow-lists/bed.js";
import { app, startShop } from "../manager/deployments/shop.js";
import type { TestCluster } from "../manager/test-cluster.js";
import { execute } from "./run.js";

const CREATE = "service create --detach --no-resolve-image --image db:1 --name db";

const labelsOf = ({ manager }: TestCluster, name: string) =>
  manager.store.view((read) => read.find("service", "name", name))[0]!.spec!.annotations!.labels;

/** The flags of `create`, those of `update`, and the labels or the error. */
const EDITS: readonly (readonly [object, object, Record<string, string> | RegExp])[] = [
  [
    { allowFrom: ["10.0.0.1, 10.0.0.2", "10.0.0.1/32"], allowTo: ["none"] },
    {},
    { [FROM]: "10.0.0.1/32,10.0.0.2", [TO]: "none" },
  ],
  [{}, { allowToAdd: ["public:443"] }, { [TO]: "public:443" }],
  [{ allowTo: ["a.example:443"] }, { allowToAdd: ["b.example:443"] }, { [TO]: "a.example:443,b.example:443" }],
  [{ allowTo: ["a.example,b.example"] }, { allowToRm: ["A.example."] }, { [TO]: "b.example" }],
  [{ allowTo: ["none"] }, { allowToAdd: ["public:443"] }, { [TO]: "public:443" }],
  [{ allowTo: ["public"] }, { allowToRm: ["public"], allowToAdd: ["none"] }, { [TO]: "none" }],
  [{ allowFrom: ["none"] }, { allowFromAdd: ["10.0.0.1"] }, { [FROM]: "10.0.0.1" }],
  [{ allowFrom: ["none"] }, { allowFromAdd: ["10.0.0.1:5432"] }, { [FROM]: "none,10.0.0.1:5432" }],
  [{ allowFrom: ["2001:db8::1,10.0.0.1"] }, { allowFromRm: ["[2001:db8:0::1/128]"] }, { [FROM]: "10.0.0.1" }],
  [{ allowFrom: ["10.0.0.1:5432"] }, { allowFromRm: ["10.0.0.1:5432"], publishRm: ["5432"] }, {}],
  [
    { allowTo: ["public"] },
    { allowToRm: ["public"] },
    /^--allow-to-rm: the allow list would be empty; to allow nothing, add --allow-to-add none; .* --label-rm tswarm.allow-to$/,
  ],
  [{ allowFrom: ["10.0.0.1"] }, { allowFromRm: ["10.0.0.1"] }, /^--allow-from-rm: the allow list would be empty; /],
  [
    { allowFrom: ["none:80,10.0.0.1:5432"] },
    { allowFromRm: ["10.0.0.1:5432"] },
    /empty for port 5432\/tcp, .*; to allow nothing, add --allow-from-add none:5432\/tcp; /,
  ],
  [
    { allowFrom: ["10.0.0.0/24"] },
    { allowFromRm: ["10.0.0.1"] },
    /^--allow-from-rm: the label tswarm.allow-from has no entry 10.0.0.1$/,
  ],
  [{ allowTo: ["a.example,b.example,*.example"] }, {}, { [TO]: "a.example,b.example,*.example" }],
  [{ allowTo: ["a.example:443"] }, { allowToAdd: ["A.Example.:443"] }, { [TO]: "A.Example.:443" }],
  [
    { allowTo: ["A.example.,b.example,host-gateway"] },
    { allowToRm: ["a.EXAMPLE,Host-Gateway"] },
    { [TO]: "b.example" },
  ],
  [{ allowTo: ["*.example,public"] }, { allowToRm: ["a.example"] }, /has no entry a.example$/],
  [
    { allowTo: ["api.pay.example:80,b.example"] },
    { allowToRm: ["API.pay.example"] },
    /has no entry API.pay.example; did you mean api.pay.example:80\?$/,
  ],
  [{ allowTo: ["a.example,public"] }, { allowToRm: ["a.example:80"] }, /; did you mean a.example\?$/],
  [{ allowTo: ["10.0.0.1:80,10.0.0.1:443"] }, { allowToRm: ["10.0.0.1"] }, /mean 10.0.0.1:80,10.0.0.1:443\?$/],
  [{}, { allowToAdd: ["example"] }, /^--allow-to-add: "example" is not a full host name/],
  [{ allowFrom: [""] }, {}, /^--allow-from: the list is empty/],
  [
    { label: [`${TO}=nonsense`] },
    { allowToAdd: ["public"] },
    /^label tswarm.allow-to: "nonsense" is not a full host name/,
  ],
];

for (const [create, update, expected] of EDITS) {
  test(`create with ${JSON.stringify(create)}, then update with ${JSON.stringify(update)}`, (t) => {
    const labels = () => {
      const { spec } = draftService({ name: "db", image: "db", publish: ["5432:5432", "80:80"], ...create }, [], {});
      return readServiceUpdate({ ...update }, [], {}).apply(spec).annotations!.labels;
    };
    if (expected instanceof RegExp) t.throws(labels, { message: expected });
    else t.deepEqual(labels(), expected);
  });
}

test("a write that widens a list warns and is an event, and one that narrows it is neither", async (t) => {
  const { cluster, run, living } = await startShop(t);
  t.is((await run(`${CREATE} -p 5432:5432 --allow-from 10.0.0.0/24 --allow-to public`)).stderr, "");
  const update = async (flags: string) => (await run(`service update --detach db ${flags}`)).stderr;
  t.is(await update("--allow-from-rm 10.0.0.0/24 --allow-from-add 10.0.0.1"), "");
  t.regex(
    (await run("service rollback --allow-opening --detach db")).stderr,
    /allow-from becomes less strict: .* such as 10.0.0.0\n$/,
  );
  t.regex(
    (await run("service inspect --pretty db")).stdout,
    /Allowed clients: +10.0.0.0\/24\nAllowed destinations: +public\n/,
  );
  t.regex(await update(`--label-rm ${TO}`), /allow-to is removed/);
  const pages = cluster.manager.store.view((read) => CHANGES.pages.all(read));
  const opened = pages.flatMap(({ events }) => events).filter(({ action, warning }) => action === "open" && warning);
  t.deepEqual(
    opened.map(({ message }) => message.split(": ")[1]),
    ["label tswarm.allow-from becomes less strict", "label tswarm.allow-to is removed from the service"],
  );
  t.is(living().length, 1);
});

test("a changed list warns of a node that is down", async (t) => {
  const { cluster, run } = await startShop(t);
  await run(`${CREATE} -p 5432:5432 --allow-from 10.0.0.0/24,10.0.1.1`);
  const lost = { id: "lost", description: { hostname: "far" }, spec: {}, status: { state: NodeStatus_State.DOWN } };
  await cluster.manager.store.update((tx) => void tx.create("node", Node.fromPartial(lost)));
  const { stderr } = await run("service update --detach db --allow-from-rm 10.0.1.1");
  t.regex(stderr, /the new value of the label tswarm.allow-from is not yet enforced on node far, which is down/);
});

test("a port that gets a list warns of the nodes that close it", async (t) => {
  const { cluster, run, deploy } = await startShop(t);
  const nodes = { docker: { engineVersion: "28.5.2" }, legacy: { labels: WITHOUT_NFTABLES } };
  await cluster.manager.store.update((tx) => {
    for (const [id, engine] of Object.entries(nodes)) {
      const description = { hostname: id, engine };
      tx.create("node", Node.fromPartial({ id, description, spec: { availability: NodeSpec_Availability.DRAIN } }));
    }
  });
  const closed = async (line: string) =>
    [
      ...oneLine((await run(line)).stderr).matchAll(
        /node (\S+) cannot enforce label tswarm.allow-from, .* even the allowed clients on ([^;]*);.* needs (\w+)/g,
      ),
    ]
      .map(([, node, port, needed]) => `${port} on ${node}: ${needed}`)
      .sort();
  const onBoth = (port: string) => [`port ${port} on docker: tswarm`, `port ${port} on legacy: nf_tables`];
  const update = "service update --detach db";
  t.deepEqual(await closed(`${CREATE} -p 5432:5432`), []);
  t.deepEqual(await closed(`${update} --allow-from-add 10.0.0.1`), onBoth("5432/tcp"));
  t.deepEqual(await closed(`${update} --allow-from-add 10.0.0.2`), []);
  t.deepEqual(await closed(`${update} --publish-add 53:53/udp`), onBoth("53/udp"));
  t.deepEqual(await closed(`${update} --publish-add mode=host,published=81,target=81`), []);
  t.deepEqual(await closed(`${CREATE}2 -p target=80 --allow-from 10.0.0.1`), onBoth("::80/tcp"));
  const stack = deploy({ web: app("web:1", { ports: ["8080:80"] }, { [FROM]: "10.0.0.1" }) });
  t.deepEqual(await closed(stack), onBoth("8080/tcp"));
});

test("a port that is added beside a list of other ports is refused", async (t) => {
  const { cluster, deploy } = await startShop(t);
  const opened = async (line: string) => {
    const { status, stderr } = await execute(["-s", cluster.socket, ...line.trim().split(" ")]);
    const ports = oneLine(stderr).match(/port \S+(?= would be open to all clients)/g) ?? [];
    t.is(status, ports.length > 0 ? 1 : 0, stderr);
    t.notRegex(stderr, /opens to all clients/);
    return ports;
  };
  t.deepEqual(await opened(`${CREATE} -p 5432:5432 -p 80:80 --allow-from 10.0.0.1:5432`), []);
  t.deepEqual(await opened("service update --detach db --publish-add 127.0.0.1:81:81"), []);
  t.deepEqual(await opened("service update --detach db --publish-add 5432:5432/udp"), []);
  t.deepEqual(await opened("service update --detach db --publish-add 9187:9187"), ["port 9187/tcp"]);
  const everybody = "--allow-from-add 0.0.0.0/0:9187/tcp,[::/0]:9187/tcp";
  t.deepEqual(await opened(`service update --detach db --publish-add 9187:9187 ${everybody}`), []);
  const services = (name: string, ...ports: readonly string[]) => ({
    [name]: app("db:1", { ports }, { [FROM]: `10.0.0.1:${ports[0]!.split(":")[0]}` }),
  });
  t.deepEqual(await opened(deploy(services("pg", "6432:5432"))), []);
  t.deepEqual(await opened(deploy(services("pg", "6432:5432", "9188:9187"))), ["port 9188/tcp"]);
  const file = join(cluster.dir, "compose.yaml");
  const up = (...ports: readonly string[]) => {
    writeFileSync(file, JSON.stringify({ name: "site", services: services("pg", ...ports) }));
    return opened(`-f ${file} up --resolve-image never --verify 0s`);
  };
  t.deepEqual(await up("7432:5432"), []);
  t.deepEqual(await up("7432:5432", "9189:9187"), ["port 9189/tcp"]);
});

test("a list of clients warns of what it does not cover", async (t) => {
  const { run } = await startShop(t);
  const { stderr } = await run(`${CREATE} --allow-from 10.0.0.1 -l tswarm.http.host=db.test -l tswarm.http.port=80`);
  t.regex(stderr, /allow-from has no effect, as the service publishes no port/);
  t.regex(
    oneLine(stderr),
    /allow-from does not apply to route db.test\/, so .*; to restrict the route too, list the allowed addresses in the label tswarm\.http\.allow/,
  );
  t.notRegex((await run("service update --detach db --label-add tswarm.http.allow=10.0.0.1")).stderr, /allow-from/);
});

test("a stack with 10,000 prefixes is deployed, shown briefly, and rolled back with a warning", async (t) => {
  const { cluster, run, deploy, living } = await startShop(t);
  const stack = (list: string) => deploy({ db: app("db:1", { ports: ["5432:5432"] }, { [FROM]: list }) });
  await run(stack(`${LONG},10.0.0.1`));
  const [task] = living();
  const outputs = [
    await run(stack(LONG).replace("deploy", "diff").replace("--verify 0s ", "")),
    await run(stack(LONG)),
  ];
  for (const line of [
    "service inspect --pretty shop_db",
    "service history shop_db",
    "stack rollback --allow-opening --yes --verify 0s shop",
  ]) {
    outputs.push(await run(line));
  }
  const texts = outputs.map(({ stdout, stderr }) => stdout + stderr);
  t.deepEqual(
    texts.filter(({ length }) => length > 3000).map((text) => text.slice(0, 300)),
    [],
  );
  t.regex(texts[0]!, /10.0.0.1,100.128.0.128\/25,100.128.2.128\/25,… \(10001 entries\)/);
  t.regex(texts.at(-1)!, /allow-from becomes less strict: .* such as 10.0.0.1/);
  t.true(labelsOf(cluster, "shop_db")[FROM] === `${LONG},10.0.0.1`);
  t.deepEqual(
    living().map(({ id }) => id),
    [task!.id],
  );
});

test("a deployment warns when it drops a list, also by renaming the service", async (t) => {
  const { run, deploy } = await startShop(t);
  const db = (labels: object) => app("db:1", { ports: ["5432:5432"] }, labels);
  await run(deploy({ db: db({ [FROM]: "10.0.0.1:5432", [TO]: "none" }) }));
  t.regex((await run(deploy({ db: db({ [FROM]: "10.0.0.1:5432" }) }))).stderr, /label tswarm.allow-to is removed/);
  const { stderr } = await run(deploy({ pg: db({}) }, "--prune"));
  t.regex(
    oneLine(stderr),
    /service shop_pg: port 5432\/tcp opens to all clients when this service takes the port over from service shop_db; .* label tswarm.allow-from/,
  );
});

test("a deployment that undoes itself keeps the narrower list", async (t) => {
  const { cluster, run, deploy, images } = await startShop(t);
  await run(deploy({ db: app("db:1", {}, { [TO]: "public" }) }));
  const { stderr } = await run(deploy({ db: app("db:bad", {}, { [TO]: "public:443" }) }, "--rollback-on-failure"), 1);
  t.deepEqual([images(), labelsOf(cluster, "shop_db")[TO]], [["db:1"], "public:443"], stderr);
});

test("every client refuses a first list while a Docker manager could lead", async (t) => {
  const { cluster } = await startShop(t);
  const description = { hostname: "m2", engine: { engineVersion: "28.5.2" } };
  const docker = Node.fromPartial({ id: "m2", role: NodeRole.MANAGER, description });
  await cluster.manager.store.update((tx) => tx.create("node", docker));
  const connection = cluster.connect(t);
  const spec = database({ [TO]: "none" });
  const runtime = { $case: "container", value: ContainerSpec.fromPartial({ image: "db:1" }) } as const;
  const change = { current: undefined, spec: { ...spec, task: { ...spec.task!, runtime } } };
  await t.throwsAsync(checkChange(connection, change, { declaredVolumes: async () => [] }), {
    message: /tswarm.allow-to needs tswarm on all managers, .* on m2 first/,
  });
});

test("a write warns of a new name, of a wildcard that ends connections, and of names that open nothing", async (t) => {
  const { cluster, run, deploy } = await startShop(t);
  const stderr = async (line: string) => (await run(line)).stderr;
  const web = (list: string, more: object = {}) => ({ web: app("web:1", more, { [TO]: list }) });
  await run(deploy(web("public:443")));
  t.notRegex(await stderr(deploy(web("a.example:443"))), /allow-to/);
  const wildcard = await stderr(deploy(web("*.example:443")));
  t.regex(wildcard, /allow-to becomes less strict: its entry "\*.example:443" /);
  t.regex(wildcard, /open connections to hosts under \*.example will drop .* after the next DNS lookup/s);
  const pages = cluster.manager.store.view((read) => CHANGES.pages.all(read));
  t.is(pages.flatMap(({ events }) => events).filter(({ action }) => action === "open").length, 1);
  t.regex(await stderr(deploy(web("*.example:443", { cap_add: ["NET_ADMIN"] }))), /will be blocked, .* NET_ADMIN/);
  const networks = { back: { ipam: { config: [{ subnet: "10.9.0.0/24" }] } } };
  const onOverlay = web("*.example:443", { dns: ["10.9.0.53"], networks: ["back"] });
  t.regex(await stderr(deploy(onOverlay, "", { networks })), /on the service's own networks, .* will be blocked/);
  t.regex(await stderr(`${CREATE} --network shop_back --dns 10.9.0.53 --allow-to a.example`), /own networks/);
  t.is(await stderr("service update --detach db --label-add a=b"), "");
});

test("a list among the labels of a container is treated as tswarm.publish-on is", async (t) => {
  const { cluster, run, deploy } = await startShop(t);
  const services = { db: app("db:1", { labels: { [TO]: "none" } }) };
  const file = join(cluster.dir, "compose.yaml");
  writeFileSync(file, JSON.stringify({ name: "site", services }));
  for (const line of [deploy(services), `-f ${file} up --resolve-image never --verify 0s`]) {
    t.regex((await run(line, 1)).stderr, /tswarm.allow-to has no effect on a container/);
  }
});
