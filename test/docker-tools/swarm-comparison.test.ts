/** Compares tswarm with the engine's own Swarm mode: every route, filter and form of an id of services, tasks, nodes, secrets, configs and the swarm. */
import test from "ava";
import { Comparison, IMAGE, INIT, JOIN, type Row } from "../engine-api/comparison/comparison.js";

/** What differs on purpose in any answer. docs/reference/containers.md has the reasons. */
const DIFFERS = /\.Engine\.(Labels|Plugins)$|^body\.Warnings$|\.Labels\.tswarm\./;

let both: Comparison;

test.before(async () => {
  both = await Comparison.start(`sc${process.pid % 10_000}`, { nodes: 2, differs: DIFFERS });
});

test.after.always(() => both?.cluster.remove());

/** Marks requests that are refused with the same status, but in other words. */
const reworded = (...rows: readonly Row[]): Row[] => rows.map((row) => ({ ...row, differs: /^body\.message$/ }));
/** Marks requests whose answers have the task of a job, which Docker gives the slot 0. */
const withJob = (...rows: readonly Row[]): Row[] => rows.map((row) => ({ ...row, differs: /\.Slot$/ }));

const asks = (...requests: readonly string[]): Row[] => requests.map((ask) => ({ ask }));
const filtered = (ask: string, ...all: readonly object[]): Row[] => all.map((filters) => ({ ask, filters }));

/** The filters that all lists have, and malformed ones. @param id the name under which the id is kept */
const commonFilters = (path: string, id: string, name: string): Row[] => [
  ...asks(`GET ${path}`, `GET ${path}?filters=`, `GET ${path}?filters=null`, `GET ${path}?filters=%7B`),
  ...filtered(
    `GET ${path}`,
    {},
    [],
    { color: ["blue"] },
    { name: "x" },
    { name: [1] },
    { name: [] },
    { name: null },
    { name: [""] },
    ...[`{${id}}`, `{${id}:8}`, "-"].map((one) => ({ id: [one] })),
    ...(name.startsWith("{") ? [name] : [name, name.slice(1), name.toUpperCase()]).map((one) => ({ name: [one] })),
    { name: { [name]: true } },
    { name: { [name]: false } },
    { name: [name, "-"] },
    { name: [name], id: ["-"] },
    ...[["tier"], ["tier=front"], ["tier="], ["tier=back"], ["tier", "other"]].map((label) => ({ label })),
  ),
];

/** The ways to name an object, and to miss it. */
const idForms = (path: string, id: string, name: string): Row[] =>
  asks(...[`{${id}}`, `{${id}:8}`, name, `${name}x`, "0".repeat(25)].map((one) => `GET ${path}/${one}`));

const versionForms = (path: string, body: object): Row[] =>
  ["", "?version=x", "?version=-1", "?version=1", "?version=18446744073709551615", "?version=18446744073709551616"].map(
    (query) => ({ ask: `POST ${path}/update${query}`, body }),
  );

test.serial("a node without a swarm", (t) =>
  both.check(t, [
    ...["swarm", "swarm/unlockkey", "nodes", "services", "tasks", "secrets", "configs"].flatMap((path) =>
      asks(`GET /${path}`),
    ),
    ...asks("GET /nodes/x", "GET /services/x", "GET /tasks/x", "DELETE /services/x", "POST /swarm/leave"),
    ...asks("POST /swarm/update?version=1", "POST /swarm/unlock", "GET /services/x/logs?stdout=1"),
    { ask: "POST /swarm/join", body: { ListenAddr: "0.0.0.0" } },
    { ask: "POST /swarm/init", body: { ListenAddr: "0.0.0.0", Spec: { Name: "mine" } } },
    { ask: "POST /swarm/init", body: { ListenAddr: "0.0.0.0", DataPathPort: 80 } },
    { ask: "POST /swarm/init", body: { ListenAddr: "0.0.0.0", DefaultAddrPool: ["10.0.0.0/24"], SubnetSize: 16 } },
    { ask: "POST /swarm/init", body: { ListenAddr: "0.0.0.0", AdvertiseAddr: "nowhere0" } },
    { ask: "POST /swarm/init", body: { ListenAddr: "0.0.0.0", Availability: "asleep" } },
  ]),
);

const SETTINGS = {
  Labels: { a: "b" },
  Orchestration: { TaskHistoryRetentionLimit: 7 },
  Raft: {
    SnapshotInterval: 500,
    KeepOldSnapshots: 2,
    LogEntriesForSlowFollowers: 50,
    ElectionTick: 20,
    HeartbeatTick: 2,
  },
  Dispatcher: { HeartbeatPeriod: 7e9 },
  CAConfig: { NodeCertExpiry: 365 * 864e11 },
};
const INIT_AGAIN: Row = { ask: INIT.ask, body: INIT.body };
const SELF = { ask: "GET /nodes/{node}", until: /"State":"ready"/, differs: /^body\./ };

test.serial("the settings of an init, with and without force", (t) => {
  const place = { ListenAddr: "tcp://0.0.0.0:2377", AdvertiseAddr: "{address}", ForceNewCluster: true };
  const pools = { DefaultAddrPool: ["10.20.0.0/16"], SubnetSize: 26, DataPathPort: 4790 };
  const Spec = {
    Labels: { a: "c" },
    Orchestration: { TaskHistoryRetentionLimit: 0 },
    EncryptionConfig: { AutoLockManagers: true },
  };
  return both.check(t, [
    { ...INIT, body: { ...place, ...pools, Spec: SETTINGS, Availability: "drain" } },
    SELF,
    ...asks("GET /swarm", "GET /swarm/unlockkey", "GET /nodes"),
    INIT_AGAIN,
    { ...INIT, body: { ...place, ...pools, AutoLockManagers: true, Spec } },
    ...asks("GET /swarm", "GET /swarm/unlockkey", "POST /swarm/unlock"),
    ...asks("POST /swarm/leave", "POST /swarm/leave?force=1", "GET /swarm"),
  ]);
});

test.serial("the swarm", (t) => {
  const update = (query: string, body: unknown): Row[] => [
    { ask: `POST /swarm/update${query}`, versionOf: "/swarm", body },
    ...asks("GET /swarm", "GET /swarm/unlockkey"),
  ];
  const locked = { ...SETTINGS, EncryptionConfig: { AutoLockManagers: true } };
  return both.check(t, [
    INIT,
    SELF,
    ...JOIN,
    ...asks("GET /swarm"),
    { ask: "GET /info", differs: /^body\.(?!Swarm)/ },
    { ask: "GET /info", node: 2, differs: /^body\.(?!Swarm)/ },
    ...["GET /swarm", "GET /services", "GET /nodes/{node2}", "POST /swarm/unlock"].map((ask) => ({ ask, node: 2 })),
    JOIN[1]!,
    { ...INIT_AGAIN, node: 2 },
    { ask: INIT.ask, body: { ListenAddr: "0.0.0.0", ForceNewCluster: true }, node: 2 },
    ...versionForms("/swarm", SETTINGS),
    ...update("?rotateWorkerToken=true&rotateManagerToken=1", SETTINGS),
    ...update("?rotateManagerUnlockKey=true", locked),
    ...update("?rotateWorkerToken=yes", locked),
    ...update("", { ...locked, Name: "mine" }),
    ...update("", { ...locked, CAConfig: { NodeCertExpiry: 1e9 } }),
    ...update(
      "",
      JSON.stringify(SETTINGS).replace('"SnapshotInterval":500', '"SnapshotInterval":18446744073709551615'),
    ),
    ...update("", SETTINGS),
  ]);
});

test.serial("nodes", (t) => {
  const spec = { Role: "worker", Availability: "pause", Labels: { tier: "front" } };
  const update = (id: string, body: object): Row[] => [
    { ask: `POST /nodes/${id}/update`, versionOf: `/nodes/${id}`, body },
    { ask: `GET /nodes/${id}` },
  ];
  return both.check(t, [
    // Docker's update makes the membership of a node pending.
    ...filtered("GET /nodes", ...["accepted", "pending", "gone"].map((one) => ({ membership: [one] }))),
    ...update("{node2}", spec),
    ...idForms("/nodes", "node2", "{host2}"),
    ...commonFilters("/nodes", "node2", "{host2}"),
    ...filtered(
      "GET /nodes",
      { name: ["{host2:4}"] },
      ...["worker", "MANAGER", "", "king"].map((one) => ({ role: [one] })),
      ...["tier", "tier=front", "tier=back"].map((one) => ({ "node.label": [one] })),
    ),
    ...versionForms("/nodes/{node2}", spec),
    ...update("{node2:8}", { ...spec, Name: "second" }),
    ...asks("GET /nodes/second", "GET /nodes/{host2}"),
    ...filtered("GET /nodes", { name: ["second"] }, { name: ["{host2}"] }),
    ...[{ ...spec, Role: "king" }, { ...spec, Availability: "asleep" }, {}].flatMap((body) => update("{node2}", body)),
    ...update("{host2}", spec),
    ...update("{host}", { Role: "worker", Availability: "active" }),
    { ask: "POST /nodes/none/update?version=1", body: spec },
    ...asks("DELETE /nodes/{node2}", "DELETE /nodes/{host}?force=1", "DELETE /nodes/none"),
  ]);
});

for (const kind of ["secrets", "configs"]) {
  test.serial(kind, (t) => {
    const body = { Name: "greeting", Labels: { tier: "front" }, Data: "aGVsbG8=" };
    const create = (more: object): Row => ({ ask: `POST /${kind}/create`, body: { ...body, ...more } });
    const update = (more: object): Row[] => [
      { ask: `POST /${kind}/greeting/update`, versionOf: `/${kind}/greeting`, body: { ...body, ...more } },
      { ask: `GET /${kind}/greeting` },
    ];
    return both.check(t, [
      { ...create({}), keep: { [kind]: "ID" } },
      { ...create({ Name: "template", Labels: {}, Templating: { Name: "golang" } }), keep: { template: "ID" } },
      ...[{}, { Name: "" }, { Name: "a b" }, { Name: "empty", Data: "" }].map(create),
      ...reworded(create({ Name: "bad", Data: "!" })),
      ...idForms(`/${kind}`, kind, "greeting"),
      ...asks(`GET /${kind}/GREETING`),
      ...commonFilters(`/${kind}`, kind, "greeting"),
      ...filtered(`GET /${kind}`, { names: ["greeting"] }, { names: ["greet"] }, { name: ["greet"] }),
      ...versionForms(`/${kind}/greeting`, body),
      ...[{ Labels: { a: "b" } }, { Data: undefined }, { Data: "b3RoZXI=" }, { Name: "other" }].flatMap(update),
      ...asks(`DELETE /${kind}/{template:8}`, `DELETE /${kind}/template`),
    ]);
  });
}

const service = (Name: string, more: object = {}, task: object = {}, container: object = {}) => ({
  Name,
  TaskTemplate: { ContainerSpec: { Image: IMAGE, ...container }, ...task },
  ...more,
});
const IDLE = { Mode: { Replicated: { Replicas: 0 } } };
const FILE = { Name: "greeting", UID: "0", GID: "0", Mode: 0o444 };

const FULL = service(
  "full",
  {
    ...IDLE,
    UpdateConfig: { Parallelism: 2, Delay: 1e9, FailureAction: "rollback", MaxFailureRatio: 0.3, Order: "start-first" },
    RollbackConfig: { Monitor: 3e9 },
    EndpointSpec: {
      Ports: [
        { TargetPort: 80, PublishedPort: 8080 },
        { Name: "dns", Protocol: "udp", TargetPort: 53, PublishedPort: 5353, PublishMode: "host" },
      ],
    },
  },
  {
    Resources: {
      Limits: { NanoCPUs: 5e8, MemoryBytes: 2 ** 26, Pids: 50 },
      Reservations: { GenericResources: [{ DiscreteResourceSpec: { Kind: "gpu", Value: 1 } }] },
    },
    RestartPolicy: { Condition: "on-failure", Window: 0 },
    Placement: {
      Constraints: ["node.role==manager"],
      Preferences: [{ Spread: { SpreadDescriptor: "node.labels.a" } }],
      MaxReplicas: 2,
      Platforms: [{ OS: "linux" }],
    },
    Networks: [{ Target: "shop", Aliases: ["till"] }],
    LogDriver: { Name: "json-file", Options: { "max-size": "1m" } },
  },
  {
    Labels: { a: "" },
    Command: ["sh"],
    Args: ["-c", ""],
    Hostname: "h",
    Env: ["A=b"],
    Dir: "/",
    User: "0",
    Groups: ["5"],
    Init: false,
    StopSignal: "SIGINT",
    TTY: true,
    OpenStdin: true,
    ReadOnly: true,
    StopGracePeriod: 0,
    Hosts: ["192.0.2.1 a"],
    DNSConfig: { Search: ["a"] },
    CapabilityDrop: ["CAP_MKNOD"],
    Privileges: { SELinuxContext: { Disable: true } },
    Mounts: [
      { Type: "bind", Source: "/tmp", Target: "/a", ReadOnly: true, BindOptions: { NonRecursive: true } },
      { Type: "volume", Target: "/b", VolumeOptions: { NoCopy: true, DriverConfig: { Name: "local" } } },
      { Type: "tmpfs", Target: "/c", TmpfsOptions: { SizeBytes: 4096, Mode: 0o700 } },
    ],
    Healthcheck: { Test: ["CMD", "true"], Interval: 1e9, Retries: 2 },
    Secrets: [{ File: FILE, SecretID: "{secrets}", SecretName: "greeting" }],
    Configs: [{ File: FILE, ConfigID: "{configs}", ConfigName: "greeting" }],
    Sysctls: { "net.core.somaxconn": "99" },
    Ulimits: [{ Name: "nofile", Soft: 99, Hard: 100 }],
  },
);

const create = (body: unknown, name?: string): Row => ({
  ask: "POST /services/create",
  body,
  keep: name ? { [name]: "ID" } : {},
});
const tasksOf = (name: string, until: RegExp): Row => ({ ask: "GET /tasks", filters: { service: [name] }, until });

test.serial("services", (t) =>
  both.check(t, [
    { ask: "POST /networks/create", body: { Name: "shop", Driver: "overlay" }, keep: { shop: "Id" } },
    create(service("web", { Labels: { tier: "front" } }, {}, { Labels: { tier: "front" } }), "web"),
    create(service("web-all", { Mode: { Global: {} } }, { Placement: { Constraints: ["node.labels.a==b"] } }), "all"),
    create(service("job", { Mode: { ReplicatedJob: {} } }, {}, { Command: ["true"] }), "job"),
    create(service("jobs", { Mode: { GlobalJob: {} } }, { Placement: { Constraints: ["node.labels.a==b"] } }), "jobs"),
    create(FULL, "full"),
    { ask: "GET /services/full", until: /VirtualIPs/ },
    { ...tasksOf("web", /"State":"running"/), keep: { task: "0.ID" } },
    ...withJob({ ...tasksOf("job", /"State":"complete"/), keep: { done: "0.ID" } }),
    ...idForms("/services", "web", "web"),
    ...asks("GET /services/WEB", "GET /services/we", "GET /services?status=true", "GET /services?status=yes"),
    ...["web", "full"].flatMap((name) => asks(`GET /services/${name}?insertDefaults=true`)),
    { ask: "GET /services/job?insertDefaults=true", differs: /\.(Update|Rollback)Config$/ },
    ...["/v1.24/services/web", "/v1.41/services/web", "/v1.41/nodes", "/v1.41/swarm"].flatMap((path) =>
      asks(`GET ${path}`),
    ),
    ...asks("GET /services/web?insertDefaults=yes", "DELETE /secrets/greeting", "DELETE /configs/greeting"),
    ...commonFilters("/services", "web", "web"),
    ...filtered(
      "GET /services",
      ...["replicated", "global", "replicated-job", "global-job", "Global", "none"].map((one) => ({ mode: [one] })),
      ...["container", "plugin", "none", ""].map((one) => ({ runtime: [one] })),
    ),
  ]),
);

test.serial("tasks and logs", (t) =>
  both.check(t, [
    ...idForms("/tasks", "task", "web.1.{task}"),
    ...asks("GET /tasks/web.1"),
    ...withJob(...commonFilters("/tasks", "task", "web.1")),
    ...withJob(
      ...filtered(
        "GET /tasks",
        ...[["web"], ["{web}"], ["{web:8}"], ["web", "job"], ["we"]].map((names) => ({ service: names })),
        ...["{node}", "{node:8}", "{host}", "{host2}", "self"].map((one) => ({ node: [one] })),
        ...["running", "Shutdown", "complete", "", "asleep"].map((one) => ({ "desired-state": [one] })),
        ...["true", "false"].map((one) => ({ "_up-to-date": [one] })),
        ...["container", "attachment", "none"].map((one) => ({ runtime: [one] })),
      ),
    ),
    { ask: "GET /services/web/logs?stderr=1", until: /err/ },
    ...[
      "stdout=1",
      "stdout=1&tail=0",
      "stdout=1&tail=x",
      "stdout=1&tail=-1",
      "stdout=1&since=x",
      "stdout=1&details=1",
      "",
    ].flatMap((query) => asks(`GET /services/{web:8}/logs?${query}`, `GET /tasks/{task}/logs?${query}`)),
    ...asks("GET /services/none/logs?stdout=1", "GET /tasks/none/logs?stdout=1"),
  ]),
);

test.serial("bad services", (t) =>
  both.check(t, [
    ...[service("web"), service("a b"), service("a".repeat(64)), {}].map((body) => create(body)),
    ...reworded(
      ...[
        [],
        "{",
        "{}{}",
        "[".repeat(20_000) + "]".repeat(20_000),
        service("bad", { Mode: { Replicated: { Replicas: -1 } } }),
        service("bad", { EndpointSpec: { Ports: [{ TargetPort: 80, PublishedPort: 8080 }] } }),
        service("bad", {}, { Networks: [{ Target: "none" }] }),
        service("bad", {}, { Resources: { Limits: { MemoryBytes: 1 } } }),
        service("bad", {}, { Resources: { Reservations: { NanoCPUs: 1 } } }),
        service("bad", {}, {}, { Hostname: "{{.None}}" }),
      ].map((body) => create(body)),
    ),
    ...[
      { Mode: { Global: {}, Replicated: {} } },
      { Mode: { GlobalJob: {} }, UpdateConfig: {} },
      { UpdateConfig: { Order: "x" } },
      { UpdateConfig: { FailureAction: "x" } },
      { UpdateConfig: { MaxFailureRatio: 2 } },
      { UpdateConfig: { Delay: -1 } },
      { EndpointSpec: { Mode: "x" } },
      { EndpointSpec: { Mode: "dnsrr", Ports: [{ TargetPort: 80 }] } },
    ].map((more) => create(service("bad", more))),
    ...[
      { Runtime: "x" },
      { Networks: [{ Target: "ingress" }] },
      { RestartPolicy: { Condition: "x" } },
      { RestartPolicy: { Delay: -1 } },
      { Placement: { Constraints: ["x"] } },
    ].map((task) => create(service("bad", {}, task))),
    ...[
      { Image: "" },
      { Image: "A B" },
      { Mounts: [{ Type: "x" }] },
      {
        Mounts: [
          { Type: "tmpfs", Target: "/a" },
          { Type: "tmpfs", Target: "/a" },
        ],
      },
      { Healthcheck: { Interval: 1 } },
      { Secrets: [{ File: FILE, SecretID: "none", SecretName: "none" }] },
      { Configs: [{ ConfigID: "{configs}", ConfigName: "greeting" }] },
    ].map((container) => create(service("bad", {}, {}, container))),
    { ask: "GET /services/bad" },
  ]),
);

test.serial("updates and removals", (t) => {
  const update = (name: string, body: unknown, query = ""): Row[] => [
    { ask: `POST /services/${name}/update${query}`, versionOf: `/services/${name}`, body },
    { ask: `GET /services/${name}` },
  ];
  const wide = JSON.stringify(
    service(
      "idle",
      IDLE,
      { ForceUpdate: 1, RestartPolicy: { Window: 2 } },
      { Ulimits: [{ Name: "core", Soft: 2, Hard: 2 }] },
    ),
  )
    .replace('"ForceUpdate":1', '"ForceUpdate":18446744073709551615')
    .replaceAll(":2", ":9223372036854775807");
  const idle = service("idle", IDLE);
  return both.check(t, [
    create(idle, "idle"),
    ...reworded(...update("idle", idle, "?rollback=previous")),
    ...versionForms("/services/idle", idle),
    ...update("{idle:8}", { ...idle, Labels: { a: "b" } }, "?registryAuthFrom=spec"),
    ...update("idle", idle, "?registryAuthFrom=x"),
    ...update("idle", idle, "?rollback=x"),
    ...update("idle", service("other", IDLE)),
    ...update("idle", service("idle", { Mode: { Global: {} } })),
    ...update("{idle}", wide),
    { ask: "POST /services/idle/update?rollback=previous", versionOf: "/services/idle", body: idle },
    { ask: "GET /services/idle", until: /rollback_completed/ },
    { ask: "POST /services/none/update?version=1", body: idle },
    {
      ask: "POST /services/web/update",
      versionOf: "/services/web",
      body: service("web", { UpdateConfig: { Monitor: 1e8 } }, { ForceUpdate: 1 }),
    },
    { ask: "GET /services/web", until: /"State":"completed"/ },
    { ask: "GET /tasks", filters: { service: ["web"] }, differs: /\.ExitCode$/ },
    { ask: "GET /tasks", filters: { service: ["web"], "_up-to-date": ["true"] } },
    ...asks("DELETE /services/{web:8}", "DELETE /services/{job}", "DELETE /services/full", "DELETE /services/full"),
    {
      ask: "POST /nodes/{node2}/update",
      versionOf: "/nodes/{node2}",
      body: { Role: "manager", Availability: "active" },
    },
    { ask: "GET /nodes/{node2}", until: /"Reachability":"reachable"/ },
    { ask: "GET /info", until: /"Managers":2/, differs: /^body\.(?!Swarm)|\.Warnings\[\]$|\.RemoteManagers/ },
    { ask: "DELETE /nodes/{node2}?force=1" },
    {
      ask: "POST /nodes/{node2}/update",
      versionOf: "/nodes/{node2}",
      body: { Role: "worker", Availability: "active" },
    },
    { ask: "GET /services", node: 2, until: /Worker nodes/ },
    { ask: "GET /nodes/{node2}", until: /^(?!.*ManagerStatus)/, differs: /^body\.Status\./ },
    { ask: "POST /swarm/leave?force=1", node: 2 },
    ...asks("DELETE /nodes/{node2:8}?force=true", "GET /nodes"),
  ]);
});
