/** Tests that files load which the Compose specification allows but Docker's own loader refuses. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these texts are in the syntax of Compose.
import test from "ava";
import type { ContainerSpec, TaskSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { draftService } from "../../src/cli/service/spec/create.js";
import { containerOf, readWorkload } from "../../src/model/workload.js";
import type { Stack } from "../../src/rollout/stack.js";
import { loadFiles, loadKeys, loadText } from "./load-text.js";

const taskOf = (stack: Stack, at = 0): TaskSpec => stack.services[at]!.spec.task!;
const containerIn = (stack: Stack, at = 0): ContainerSpec => containerOf(taskOf(stack, at))!;
const portsOf = (stack: Stack) =>
  stack.services[0]!.spec.endpoint!.ports.map(({ publishedPort, targetPort }) => [publishedPort, targetPort]);

test("a file of docker compose config loads: without version, with name, and with published ports as text", (t) => {
  const stack = loadText(
    `
name: other
services:
  web:
    image: nginx
    command: null
    entrypoint: null
    networks: {default: null}
    ports:
      - mode: ingress
        target: 80
        published: "8080"
        protocol: tcp
    depends_on:
      db: {condition: service_healthy, required: true, restart: true}
  db: {image: postgres}
networks:
  default: {name: other_default}
`,
    { name: undefined },
  );
  t.is(stack.name, "other");
  t.deepEqual(portsOf(stack), [[8080, 80]]);
  t.deepEqual(stack.services[0]!.dependsOn, [{ service: "db", condition: "healthy", isOptional: false }]);
  t.deepEqual(stack.warnings, []);
});

test("scalars of any type are taken for the text that was written", (t) => {
  const stack = loadKeys(`labels: {on: true, version: 1.10, date: 2001-01-01, octal: 017}
environment:
  - A=yes
command: [sleep, 60]
user: 1000
tty: yes
init: "true"
deploy:
  replicas: "2"
  resources: {limits: {cpus: 0.5, memory: 1073741824}}`);
  const container = containerIn(stack);
  const { "com.docker.stack.namespace": _, ...labels } = container.labels;
  t.deepEqual(labels, { on: "true", version: "1.10", date: "2001-01-01", octal: "017" });
  t.deepEqual(container.args, ["sleep", "60"]);
  t.deepEqual([container.user, container.tty, container.init], ["1000", true, true]);
  t.deepEqual(taskOf(stack).resources?.limits, { nanoCpus: 5e8, memoryBytes: 2 ** 30, generic: [] });
  t.deepEqual(stack.services[0]!.spec.mode, { $case: "replicated", value: { replicas: 2 } });
});

test("an environment keeps what was written, also an empty value", (t) => {
  const stack = loadKeys(
    `environment: {EMPTY: "", TRUE: true, NONE: null, FROM: , PHONE: 0171, RATE: 1.10, TIME: 22:22}`,
    "",
    { env: { EMPTY: "full", FROM: "the process" } },
  );
  t.deepEqual(containerIn(stack).env, [
    "EMPTY=",
    "FROM=the process",
    "NONE",
    "PHONE=0171",
    "RATE=1.10",
    "TIME=22:22",
    "TRUE=true",
  ]);
});

test("profiles choose services, by the request or by COMPOSE_PROFILES", (t) => {
  const file = `
services:
  web: {image: nginx}
  debug: {image: busybox, profiles: [debug, all]}
  tests: {image: busybox, profiles: [test]}
`;
  const names = (stack: Stack) => stack.services.map(({ name }) => name);
  t.deepEqual(names(loadText(file)), ["web"]);
  t.deepEqual(names(loadText(file, { profiles: ["debug"] })), ["web", "debug"]);
  t.deepEqual(names(loadText(file, { profiles: ["*"] })), ["web", "debug", "tests"]);
  t.deepEqual(names(loadText(file, { env: { COMPOSE_PROFILES: "x,test" } })), ["web", "tests"]);
});

test("a service extends one of the same file, or one of another file with paths of its own", (t) => {
  const stack = loadFiles({
    "web.yaml": `
services:
  base: {image: nginx, environment: {A: "1", B: "1"}, labels: [one]}
  web: {extends: base, environment: [B=2], command: run}
  api:
    extends: {file: common/base.yaml, service: api}
    volumes: ["./mine:/mine"]
`,
    "common/base.yaml": `
services:
  deep: {image: api, volumes: ["./theirs:/theirs"], deploy: {replicas: 3}}
  api: {extends: {service: deep}, hostname: api}
`,
  });
  t.deepEqual(containerIn(stack, 1).env, ["A=1", "B=2"]);
  const api = containerIn(stack, 2);
  t.deepEqual([api.image, api.hostname], ["api:latest", "api"]);
  t.deepEqual(
    api.mounts.map(({ source }) => source),
    ["/stack/common/theirs", "/stack/mine"],
  );
  t.deepEqual(stack.services[2]!.spec.mode, { $case: "replicated", value: { replicas: 3 } });
});

test("files are included with their own folder and .env", (t) => {
  const stack = loadFiles({
    "web.yaml": `
include:
  - database/compose.yaml
  - path: [cache/a.yaml, cache/b.yaml]
    project_directory: .
services:
  web: {image: "web:\${TAG}", networks: [back]}
`,
    ".env": "TAG=outer",
    "database/compose.yaml": `
services:
  db: {image: "db:\${TAG}", volumes: ["./data:/data"], networks: [back], environment: ["SIZE=\${SIZE}"]}
networks: {back: {}}
`,
    "database/.env": "TAG=inner\nSIZE=5",
    "cache/a.yaml": "services: {cache: {image: redis, volumes: [./c:/c]}}",
    "cache/b.yaml": "services: {cache: {command: redis-server}}",
  });
  t.deepEqual(
    stack.services.map(({ name }) => name),
    ["web", "db", "cache"],
  );
  // The including project's variables take precedence, as in Compose.
  t.deepEqual([containerIn(stack).image, containerIn(stack, 1).image], ["web:outer", "db:outer"]);
  t.deepEqual(containerIn(stack, 1).env, ["SIZE=5"]);
  t.is(containerIn(stack, 1).mounts[0]!.source, "/stack/database/data");
  t.deepEqual([containerIn(stack, 2).mounts[0]!.source, containerIn(stack, 2).args], ["/stack/c", ["redis-server"]]);
});

test("later files reset and override what earlier ones say", (t) => {
  const stack = loadFiles(
    {
      "a.yaml": `
services:
  web:
    image: nginx
    ports: ["80:80", "53:53/udp"]
    environment: {A: "1", B: "1"}
    command: [a]
    healthcheck: {test: [CMD, a], interval: 5s}
    read_only: true
    deploy: {replicas: 3, labels: {x: y}}
`,
      "b.yaml": `
services:
  web:
    ports: !override ["443:443"]
    environment: {A: !reset null, B: ""}
    healthcheck: {test: [CMD, b]}
    read_only: false
    deploy: !reset
`,
      "c.yaml": "services: {web: {ports: ['53:53/tcp', '443:443']}}",
    },
    { files: ["a.yaml", "b.yaml", "c.yaml"] },
  );
  const container = containerIn(stack);
  t.deepEqual(portsOf(stack), [
    [53, 53],
    [443, 443],
  ]);
  t.deepEqual([container.env, container.args, container.readOnly], [["B="], ["a"], false]);
  t.deepEqual(container.healthcheck?.test, ["CMD", "b"]);
  t.is(container.healthcheck?.interval?.seconds, 5);
  t.false(stack.services[0]!.hasReplicas);
});

test("a merged environment is interpolated exactly once, including variable names", (t) => {
  const stack = loadFiles(
    {
      "a.yaml": "services: {web: {image: nginx, environment: ['${K}=$$1', FROM], labels: [a=1]}}",
      "b.yaml": "services: {web: {environment: {B: $$2}, labels: {b: 2}}}",
    },
    { files: ["a.yaml", "b.yaml"], env: { K: "A", FROM: "the process" } },
  );
  t.deepEqual(containerIn(stack).env, ["A=$1", "B=$2", "FROM=the process"]);
});

test("an error in a file of another folder names it as seen from here", (t) => {
  const files = {
    "conf/web.yaml": "include: [db/db.yaml]\nservices: {web: {image: nginx}}",
    "conf/db/db.yaml": "services:\n  db: {image: postgres, tty: 1}",
  };
  t.throws(() => loadFiles(files), { message: /^conf\/db\/db\.yaml:2: services\.db\.tty: "1" is not true/ });
});

test("merged ports of two protocols both stay", (t) => {
  const stack = loadFiles(
    {
      "a.yaml": "services: {dns: {image: bind, ports: ['53:53/udp', '80']}}",
      "b.yaml": "services: {dns: {ports: ['53:53/tcp', '81']}}",
    },
    { files: ["a.yaml", "b.yaml"] },
  );
  t.is(stack.services[0]!.spec.endpoint!.ports.length, 4);
});

test("configs have content, and secrets come from the environment", (t) => {
  const stack = loadText(
    `
services: {web: {image: nginx, configs: [conf], secrets: [token]}}
configs:
  conf:
    content: |
      server \${HOST} { root $$document; }
secrets:
  token: {environment: TOKEN}
`,
    { env: { HOST: "example.org", TOKEN: "s3cret$x" } },
  );
  t.is(stack.configs[0]!.data.toString(), "server example.org { root $document; }\n");
  t.is(stack.secrets[0]!.data.toString(), "s3cret$x");
});

test("env_file takes objects; a file that is not required may be absent", (t) => {
  const stack = loadFiles(
    {
      "web.yaml": `
services:
  web:
    image: nginx
    env_file:
      - one.env
      - {path: absent.env, required: false}
      - {path: raw.env, format: raw}
`,
      "one.env": `export A='single'\nB="a\\nb"\nC=pa$ss\${word}\nFROM\nNOWHERE\n`,
      "raw.env": 'D="kept"\n',
    },
    { env: { FROM: "here" } },
  );
  t.deepEqual(containerIn(stack).env, ["A=single", "B=a\nb", `C=pa$ss\${word}`, 'D="kept"', "FROM=here"]);
  t.deepEqual(stack.warnings, [
    'one.env: quotes are removed from the value of A, B; to keep the quotes, add "format: raw" to this env_file',
  ]);
});

test("legacy resource keys apply where deploy sets no limits", (t) => {
  const stack = loadKeys(`cpus: 1.5
mem_limit: 64m
mem_reservation: 32m
memswap_limit: 128m
pids_limit: 50
scale: 2
group_add: [audio, 1001]
oom_score_adj: -500
tmpfs: [/run, "/tmp:size=64m,mode=1777"]
dns_opt: [use-vc]
platform: linux/arm64
gpus: all
pull_policy: always`);
  const { resources, placement } = taskOf(stack);
  t.deepEqual(resources, {
    limits: { nanoCpus: 1.5e9, memoryBytes: 64 * 2 ** 20, generic: [] },
    reservations: { nanoCpus: 0, memoryBytes: 32 * 2 ** 20, generic: [] },
    swapBytes: 64 * 2 ** 20,
    memorySwappiness: undefined,
  });
  const container = containerIn(stack);
  t.deepEqual([container.pidsLimit, container.groups, container.oomScoreAdj], [50, ["audio", "1001"], -500]);
  t.deepEqual(
    container.mounts.map(({ target, tmpfsOptions }) => [target, tmpfsOptions?.sizeBytes, tmpfsOptions?.mode]),
    [
      ["/run", undefined, undefined],
      ["/tmp", 64 * 2 ** 20, 0o1777],
    ],
  );
  t.deepEqual(placement?.platforms, [{ os: "linux", architecture: "arm64" }]);
  t.deepEqual([container.labels["com.tswarm.gpus"], container.labels["com.tswarm.pull"]], ["all", "always"]);
  t.true(stack.services[0]!.hasReplicas);
  t.deepEqual(stack.warnings, []);
});

test("a GPU that is reserved as a device is one of the container", (t) => {
  const reserve = (device: string) =>
    containerIn(loadKeys(`deploy: {resources: {reservations: {devices: [${device}]}}}`)).labels["com.tswarm.gpus"];
  t.is(reserve("{driver: nvidia, count: 2, capabilities: [gpu]}"), "2");
  t.is(reserve("{driver: nvidia, device_ids: ['0', '3'], capabilities: [gpu]}"), "device=0,3");
  t.is(reserve("{capabilities: [gpu]}"), "all");
});

test("a network supports all IPAM settings of the Compose specification", (t) => {
  const stack = loadKeys(
    "networks: [back]",
    `networks:
  back:
    enable_ipv6: true
    ipam:
      config:
        - {subnet: 10.5.0.0/16, gateway: 10.5.0.1, ip_range: 10.5.1.0/24, aux_addresses: {router: 10.5.0.2}}
        - {subnet: "fd05::/64"}`,
  );
  const [network] = stack.networks;
  t.true(network?.ipv6Enabled);
  t.deepEqual(network?.ipam?.configs, [
    { family: 4, subnet: "10.5.0.0/16", range: "10.5.1.0/24", gateway: "10.5.0.1", reserved: { router: "10.5.0.2" } },
    { family: 6, subnet: "fd05::/64", range: "", gateway: "", reserved: {} },
  ]);
});

test("a service of a process has the same settings, and no image", (t) => {
  const stack = loadText(`
services:
  worker:
    x-tswarm-process: true
    command: node worker.js --fast
    working_dir: /srv/worker
    environment: {PORT: 8080, UNSET: }
    ports: ["8080:8080"]
    user: worker
    read_only: true
    healthcheck: {disable: true}
    deploy: {replicas: 2}
`);
  const workload = readWorkload(taskOf(stack));
  if (workload.kind !== "process") return t.fail(`the service runs ${workload.kind}`);
  const { command, dir, env, user, healthcheck } = workload.spec;
  t.deepEqual([command, dir, env, user], [["node", "worker.js", "--fast"], "/srv/worker", ["PORT=8080"], "worker"]);
  t.is(healthcheck, undefined);
  t.deepEqual(stack.services[0]!.spec.annotations?.labels, { "com.docker.stack.namespace": "shop" });
  t.deepEqual(stack.warnings, [
    "these keys of the Compose file have no effect in a cluster: read_only of a service that runs without a container (in worker)",
  ]);
});

test("a dependency on a service of another profile is left out", (t) => {
  const stack = loadText(`
services:
  web: {image: nginx, depends_on: [db, debug, nowhere]}
  api: {image: api, depends_on: {debug: {condition: service_started, required: false}}}
  db: {image: postgres}
  debug: {image: busybox, profiles: [debug]}
`);
  t.deepEqual(stack.services[0]!.dependsOn, [{ service: "db", condition: "started", isOptional: false }]);
  t.deepEqual(stack.services[1]!.dependsOn, []);
  t.deepEqual(stack.warnings, [
    "service web depends on debug, which is not part of the stack: to deploy it, add --profile debug",
    "service web depends on nowhere, which is not part of the stack",
  ]);
});

test("labels for Traefik that it will not see are named", (t) => {
  const of = (keys: string) => loadKeys(keys).warnings;
  t.deepEqual(of("labels: [traefik.enable=true]"), [
    "service web: Traefik does not read container labels in swarm mode; move the labels to deploy.labels",
  ]);
  t.deepEqual(of("labels: [traefik.enable=true]\ndeploy: {labels: [traefik.enable=true]}"), []);
  t.deepEqual(of("labels: [com.example=true]"), []);
});

test("a process is written as tsctl service create writes it", (t) => {
  const drafted = draftService(
    {
      name: "shop_web",
      env: ["A=1"],
      user: "www:www",
      group: ["audio"],
      dir: "/srv",
      host: ["db:10.0.0.9"],
      dns: ["10.0.0.53"],
      stopSignal: "SIGINT",
      stopGracePeriod: "3s",
      limitPids: "10",
      mount: ["type=bind,source=/data,target=/srv/data,readonly"],
      capAdd: ["net_admin"],
      ulimit: ["nofile=10:20"],
      healthcheck: true,
      healthCmd: "true",
    },
    ["node", "server.js"],
    {},
  );
  const stack = loadText(`
services:
  web:
    x-tswarm-process: true
    command: node server.js
    environment: {A: 1}
    user: www:www
    group_add: [audio]
    working_dir: /srv
    extra_hosts: {db: 10.0.0.9}
    dns: 10.0.0.53
    stop_signal: SIGINT
    stop_grace_period: 3s
    pids_limit: 10
    volumes: [/data:/srv/data:ro]
    cap_add: [NET_ADMIN]
    ulimits: {nofile: {soft: 10, hard: 20}}
    healthcheck: {test: "true"}
`);
  t.deepEqual(taskOf(stack).runtime, drafted.spec.task!.runtime);
});

test("keys without effect share one warning", (t) => {
  const stack = loadText(`
services:
  web: {image: nginx, build: ., container_name: x, expose: [80], network_mode: bridge, restart: "no"}
  db: {image: postgres, build: {context: .}, expose: [5432], ipc: host, networks: {default: {ipv4_address: 10.0.0.5}}}
`);
  t.deepEqual(stack.warnings, [
    'these keys of the Compose file have no effect in a cluster: container_name (in web), expose (in web, db), network_mode: bridge (in web), restart: "no", ' +
      "for which swarm mode uses deploy.restart_policy.condition: none (in web), ipc (in db), networks.ipv4_address (in db)",
  ]);
});

test("an address that stands for all addresses may come before a port", (t) => {
  const stack = loadKeys('ports: ["0.0.0.0:80:80", "[::]:80:80", {target: 81, published: 81, host_ip: 0.0.0.0}]');
  t.deepEqual(portsOf(stack), [
    [80, 80],
    [81, 81],
  ]);
  t.deepEqual(stack.warnings, []);
});
