import test from "ava";
import { Network } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { type ContainerSpec, ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  Mount_Type as MountType,
  PortConfig_PublishMode as PublishMode,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { otherChanges, serviceHostAccess } from "../../../src/model/images/image-change.js";
import { PREDEFINED_LABEL } from "../../../src/model/network/node-local-networks.js";

type Container = Parameters<typeof ContainerSpec.fromPartial>[0];
type Spec = Parameters<typeof ServiceSpec.fromPartial>[0];

function service(container: Container = {}, more: Spec = {}): ServiceSpec {
  const value = { image: "app:1", env: ["A=1"], ...container };
  return ServiceSpec.fromPartial({
    annotations: { name: "web" },
    mode: { $case: "replicated", value: { replicas: 1 } },
    ...more,
    task: { ...more.task, runtime: { $case: "container", value } },
  });
}

const labelled = (labels: Record<string, string>): Spec => ({ annotations: { name: "web", labels } });
const volume = (labels: Record<string, string>): Container => ({
  mounts: [{ type: MountType.VOLUME, source: "data", target: "/data", volumeOptions: { labels } }],
});

const SAME: Readonly<Record<string, ServiceSpec>> = {
  "an image": service({ image: "other:2" }),
  "its platforms": service({}, { task: { placement: { platforms: [{ os: "linux", architecture: "arm64" }] } } }),
  "its credentials": service({ pullOptions: { registryAuth: "abc" } }),
  "a stack's label of the image": service({}, labelled({ "com.docker.stack.image": "app:2" })),
  "a forced update": service({}, { task: { forceUpdate: 3 } }),
  "a default that is spelled out": service({ stopGracePeriod: { seconds: 10 } }),
};
for (const [what, spec] of Object.entries(SAME)) {
  test(`${what} is a change of the image alone`, (t) => t.deepEqual(otherChanges(service(), spec), []));
}

const OTHER: Readonly<Record<string, ServiceSpec>> = {
  "a command": service({ command: ["sh"] }),
  "a variable": service({ env: ["A=2"] }),
  "a user": service({ user: "root" }),
  "a secret": service({ secrets: [{ secretId: "x", secretName: "x" }] }),
  "a mount": service(volume({})),
  "a container's label": service({ labels: { "com.tswarm.privileged": "true" } }),
  "a route": service({}, labelled({ "tswarm.http.host": "bank.example.com" })),
  "another stack": service({}, labelled({ "com.docker.stack.namespace": "bank" })),
  "a network": service({}, { task: { networks: [{ target: "bank" }] } }),
  "a network in the deprecated field": service({}, { networks: [{ target: "bank" }] }),
  "a constraint": service({}, { task: { placement: { constraints: ["node.role==manager"] } } }),
  "a port": service({}, { endpoint: { ports: [{ targetPort: 80, publishedPort: 80 }] } }),
  "more replicas": service({}, { mode: { $case: "replicated", value: { replicas: 9 } } }),
  "a field without a name": service({}, { annotations: { name: "web", indices: [{ key: "a", val: "b" }] } }),
  "a specification without a task": ServiceSpec.fromPartial({ annotations: { name: "web" } }),
};
for (const [what, spec] of Object.entries(OTHER)) {
  test(`${what} is another change`, (t) => t.notDeepEqual(otherChanges(service(), spec), []));
}

test("a label of backups is another change, although it means nothing to a task", (t) => {
  t.notDeepEqual(otherChanges(service(volume({ "tswarm.backup.schedule": "@daily" })), service(volume({}))), []);
});

const HOST = Network.fromPartial({ spec: { annotations: { name: "host", labels: { [PREDEFINED_LABEL]: "true" } } } });
const ACCESS: readonly (readonly [string | undefined, ServiceSpec])[] = [
  [undefined, service(volume({}), { endpoint: { ports: [{ targetPort: 80 }] } })],
  ["bind mounts", service({ mounts: [{ type: MountType.BIND, source: "/var/run/docker.sock", target: "/s" }] })],
  ["privileged containers", service({ labels: { "com.tswarm.privileged": "true" } })],
  ["the host network", service({}, { task: { networks: [{ target: "id" }] } })],
  ["host-mode ports", service({}, { endpoint: { ports: [{ targetPort: 80, publishMode: PublishMode.HOST }] } })],
  [
    "a privileged pre-start step",
    service({}, labelled({ "tswarm.pre-start": '[{"command":["a"],"privileged":true}]' })),
  ],
];
for (const [access, spec] of ACCESS) {
  test(`access to the host: ${access ?? "none"}`, (t) =>
    t.is(
      serviceHostAccess(spec, () => HOST),
      access,
    ));
}
