/** Tests that an update through the API changes what its client means to change, and nothing else. */
import test, { type ExecutionContext } from "ava";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { processService } from "../../manager/test-cluster.js";
import { startApi } from "./api-user.js";

type Json = Record<string, unknown>;
type Spec = Json & { TaskTemplate: Json & { ContainerSpec: Json } };

/** With a digest, the manager asks no node about the image. */
const IMAGE = `web@sha256:${"0".repeat(64)}`;

async function start(t: ExecutionContext) {
  const { cluster, user } = await startApi(t);
  const read = async (name: string, asked = {}) => {
    await cluster.manager.idle();
    return (await user.ask(`GET /services/${name}`, asked)).body as { Version: { Index: number }; Spec: Spec };
  };
  /** The ids of the tasks that match the service. */
  const tasks = async (name: string) => {
    await cluster.manager.idle();
    const filters = JSON.stringify({ service: [name], "_up-to-date": ["true"] });
    return (await user.ask("GET /tasks", { query: { filters } })).body as readonly { ID: string; Spec: Json }[];
  };
  return {
    cluster,
    user,
    read,
    tasks,
    async create(body: Json): Promise<void> {
      const answer = await user.ask("POST /services/create", { body });
      t.is(answer.status, 201, String(answer.body));
    },
    /** Writes a specification, and returns whether the task has stayed. */
    async keepsTask(name: string, body: unknown, version = 55): Promise<boolean> {
      const [before] = await tasks(name);
      const query = { version: String((await read(name)).Version.Index) };
      t.deepEqual(await user.ask(`POST /services/${name}/update`, { query, body, version }), {
        status: 200,
        body: { Warnings: null } as never,
      });
      return (await tasks(name)).some(({ ID }) => ID === before!.ID);
    },
  };
}

/** Removes keys at any depth, as a client does that has no fields for them. */
function without(json: unknown, keys: readonly string[]): unknown {
  return JSON.parse(JSON.stringify(json), (key, value) => (keys.includes(key) ? undefined : value));
}

const FULL = {
  Name: "web",
  TaskTemplate: {
    ContainerSpec: {
      Image: IMAGE,
      OomScoreAdj: 5,
      Sysctls: { "net.core.somaxconn": "99" },
      CapabilityDrop: ["CAP_MKNOD"],
      Ulimits: [{ Name: "nofile", Soft: 9, Hard: 9 }],
      Privileges: { NoNewPrivileges: true, Seccomp: { Mode: "unconfined" } },
      Healthcheck: { Test: ["CMD", "true"], StartInterval: 1e9 },
      Mounts: [
        {
          Type: "volume",
          Target: "/a",
          Source: "data",
          VolumeOptions: { Subpath: "a" },
        },
        { Type: "bind", Target: "/b", Source: "/b", BindOptions: { CreateMountpoint: true } },
        { Type: "tmpfs", Target: "/c", TmpfsOptions: { Options: [["exec"]] } },
      ],
    },
    Resources: { Limits: { MemoryBytes: 2 ** 25, Pids: 50 }, SwapBytes: 0, MemorySwappiness: 10 },
    Placement: { MaxReplicas: 3 },
  },
};

/** What a client of each version lacks beyond those of the row above. One that builds its request from scratch omits empty objects too. */
const UNKNOWN: readonly (readonly [number, readonly string[]])[] = [
  [51, ["SwapBytes", "MemorySwappiness"]],
  [45, ["OomScoreAdj", "TmpfsOptions"]],
  [41, ["Subpath", "Privileges", "StartInterval", "BindOptions"]],
  [39, ["Sysctls", "CapabilityDrop", "Ulimits", "Pids", "Placement"]],
];

test("a client keeps the fields that its version does not have", async (t) => {
  const { create, read, keepsTask } = await start(t);
  await create(FULL);
  const { Spec } = await read("web");
  const unknown: string[] = [];
  for (const [version, keys] of UNKNOWN) {
    unknown.push(...keys);
    const Labels = { by: String(version) };
    t.true(await keepsTask("web", without({ ...Spec, Labels }, unknown), version), `1.${version}`);
    t.deepEqual((await read("web")).Spec, { ...Spec, Labels }, `1.${version}`);
  }
  t.false(await keepsTask("web", without(Spec, ["SwapBytes"]), 52), "a client that has the field removes it");
  t.deepEqual((await read("web")).Spec, without(Spec, ["SwapBytes"]));
});

test("unknown fields go with what they belong to", async (t) => {
  const { create, read, keepsTask } = await start(t);
  await create(FULL);
  const Mounts = [{ Type: "volume", Target: "/d", Source: "data" }];
  await keepsTask("web", { Name: "web", TaskTemplate: { ContainerSpec: { Image: IMAGE, Mounts } } }, 41);
  const { ContainerSpec, Resources } = (await read("web")).Spec.TaskTemplate;
  t.like(ContainerSpec, { Healthcheck: undefined, OomScoreAdj: 5 });
  t.deepEqual(ContainerSpec.Mounts, Mounts);
  t.deepEqual(Resources, { MemorySwappiness: 10 }, "the swap limit ends with the memory limit");
});

test("a read and an unchanged write restart nothing, whoever has made the service", async (t) => {
  const { cluster, read, keepsTask } = await start(t);
  const zero = { seconds: 0, nanos: 0 };
  const healthcheck = { test: ["CMD", "true"], interval: zero, timeout: zero, startPeriod: zero, startInterval: zero };
  const mounts = [
    { type: 2, target: "/b", tmpfsOptions: { options: "null" } },
    { type: 2, target: "/a" },
  ];
  const container = (value: object) =>
    ({ runtime: { $case: "container", value: { image: IMAGE, ...value } } }) as const;
  const mode = { $case: "replicated", value: { replicas: 1 } } as const;
  const networks = [{ target: (await cluster.createNetwork("shop")).id }];
  const specs = [
    processService("process", 1),
    { annotations: { name: "least" }, mode, task: container({}) },
    { annotations: { name: "dockerd" }, mode, task: container({ healthcheck, mounts, privileges: {} }) },
    { annotations: { name: "old-networks" }, mode, task: container({}), networks },
  ];
  for (const spec of specs) {
    const name = spec.annotations!.name;
    await cluster.createService(ServiceSpec.fromPartial(spec));
    for (const [version, insertDefaults] of [
      [55, "0"],
      [41, "0"],
      [55, "1"],
    ] as const) {
      const { Spec } = await read(name, { version, query: { insertDefaults } });
      t.true(await keepsTask(name, Spec, version), `${name} in 1.${version}, insertDefaults=${insertDefaults}`);
    }
  }
  const { Spec } = await read("dockerd");
  (Spec.TaskTemplate.ContainerSpec.Mounts as Json[]).reverse();
  t.true(await keepsTask("dockerd", Spec), "docker service update sorts the mounts");
  t.deepEqual((await read("old-networks")).Spec.TaskTemplate.Networks, [{ Target: networks[0]!.target }]);
});

test("integers are 64 bits wide, and each new ForceUpdate replaces the task", async (t) => {
  const { cluster, create, read, tasks, keepsTask } = await start(t);
  const most = 2n ** 63n - 1n;
  const ContainerSpec = { Image: IMAGE, Ulimits: [{ Name: "core", Hard: most, Soft: most - 1n }] };
  const TaskTemplate = { ContainerSpec, RestartPolicy: { Window: most, MaxAttempts: 2n ** 64n - 1n } };
  await create({ Name: "web", TaskTemplate });
  for (const ForceUpdate of [2n ** 53n, 2n ** 53n + 1n, 17_671_234_567_890_123n, 2n ** 63n, 2n ** 64n - 1n, 1]) {
    t.false(await keepsTask("web", { Name: "web", TaskTemplate: { ...TaskTemplate, ForceUpdate } }), `${ForceUpdate}`);
    const { Spec } = await read("web");
    t.like(Spec, { TaskTemplate: { ...TaskTemplate, ForceUpdate } });
    t.deepEqual(Spec.Labels, {});
    t.like((await tasks("web"))[0]?.Spec, { ...TaskTemplate, ForceUpdate });
    t.true(await keepsTask("web", Spec));
  }
  const [service] = cluster.manager.store.view((store) => store.all("service"));
  t.notThrows(() => ServiceSpec.decode(ServiceSpec.encode(service!.spec!).finish()), "any release can read it");
});

test("a client that drops the address of a port does not open it, and neither does a rollback", async (t) => {
  const { user, create, read } = await start(t);
  const database = (label?: string) => ({
    Name: "db",
    Labels: label ? { "tswarm.publish-on": label } : {},
    TaskTemplate: { ContainerSpec: { Image: IMAGE } },
    EndpointSpec: { Ports: [{ PublishedPort: 5432, TargetPort: 5432 }] },
    Mode: { Replicated: { Replicas: 0 } },
  });
  const update = async (body: Json, rollback = "") => {
    const query = { version: String((await read("db")).Version.Index), rollback };
    return user.ask("POST /services/db/update", { query, body });
  };
  const warned = {
    body: { Warnings: ["port 5432/tcp, which was published only on 127.0.0.1, opens on all addresses"] },
  };
  await create(database("127.0.0.1:5432"));
  const refused = await update(database());
  t.is(refused.status, 400);
  t.regex(String(refused.body), /would open on all addresses; .* tswarm.publish-on=127.0.0.1:5432\/tcp; to open /);
  t.like(await update(database("0.0.0.0:5432")), warned);
  t.like(await update(database("127.0.0.1:5432")), { body: { Warnings: null } });
  t.like(await update(database("127.0.0.1:5432"), "previous"), {
    body: { Warnings: ["service db keeps the present label tswarm.publish-on, so that access stays restricted"] },
  });
  t.deepEqual((await read("db")).Spec.Labels, { "tswarm.publish-on": "127.0.0.1:5432/tcp" });
});

test("a client closes a port that has an address, and the other ports keep theirs", async (t) => {
  const { user, create, read } = await start(t);
  const portsOf = (numbers: readonly number[]) => ({
    Ports: numbers.map((port) => ({ PublishedPort: port, TargetPort: port })),
  });
  const publish = async (...numbers: readonly number[]) => {
    const { Version, Spec } = await read("web");
    const body = { ...Spec, EndpointSpec: portsOf(numbers) };
    const { status } = await user.ask("POST /services/web/update", { query: { version: String(Version.Index) }, body });
    return [status, (await read("web")).Spec.Labels];
  };
  const Labels = { "tswarm.publish-on": "127.0.0.1:81,127.0.0.1:83" };
  await create({
    Name: "web",
    Labels,
    TaskTemplate: { ContainerSpec: { Image: IMAGE } },
    EndpointSpec: portsOf([81, 83]),
    Mode: { Replicated: { Replicas: 0 } },
  });
  t.deepEqual(await publish(81, 84), [400, Labels], "a new port does not open in place of a restricted one");
  t.deepEqual(await publish(81), [200, { "tswarm.publish-on": "127.0.0.1:81/tcp" }]);
  t.deepEqual(await publish(), [200, {}]);
});

test("a client drops a list of addresses only with tswarm.may-drop", async (t) => {
  const { user, create, read } = await start(t);
  const database = (Labels: Record<string, string>) => ({
    Name: "db",
    Labels,
    TaskTemplate: { ContainerSpec: { Image: IMAGE } },
    EndpointSpec: { Ports: [{ PublishedPort: 5432, TargetPort: 5432 }] },
    Mode: { Replicated: { Replicas: 0 } },
  });
  const update = async (labels: Record<string, string>) => {
    const query = { version: String((await read("db")).Version.Index) };
    return user.ask("POST /services/db/update", { query, body: database(labels) });
  };
  await create(database({ "tswarm.allow-from": "10.0.0.1", "tswarm.allow-to": "none" }));
  const refused = await update({ "tswarm.may-drop": "allow-to" });
  t.is(refused.status, 400);
  t.regex(String(refused.body), /would lose the label tswarm.allow-from; .* tswarm.may-drop=allow-to,allow-from /);
  const { body } = await update({ "tswarm.may-drop": "allow-to", "tswarm.allow-from": "10.0.0.0/31" });
  t.deepEqual(
    (body as { Warnings: readonly string[] }).Warnings.map((text) => text.split(":")[0]),
    ["label tswarm.allow-from becomes less strict", "label tswarm.allow-to is removed from the service"],
  );
  await update({ "tswarm.allow-from": "10.0.0.1:5432" });
  const wider = database({ "tswarm.allow-from": "10.0.0.1:5432" });
  wider.EndpointSpec.Ports.push({ PublishedPort: 9187, TargetPort: 9187 });
  const query = { version: String((await read("db")).Version.Index) };
  const added = await user.ask("POST /services/db/update", { query, body: wider });
  t.is(added.status, 400);
  t.regex(String(added.body), /the new port 9187\/tcp would be open to all clients/);
});

test("settings without effect are accepted as in Docker, with warnings", async (t) => {
  const { user } = await start(t);
  const TaskTemplate = {
    ContainerSpec: { Image: IMAGE },
    Placement: { Preferences: [{ Spread: { SpreadDescriptor: "zone" } }] },
    Networks: [{ Target: "bridge", Aliases: ["db"], DriverOpts: { speed: "high" } }],
  };
  const { status, body } = await user.ask("POST /services/create", { body: { Name: "web", TaskTemplate } });
  t.is(status, 201);
  t.deepEqual(
    (body as { Warnings: readonly string[] }).Warnings.map((text) => text.split(" has no effect")[0]),
    ["the alias db", "the driver option speed", 'the placement preference "zone"'],
  );
});

test("an update that gives a bind mount another source names the data that stays behind", async (t) => {
  const { create, read, user } = await start(t);
  const binding = (Source: string) => ({
    Name: "web",
    TaskTemplate: { ContainerSpec: { Image: IMAGE, Mounts: [{ Type: "bind", Source, Target: "/data" }] } },
  });
  await create(binding("/srv/a"));
  const query = { version: String((await read("web")).Version.Index) };
  const { status, body } = await user.ask("POST /services/web/update", { query, body: binding("/srv/b") });
  t.is(status, 200);
  t.regex(JSON.stringify(body), /switches from \/srv\/a to \/srv\/b at \/data; .* data stays in \/srv\/a/);
});
