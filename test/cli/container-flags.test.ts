/** Tests which ContainerSpec follows from the flags of a service. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import test from "ava";
import type { ContainerSpec, ServiceSpec } from "../../src/api/generated/docker/swarmkit/v1/specs.js";
import { UsageError } from "../../src/cli/failure.js";
import { refuseImageAsArgument, withCommandAdvice } from "../../src/cli/service/misplaced-image.js";
import { CONTAINERS_ONLY } from "../../src/cli/service/refused-flags.js";
import { draftService } from "../../src/cli/service/spec/create.js";
import { mountText } from "../../src/cli/service/spec/mounts.js";
import { emptyContainer } from "../../src/cli/service/spec/runtime.js";
import { asksForChange, readServiceUpdate } from "../../src/cli/service/spec/update.js";
import { ClientError } from "../../src/operations/failure.js";
import { temporaryDirectory } from "../temporary-directory.js";
import { processService } from "./fixtures.js";

type Flags = Record<string, unknown>;

const containerOf = (spec: ServiceSpec): ContainerSpec => {
  const runtime = spec.task?.runtime;
  if (runtime?.$case !== "container") throw new Error(`the service runs ${runtime?.$case}`);
  return runtime.value;
};
const draft = (flags: Flags, args: string[] = []) => draftService({ name: "web", image: "nginx", ...flags }, args, {});
const create = (flags: Flags, args: string[] = []) => containerOf(draft(flags, args).spec);
const change = (from: ServiceSpec, flags: Flags, args: string[] = []) => readServiceUpdate(flags, args, {}).apply(from);
const plain = emptyContainer();

test("the image comes from --image or follows --runtime container, and the remaining words are its arguments", (t) => {
  const expected = { ...plain, image: "nginx:1.27", args: ["-g", "daemon off;"] };
  t.deepEqual(create({ image: "nginx:1.27" }, expected.args as string[]), expected);
  t.deepEqual(create({ image: undefined, runtime: "container" }, ["nginx:1.27", ...expected.args]), expected);
  t.deepEqual(create({ image: "nginx:1.27", runtime: "container" }, expected.args as string[]), expected);
  t.deepEqual(create({ image: "nginx:1.27", args: "-g 'daemon off;'" }), expected);
  t.is(create({ image: "docker.io/library/nginx" }).image, "nginx:latest");
});

/** Flags and the ContainerSpec fields that they set. Updates behave the same, except that some flags have other names. */
const FLAGS: readonly (readonly [Flags, Partial<ContainerSpec>])[] = [
  [{ entrypoint: `sh -c "echo \\"a b\\"" c\\ d ''` }, { command: ["sh", "-c", 'echo "a b"', "c d", ""] }],
  [{ containerLabel: ["a=1", "b"] }, { labels: { a: "1", b: "" } }],
  [
    { readOnly: true, tty: true, init: true },
    { readOnly: true, tty: true, init: true },
  ],
  [{ init: false }, { init: false }],
  [{ sysctl: ["net.core.somaxconn=1024"] }, { sysctls: { "net.core.somaxconn": "1024" } }],
  [{ oomScoreAdj: "-500" }, { oomScoreAdj: -500 }],
  [{ privileged: true }, { labels: { "com.tswarm.privileged": "true" } }],
  [
    { device: ["/dev/fuse", "/dev/sda:/dev/xvda:r"] },
    { labels: { "com.tswarm.devices": "/dev/fuse,/dev/sda:/dev/xvda:r" } },
  ],
  [{ device: ["a.com/b=0:1", "a.com/b=0:2"] }, { labels: { "com.tswarm.devices": "a.com/b=0:1,a.com/b=0:2" } }],
  [{ gpus: "all" }, { labels: { "com.tswarm.gpus": "all" } }],
  [{ gpus: "count=2" }, { labels: { "com.tswarm.gpus": "2" } }],
  [{ gpus: '"device=0,GPU-1f"' }, { labels: { "com.tswarm.gpus": "device=0,GPU-1f" } }],
  [{ pull: "always" }, { labels: { "com.tswarm.pull": "always" } }],
  [
    { user: "33", workdir: "/srv", limitPids: "9" },
    { user: "33", dir: "/srv", pidsLimit: 9 },
  ],
  [
    { stopSignal: "SIGRTMIN+3", hostname: "{{.Node.Hostname}}" },
    { stopSignal: "SIGRTMIN+3", hostname: "{{.Node.Hostname}}" },
  ],
];
for (const [flags, expected] of FLAGS) {
  test(`create and update take ${JSON.stringify(flags)}`, (t) => {
    t.deepEqual(create(flags), { ...plain, image: "nginx:latest", ...expected });
    const added = new Set(["containerLabel", "sysctl", "device"]);
    const ofUpdate = Object.entries(flags).map(([name, value]) => [added.has(name) ? `${name}Add` : name, value]);
    t.deepEqual(containerOf(change(draft({}).spec, Object.fromEntries(ofUpdate))), {
      ...plain,
      image: "nginx:latest",
      ...expected,
    });
  });
}

test("security options change what they name", (t) => {
  const profile = join(temporaryDirectory(t), "profile.json");
  writeFileSync(profile, '{ "defaultAction": "SCMP_ACT_ERRNO" }\n');
  const none = { credentialSpec: undefined, selinuxContext: undefined, apparmor: undefined, noNewPrivileges: false };
  const begun = draft({ securityOpt: [`seccomp=${profile}`, "apparmor=unconfined", "no-new-privileges"] }).spec;
  t.deepEqual(containerOf(begun).privileges, {
    ...none,
    seccomp: { mode: 2, profile: Buffer.from('{"defaultAction":"SCMP_ACT_ERRNO"}') },
    apparmor: { mode: 1 },
    noNewPrivileges: true,
  });
  const labels = ["label=type:web_t", "label:level:s0:c1"];
  const other = change(begun, {
    securityOpt: ["seccomp:unconfined", "apparmor=default", "no-new-privileges:false", ...labels],
  });
  t.deepEqual(containerOf(other).privileges, {
    ...none,
    seccomp: { mode: 1, profile: Buffer.alloc(0) },
    selinuxContext: { disable: false, user: "", role: "", type: "web_t", level: "s0:c1" },
  });
  t.is(containerOf(change(other, { securityOpt: ["seccomp=default", "label=default"] })).privileges, undefined);
});

test("an update removes container settings that create has set", (t) => {
  const begun = draft({
    containerLabel: ["a=1"],
    sysctl: ["net.a=1"],
    device: ["/dev/fuse", "/dev/sda"],
    gpus: "all",
    privileged: true,
    readOnly: true,
    entrypoint: "sh",
  }).spec;
  const devices = change(begun, { deviceRm: ["/dev/fuse"], deviceAdd: ["/dev/sda:/dev/b"] });
  t.is(containerOf(devices).labels["com.tswarm.devices"], "/dev/sda:/dev/b");
  const named = change(draft({ device: ["a.com/b=0:1", "a.com/b=0:2"] }).spec, { deviceRm: ["a.com/b=0:1"] });
  t.is(containerOf(named).labels["com.tswarm.devices"], "a.com/b=0:2");
  const nothing = change(devices, {
    containerLabelRm: ["a"],
    sysctlRm: ["net.a=1"],
    deviceRm: ["/dev/sda"],
    gpus: "none",
    privileged: false,
    readOnly: false,
    entrypoint: "",
  });
  t.deepEqual(containerOf(nothing), { ...plain, image: "nginx:latest" });
});

test("log drivers", (t) => {
  const driver = (spec: ServiceSpec) => spec.task?.logDriver;
  const begun = draft({ logDriver: "json-file", logOpt: ["max-size=10m"] }).spec;
  t.deepEqual(driver(begun), { name: "json-file", options: { "max-size": "10m" } });
  t.deepEqual(driver(change(begun, { logOpt: ["max-file=3"] }))?.options, { "max-size": "10m", "max-file": "3" });
  t.deepEqual(driver(change(begun, { logDriver: "journald" })), { name: "journald", options: {} });
  t.deepEqual(driver(change(begun, { replicas: "2" })), driver(begun));
});

test("a resolved image sets the platforms, unless --platform has chosen them", (t) => {
  const amd64 = { os: "linux", architecture: "amd64" };
  const arm64 = { os: "linux", architecture: "arm64" };
  const of = (image: string, registryAuth?: string) => ({ image: { image, platforms: [amd64, arm64], registryAuth } });
  const begun = readServiceUpdate({ image: "a" }, [], {}).apply(draft({}).spec, of("ghcr.io/a:1", "secret"));
  t.deepEqual(begun.task?.placement?.platforms, [amd64, arm64]);
  t.like(containerOf(begun), { image: "ghcr.io/a:1", pullOptions: { registryAuth: "secret" } });
  const chosen = readServiceUpdate({ platform: ["linux/aarch64"] }, [], {}).apply(begun, of("ghcr.io/a:1"));
  t.deepEqual(chosen.task?.placement?.platforms, [arm64]);
  const next = readServiceUpdate({ image: "a" }, [], {}).apply(chosen, of("ghcr.io/a:2"));
  t.deepEqual(next.task?.placement?.platforms, [arm64], "another image does not undo it");
  t.is(containerOf(next).pullOptions?.registryAuth, "secret");
  const any = readServiceUpdate({ platform: ["any"] }, [], {}).apply(next, of("quay.io/a:2"));
  t.deepEqual(any.task?.placement?.platforms, [amd64, arm64]);
  t.is(containerOf(any).pullOptions, undefined, "one registry's password is not another's");
  t.deepEqual(draft({ platform: ["linux/arm/v7"] }).spec.task?.placement?.platforms, [
    { os: "linux", architecture: "armv7l" },
  ]);
});

const MOUNTS: readonly (readonly [flag: string, shown: string, like: object])[] = [
  ["source=data,target=/data", "volume data at /data", { type: 1, volumeOptions: undefined }],
  ["target=/data,volume-nocopy", "volume at /data", { source: "", volumeOptions: { nocopy: true, labels: {} } }],
  [
    'type=volume,src=n,dst=/n,volume-driver=local,volume-opt=type=nfs,"volume-opt=o=addr=10.0.0.1,rw",volume-label=a=b,ro',
    "volume n at /n, read-only, driver local, type=nfs, o=addr=10.0.0.1,rw",
    {
      readonly: true,
      volumeOptions: {
        labels: { a: "b" },
        driverConfig: { name: "local", options: { type: "nfs", o: "addr=10.0.0.1,rw" } },
      },
    },
  ],
  [
    "type=bind,source=/a,target=/b,bind-propagation=rshared,bind-create-src",
    "bind /a at /b",
    { bindOptions: { propagation: 2, createmountpoint: true } },
  ],
  [
    "type=bind,source=/a,target=/b,readonly,bind-recursive=readonly,bind-propagation=rprivate",
    "bind /a at /b, read-only",
    { bindOptions: { readonlyforcerecursive: true } },
  ],
  [
    "type=image,source=ghcr.io/a/b:1,target=/b,image-subpath=etc",
    "image ghcr.io/a/b:1 at /b, only etc",
    { type: 1, volumeOptions: { subpath: "etc", driverConfig: { name: "com.tswarm.image" } } },
  ],
];
for (const [flag, shown, like] of MOUNTS) {
  test(`--mount ${flag}`, (t) => {
    const [mount] = create({ mount: [flag] }).mounts;
    t.like(mount, like);
    t.is(mountText(mount!), shown);
  });
}

const REFUSED: readonly (readonly [Flags, string[], RegExp])[] = [
  [{ image: "Nginx" }, [], /^--image: "Nginx" has uppercase letters/],
  [{ image: "" }, [], /^--image: "" is empty/],
  [{ image: undefined, runtime: "container" }, ["a b"], /^the image argument: "a b" is not a valid image name/],
  [{ runtime: "process" }, ["x"], /^--image: the service runs a process/],
  [{ args: "a" }, ["b"], /^--args cannot be combined with arguments/],
  [{ entrypoint: "sh -c 'a" }, [], /^--entrypoint: "sh -c 'a" has an unclosed quote/],
  [{ entrypoint: "a\\" }, [], /^--entrypoint: .* a trailing backslash/],
  [{ sysctl: ["=1"] }, [], /^--sysctl: "=1" is not KEY=VALUE/],
  [{ sysctl: ["kernel.hostname=a"] }, [], /^--sysctl: kernel\.hostname is not a namespaced sysctl/],
  [{ oomScoreAdj: "1001" }, [], /^--oom-score-adj: "1001" is not an integer between -1000/],
  [{ securityOpt: ["seccomp"] }, [], /^--security-opt: "seccomp" is not a valid security option; use no-new/],
  [{ securityOpt: ["seccomp=/nonexistent"] }, [], /^--security-opt: cannot read the seccomp profile \/nonexistent/],
  [{ securityOpt: ["apparmor=mine"] }, [], /custom AppArmor profiles are not supported/],
  [{ securityOpt: ["label=colour:red"] }, [], /^--security-opt: "label=colour:red" is invalid; use label=/],
  [{ securityOpt: ["systempaths=unconfined"] }, [], /use systempaths=unconfined in a Compose file/],
  [{ securityOpt: ["colour=red"] }, [], /is not a valid security option/],
  [{ device: ["fuse"] }, [], /^--device: "fuse" is not a device/],
  [{ device: ["/dev/a:rr"] }, [], /^--device: "\/dev\/a:rr" is not a device/],
  [{ gpus: "some" }, [], /^--gpus: "some" is not all, a number/],
  [{ gpus: "device=0,1,count=2" }, [], /^--gpus/],
  [{ pull: "daily" }, [], /^--pull: "daily" is not one of always, missing, never/],
  [{ platform: ["amd64"] }, [], /^--platform: "amd64" is not a platform/],
  [{ platform: ["linux/amd64/v3"] }, [], /^--platform: "linux\/amd64\/v3" is not a platform/],
  [{ mount: ["source=/a,target=/b"] }, [], /"\/a" is not a valid volume name; use type=bind for a host directory/],
  [{ mount: ['source=a,"target=/b'] }, [], /quotes must enclose a whole field/],
  [{ mount: ["source=a,target=/b,volume-opt"] }, [], /volume-opt has no value/],
  [{ mount: ["type=image,source=A,target=/b"] }, [], /the source has uppercase letters/],
  [
    { mount: ["type=image,source=a,target=/b", "type=image,source=a,target=/c"] },
    [],
    /^--mount: image a is mounted twice/,
  ],
  [{ mount: ["type=bind,source=/a,target=/b,bind-recursive=writable"] }, [], /requires readonly/],
  [{ mount: ["type=bind,source=/a,target=/b,volume-nocopy"] }, [], /volume-nocopy is for type=volume only/],
];
for (const [flags, args, message] of REFUSED) {
  test(`create refuses ${JSON.stringify(flags)}`, (t) => {
    t.throws(() => draft(flags, args), { instanceOf: UsageError, message });
  });
}

/** A sample value for each flag that applies only to containers. */
const SAMPLES: Flags = {
  args: "a",
  containerLabel: ["a=1"],
  containerLabelAdd: ["a=1"],
  containerLabelRm: ["a"],
  device: ["/dev/a"],
  deviceAdd: ["/dev/a"],
  deviceRm: ["/dev/a"],
  entrypoint: "a",
  gpus: "all",
  image: "a",
  init: true,
  logDriver: "none",
  logOpt: ["a=1"],
  resolveImage: false,
  oomScoreAdj: "1",
  privileged: true,
  pull: "never",
  readOnly: true,
  securityOpt: ["label=disable"],
  sysctl: ["net.a=1"],
  sysctlAdd: ["net.a=1"],
  sysctlRm: ["net.a"],
  tty: true,
  withRegistryAuth: true,
};

test("a process is refused what only containers have, each with its reason", (t) => {
  const web = processService("web").spec!;
  const refused = Object.entries(SAMPLES).map(([name, value]) => {
    const flag = name.replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    const error = t.throws(() => change(web, { [name]: value }), { instanceOf: UsageError });
    return [value === false ? `--no-${flag}` : `--${flag}`, error?.message];
  });
  t.deepEqual(
    refused,
    Object.entries(CONTAINERS_ONLY).map(([flag, reason]) => [flag, `${flag}: ${reason}`]),
  );
  t.false(asksForChange({ resolveImage: false }, []), "it changes nothing by itself");
});

test("the failure of an image that may have been meant as a program names --", (t) => {
  const advice = (line: string, count: number, flags: Flags = {}): string => {
    const typed = `service create --name web ${line}`.split(" ");
    const error = withCommandAdvice(new ClientError("failed"), { typed, args: typed.slice(-count), flags });
    return (error as Error).message;
  };
  t.regex(advice("sleep 5", 2), /^failed; .*if sleep is a program of the host, put -- before it$/);
  t.regex(advice("redis:7 -- --save 1", 4), /^failed; as in Docker, -- was passed to redis:7, [^;]*; [^;]*$/);
  t.is(advice("busybox:1 sleep 5", 3), "failed");
  t.is(advice("-- busybox sleep 5", 3), "failed");
  t.is(advice("--image alpine busybox sleep 5", 3, { image: "alpine" }), "failed");
});

test("the failure of a command that has swallowed a flag names that flag", (t) => {
  const advice = (...words: string[]): string => {
    const [typed, args] = [
      ["service", "create", "--image", "busybox:1", ...words],
      words.filter((one) => one !== "--"),
    ];
    return (withCommandAdvice(new ClientError("failed"), { typed, args, flags: { image: "busybox:1" } }) as Error)
      .message;
  };
  t.regex(advice("sleep", "5", "--replicas=2"), /^failed; the flag --replicas was passed to sleep, /);
  t.is(advice("--", "sleep", "--help"), "failed");
});

test("an image in the place of a new command is rejected", (t) => {
  const container = { ...processService("web"), spec: draft({}).spec };
  t.throws(() => refuseImageAsArgument(container, ["nginx:1.28"]), { message: /use --image nginx:1\.28$/ });
  t.notThrows(() => refuseImageAsArgument(container, ["db:5432"]));
  t.throws(() => refuseImageAsArgument(processService("web"), ["nginx:1.28"]), { message: /web runs a process/ });
});
