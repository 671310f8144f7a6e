/** Tests the keys that Docker ignores or lacks: rights, steps, options of a tmpfs and the address of a port. */
// biome-ignore-all lint/suspicious/noTemplateCurlyInString: these texts are in the syntax of Compose.
import test from "ava";
import type { ContainerSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { draftService } from "../../src/cli/service/spec/create.js";
import { preStartLabel, readPreStart } from "../../src/model/hooks/pre-start.js";
import { containerOf } from "../../src/model/workload.js";
import type { Stack } from "../../src/rollout/stack.js";
import { loadFiles, loadKeys, loadText } from "./load-text.js";

const containerIn = (stack: Stack): ContainerSpec => containerOf(stack.services[0]!.spec.task)!;

test("a block of anchors may have an image", (t) => {
  const stack = loadText("x-base: &base { image: nginx }\nservices: { web: { <<: *base } }");
  t.is(containerIn(stack).image, "nginx:latest");
});

test("the keys for rights mean what the flags of service create mean", (t) => {
  const stack = loadKeys(`privileged: true
devices: [/dev/fuse, "/dev/a:/dev/c", {source: /dev/b, target: /dev/c, permissions: r}]
gpus: [{driver: nvidia, count: -1, capabilities: [gpu, utility]}]
security_opt: ["no-new-privileges:true", "seccomp:unconfined", apparmor=unconfined, "label:type:web_t"]`);
  const flags = {
    image: "nginx",
    privileged: true,
    device: ["/dev/fuse", "/dev/b:/dev/c:r"],
    gpus: "all",
    securityOpt: ["no-new-privileges", "seccomp=unconfined", "apparmor=unconfined", "label=type:web_t"],
  };
  const { labels, privileges } = containerOf(draftService(flags, [], {}).spec.task)!;
  t.deepEqual(containerIn(stack).labels, { ...labels, "com.docker.stack.namespace": "shop" });
  t.deepEqual(containerIn(stack).privileges, privileges);
  t.deepEqual(stack.warnings, []);
});

test("CDI names are devices, wherever Compose has them", (t) => {
  const stack = loadKeys(`devices: [a.com/b=0, {source: a.com/b=1, target: a.com/b=1, permissions: rwm}]
deploy: {resources: {reservations: {devices: [{driver: cdi, device_ids: [a.com/b=0, "a.com/b=2:1"], capabilities: [gpu]}]}}}`);
  t.like(containerIn(stack).labels, {
    "com.tswarm.devices": "a.com/b=0,a.com/b=1,a.com/b=2:1",
    "com.tswarm.gpus": undefined,
  });
  t.deepEqual(stack.warnings, []);
});

test("keys for rights that are off or empty change nothing", (t) => {
  const stack = loadKeys("privileged: ${UNSET:-false}\ndevices: ['${UNSET:-}']\ngpus: []\nsecurity_opt: []");
  t.deepEqual(containerIn(stack), containerIn(loadKeys("")));
});

test("a seccomp profile is read from beside the file", (t) => {
  const stack = loadFiles({
    "app/web.yaml": "services: { web: { image: a, security_opt: [seccomp=./calls.json] } }",
    "app/calls.json": '{ "defaultAction": "SCMP_ACT_ALLOW" }',
  });
  t.is(containerIn(stack).privileges?.seccomp?.profile.toString(), '{"defaultAction":"SCMP_ACT_ALLOW"}');
});

test("a process is told that it gets no rights of containers", (t) => {
  const stack = loadText("services: { web: { x-tswarm-process: true, command: a, privileged: true } }");
  t.deepEqual(stack.warnings, [
    "these keys of the Compose file have no effect in a cluster: privileged of a service that runs without a container (in web)",
  ]);
});

test("options of a tmpfs become those of a mount", (t) => {
  const { mounts } = containerIn(loadKeys("tmpfs: ['/a:rw,noexec,nosuid,nodev', '/b:ro,exec,size=1m']"));
  t.deepEqual(
    mounts.map(({ readonly, tmpfsOptions }) => [readonly, tmpfsOptions]),
    [
      [false, undefined],
      [true, { sizeBytes: 2 ** 20, mode: 0, options: '[["exec"]]' }],
    ],
  );
});

test("pre_start becomes the label of the steps", (t) => {
  const steps = (environment: string) =>
    loadKeys(
      `pre_start:
  - command: ./manage.py migrate --note "a b"
    environment: ${environment}
    per_replica: false
  - {image: busybox, command: [chown, 1000, /data], user: 0, working_dir: /data, privileged: yes}`,
      "",
      { env: { TOKEN: "t" } },
    );
  const label = preStartLabel(steps("{MODE: true, TOKEN: null, ABSENT: null}").services[0]!.spec)!;
  t.deepEqual(readPreStart(label), [
    { command: ["./manage.py", "migrate", "--note", "a b"], environment: { MODE: "true", TOKEN: "t" } },
    { image: "busybox", command: ["chown", "1000", "/data"], user: "0", working_dir: "/data", privileged: true },
  ]);
  t.is(preStartLabel(steps("[TOKEN, MODE=true]").services[0]!.spec), label, "another spelling runs nothing again");
  t.is(preStartLabel(loadKeys("pre_start: []").services[0]!.spec), undefined);
});

test("the addresses of ports become a label, also beside one that the file has", (t) => {
  const cases = [
    ["ports: ['127.0.0.1:80:80', '[::1]:80:80', '81:81']", "127.0.0.1:80/tcp,[::1]:80/tcp", 2],
    ["ports: ['10.0.0.0/24::80', '::1:53:53/udp']", "[::1]:53/udp,10.0.0.0/24::80/tcp", 2],
    ["ports: ['0.0.0.0:80-82:80-82', '[::1]:80-82:80-82']", "0.0.0.0/0:80-82/tcp,[::1]:80-82/tcp", 3],
    ["ports: [{target: 80, published: 8080, host_ip: wg0, mode: host}]", "wg0:8080/tcp", 1],
    [
      "ports: ['127.0.0.1:80:80', '81:81']\ndeploy: {labels: [tswarm.publish-on=wg0:81]}",
      "127.0.0.1:80/tcp,wg0:81/tcp",
      2,
    ],
    ["ports: ['80:80']\ndeploy: {labels: [tswarm.publish-on=wg0:80]}", "wg0:80", 1],
    ["ports: ['0.0.0.0:80:80', '80:80']", undefined, 1],
  ] as const;
  for (const [keys, label, count] of cases) {
    const { annotations, endpoint } = loadKeys(keys).services[0]!.spec;
    t.deepEqual([annotations?.labels["tswarm.publish-on"], endpoint?.ports.length], [label, count], keys);
  }
});

const REFUSED: readonly (readonly [keys: string, beginning: string])[] = [
  ["ports: ['localhost:80:80']", 'ports[0]: "localhost" is not an address; use 127.0.0.1'],
  ["ports: [{target: 80, host_ip: 127.0.1}]", 'ports[0].host_ip: "127.0.1" is not an IP address'],
  ["ports: ['80:80', '127.0.0.1:80:80']", "ports[1]: port 80/tcp is published both with and without an address"],
  [
    "deploy: {labels: {tswarm.publish-on: '127.0.0.1:81'}}",
    'deploy.labels: label tswarm.publish-on: "127.0.0.1:81" names a port that the service does not publish',
  ],
  ["devices: [nvidia.com/gpu]", 'devices[0]: "nvidia.com/gpu" is not a device; use /dev/fuse'],
  ["devices: [{source: a.com/b=c, target: /dev/a}]", "devices[0]: a CDI device takes no target or permissions"],
  ["gpus: [{driver: cdi, count: 1}]", "gpus[0]: the cdi driver takes device names"],
  ["devices: ['/dev/a,/dev/b']", 'devices[0]: "/dev/a,/dev/b" is not a device'],
  ["devices: [{target: /dev/a}]", "devices[0]: the device has no source"],
  ["security_opt: [apparmor=mine]", 'security_opt[0]: "apparmor=mine": custom AppArmor profiles are not supported'],
  [
    "security_opt: [systempaths=other]",
    'security_opt[0]: "systempaths=other" cannot be set here; use systempaths=unconfined',
  ],
  ["security_opt: [colour=red]", 'security_opt[0]: "colour=red" is not a valid security option'],
  ["security_opt: [seccomp=no.json]", "security_opt[0]: cannot read no.json: no such file or directory"],
  [
    "tmpfs: ['/a:mpol=local']",
    'tmpfs[0]: "/a:mpol=local" has the unsupported option mpol=local; use size=, mode=, uid',
  ],
  ["tmpfs: ['/a:uid=www']", 'tmpfs[0]: "/a:uid=www" has an invalid uid or gid; use numbers'],
  ["tmpfs: ['/a:gid=0100']", 'tmpfs[0]: "/a:gid=0100" has an invalid uid or gid; use numbers'],
  ["pre_start: migrate", "pre_start: must be a list"],
  ["pre_start: [migrate]", 'pre_start[0]: a step must be a mapping; write "- command: COMMAND"'],
  ["pre_start: [{comand: a}]", "pre_start[0].comand: unknown key; did you mean command?"],
  ["pre_start: [{command: a, per_replica: true}]", "pre_start[0].per_replica: a step runs once for the service"],
  ["pre_start: [{command: a}, {user: a}]", "pre_start: step 2: it needs a command or an image"],
  [
    "pre_start: [{command: a, volumes: [/a]}]",
    "pre_start[0].volumes: a step cannot differ from its service in this key; set it",
  ],
  ["pre_start: [{command: a, dns: 10.0.0.1}]\ndns: 10.0.0.2", "pre_start[0].dns: a step cannot differ"],
  [
    "pre_start: [{command: a, entrypoint: sh}]\nentrypoint: sh",
    "pre_start[0].entrypoint: a step runs with the entrypoint of its image",
  ],
  ["umask: 089", 'umask: "089" is not a umask'],
  ["umask: 01000", 'umask: "01000" is not a umask'],
  ["umask: u=rwx", 'umask: "u=rwx" is not a umask'],
  ["pre_start: [{image: Big}]", 'pre_start: step 1: the image "Big" has uppercase letters'],
  [
    "pre_start: [{command: a}]\ndeploy: {labels: [tswarm.pre-start=b]}",
    "pre_start: the label tswarm.pre-start also defines steps",
  ],
];

for (const [keys, beginning] of REFUSED) {
  test(`${JSON.stringify(keys)} is refused by name`, (t) => {
    const expected = `web.yaml:4: services.web.${beginning}`;
    t.is(t.throws(() => loadKeys(keys))?.message.slice(0, expected.length), expected);
  });
}

test("settings that no node applies get warnings", (t) => {
  const stack = loadText(`
services:
  web: { image: web, networks: { host: { aliases: [www] } } }
  db: { image: db, networks: [vault], ports: [{ target: 80, published: 80, mode: host }] }
networks: { host: { external: true }, vault: { internal: true } }
`);
  t.deepEqual(stack.warnings.toSorted(), [
    "service db: port 80 is not published, because all networks of the service are internal; add a network that is not internal, or publish the port in ingress mode instead of host mode",
    "service web: aliases have no effect, because network host has no service discovery",
  ]);
});

test("a step may repeat the keys of its service, as docker compose config does", (t) => {
  const keys = "networks: {default: null}, cap_drop: [ALL], labels: {a: b}";
  const labelOf = (more: string) =>
    preStartLabel(
      loadText(`services: {web: {image: a, ${keys}, pre_start: [{command: b, ${more}}]}}`).services[0]!.spec,
    );
  t.is(labelOf(keys), '[{"command":["b"]}]');
  t.is(labelOf("dns: null"), '[{"command":["b"]}]');
});

for (const [written, label, warning] of [
  ["027", "0027", /^$/],
  ["0o77", "0077", /^$/],
  ['"0002"', "0002", /^$/],
  ["0", "0000", /^$/],
  ["18", "0022", /^$/],
  ["27", "0033", /the umask 27 is decimal and means 0033; for an octal number, write 027$/],
  ["null", undefined, /^$/],
] as const) {
  test(`the umask ${written} is ${label}`, (t) => {
    const stack = loadKeys(`umask: ${written}`);
    t.is<unknown, unknown>(containerIn(stack).labels["com.tswarm.umask"], label);
    t.regex(stack.warnings.join(), warning);
  });
}

for (const [meaning, named, unnamed] of [
  [undefined, ["web"], []],
  ["compose", ["web", "shop-web-1"], ["shop-web-1"]],
] as const) {
  test(`use_service_name_alias keeps the name off one network of a ${meaning ? "project" : "stack"}`, (t) => {
    const networks = "networks: {a: {use_service_name_alias: true}, b: {use_service_name_alias: false}}";
    const stack = loadKeys(networks, "networks: {a: , b: }", { meaning });
    const aliases = stack.services[0]!.spec.task!.networks.map((network) => network.aliases);
    t.deepEqual(aliases, [[...named], [...unnamed]]);
  });
}

test("a job with a schedule is refused, also in an included file, and the advice is valid", (t) => {
  const files = {
    "web.yaml": "include: [more.yaml]\nservices: {web: {image: a}}",
    "more.yaml": "jobs: {dump: {image: a, triggers: {schedule: [{cron: '0 3 * * *', timezone: Europe/Paris}]}}}",
  };
  const { message } = t.throws(() => loadFiles(files));
  t.regex(message, /jobs\.dump: "jobs:" is not supported, so this job would never run/);
  const { spec } = loadKeys(/ by "(.*)"$/.exec(message)![1]!).services[0]!;
  t.like(spec.annotations?.labels, { "tswarm.schedule": "0 3 * * *", "tswarm.schedule.time-zone": "Europe/Paris" });
  t.is(spec.mode?.$case, "replicatedJob");
});

test("a job without a schedule gets a warning, unless a service waits for it", (t) => {
  const jobs = "jobs: {seed: {image: a, triggers: {manual: true}}}";
  t.regex(loadKeys("", jobs).warnings.join(), /^job seed: .* "tsctl run seed", move the job to "services:"/);
  t.throws(() => loadKeys("depends_on: [seed]", jobs), { message: /web would start without this job/ });
});
