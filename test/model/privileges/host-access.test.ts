import test from "ava";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ContainerSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { Mount_Type, PortConfig_PublishMode } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { ProcessSpec } from "../../../src/api/generated/tswarm/v1/process.js";
import { PREDEFINED_LABEL } from "../../../src/model/network/node-local-networks.js";
import { hostAccessOf } from "../../../src/model/privileges/host-access.js";
import { readSecurityOption } from "../../../src/model/privileges/security-option.js";
import { processRuntime } from "../../../src/model/workload.js";

type Fields = Parameters<typeof Task.fromPartial>[0];

const { BIND, VOLUME, TMPFS, CLUSTER } = Mount_Type;
const container = (value: Parameters<typeof ContainerSpec.fromPartial>[0] = {}): Fields => ({
  spec: { runtime: { $case: "container", value } },
});
const volume = (name: string, options = {}) =>
  container({ mounts: [{ type: VOLUME, source: "data", volumeOptions: { driverConfig: { name, options } } }] });
const network = (name: string, labels = {}): Fields => ({
  ...container(),
  networks: [{ network: { spec: { annotations: { name, labels } } } }],
});
const port = (publishMode: PortConfig_PublishMode): Fields => ({
  ...container(),
  endpoint: { ports: [{ publishMode }] },
});
const log = (name: string, options = {}): Fields => ({ spec: { ...container().spec, logDriver: { name, options } } });
const security = (text: string) => {
  const change = readSecurityOption(text, { readProfile: () => Buffer.from("{}"), error: Error });
  return container({ privileges: change(ContainerSpec.fromPartial({ privileges: {} }).privileges!) });
};

const REFUSED: readonly (readonly [string, Fields])[] = [
  ["processes", { spec: { runtime: processRuntime(ProcessSpec.fromPartial({})) } }],
  ["tasks of runtime plugin", { spec: { runtime: { $case: "generic", value: { kind: "plugin" } } } }],
  ["privileged containers", container({ labels: { "com.tswarm.privileged": "true" } })],
  ["host devices", container({ labels: { "com.tswarm.devices": "nvidia.com/gpu=all" } })],
  ["host gpus", container({ labels: { "com.tswarm.gpus": "all" } })],
  ["bind mounts", container({ mounts: [{ type: TMPFS }, { type: BIND, source: "/srv", readonly: true }] })],
  ["bind mounts", container({ mounts: [{ type: BIND, source: "/var/run/docker.sock" }] })],
  ["bind mounts", container({ mounts: [{ type: CLUSTER }] })],
  ["mount propagation", container({ mounts: [{ type: VOLUME, bindOptions: { propagation: 2 } }] })],
  ["volume driver options", volume("", { type: "none", o: "bind", device: "/srv" })],
  ["volume driver options", volume("local", { type: "ext4", device: "/dev/sdb" })],
  ["the volume driver ceph", volume("ceph")],
  ["the host network", network("host", { [PREDEFINED_LABEL]: "true" })],
  ["the bridge network", network("bridge", { [PREDEFINED_LABEL]: "true" })],
  ["host-mode ports", port(PortConfig_PublishMode.HOST)],
  ["the capability ALL", container({ capabilityAdd: ["ALL"] })],
  ["the capability CAP_SYS_ADMIN", container({ capabilityAdd: ["CAP_KILL", "CAP_SYS_ADMIN"] })],
  ["seccomp options", security("seccomp=unconfined")],
  ["seccomp options", security("seccomp=profile.json")],
  ["AppArmor options", security("apparmor=unconfined")],
  ["SELinux options", security("label=disable")],
  ["SELinux options", security("label=type:spc_t")],
  ["the sysctl kernel.shmmax", container({ sysctls: { "kernel.shmmax": "1" } })],
  ["the ulimit RTPRIO", container({ ulimits: [{ name: "RTPRIO", soft: 1, hard: 1 }] })],
  ["a negative OOM score adjustment", container({ oomScoreAdj: -1 })],
  ["the log driver syslog", log("syslog")],
  ["the log driver fluentd", { ...log("local"), logDriver: { name: "fluentd" } }],
  ["the log option syslog-address", log("", { "syslog-address": "unix:///dev/log" })],
];

const ALLOWED: readonly Fields[] = [
  { spec: { runtime: { $case: "attachment", value: {} } } },
  container({ user: "root", labels: { "com.tswarm.privileged": "false", "com.tswarm.pull": "never" } }),
  container({ mounts: [{ type: TMPFS }, { type: VOLUME }], secrets: [{}], configs: [{}] }),
  container({ capabilityDrop: ["ALL"], capabilityAdd: ["CAP_NET_BIND_SERVICE", "chown"] }),
  container({ sysctls: { "net.core.somaxconn": "1" }, ulimits: [{ name: "nofile" }], oomScoreAdj: 1 }),
  volume("local"),
  volume("com.tswarm.image"),
  network("host"),
  port(PortConfig_PublishMode.INGRESS),
  security("no-new-privileges"),
  log("json-file", { "max-size": "1m", "labels-regex": ".*" }),
];

test("each way to the host is named", (t) => {
  for (const [what, fields] of REFUSED) t.is(hostAccessOf(Task.fromPartial(fields)), what);
});

test("what stays within the container is allowed", (t) => {
  for (const fields of ALLOWED) t.is(hostAccessOf(Task.fromPartial(fields)), undefined, JSON.stringify(fields));
});
