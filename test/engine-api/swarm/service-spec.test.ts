/** Specifications of services: whatever a client sends comes back as Docker's daemon would show it. */
import { readFileSync } from "node:fs";
import { isDeepStrictEqual } from "node:util";
import test from "ava";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { ApiError } from "../../../src/engine-api/route.js";
import { serviceSpec } from "../../../src/engine-api/swarm/convert/service-spec.js";
import { containerOf } from "../../../src/model/workload.js";
import { forAll } from "../../for-all.js";
import { arbitraryService } from "./arbitrary-service.js";

const NEWEST = 51;
type Json = Record<string, unknown>;

/** Returns the spec that a client reads back after the cluster has stored it as a protobuf message. */
function shown(sent: unknown, version = NEWEST): Json {
  const message = ServiceSpec.encode(serviceSpec.decode(sent, version, "")).finish();
  return JSON.parse(JSON.stringify(serviceSpec.encode(ServiceSpec.decode(message), version))) as Json;
}

test("a specification comes back as it was sent", async (t) => {
  await forAll(t, [arbitraryService], { seed: 20_261_220, numRuns: 400 }, (sent) =>
    isDeepStrictEqual(shown(sent), sent),
  );
});

/** Recorded from docker 28.2 and an engine 20.10: `docker service create` with some fifty flags. */
const RECORDED = new URL("../../../../test/data/engine-api/service-create.json", import.meta.url);

test("a service with many flags is what Docker's own daemon makes of it", (t) => {
  const recorded = JSON.parse(readFileSync(RECORDED, "utf8")) as { readonly sent: Json; readonly shown: Json };
  const ours = shown(recorded.sent, 41);
  t.deepEqual(ours, recorded.shown);
  t.is(JSON.stringify(ours), JSON.stringify(recorded.shown), "people read the keys in this order");
});

const task = (more: Json = {}, container: Json = {}): Json => ({
  TaskTemplate: { ContainerSpec: { Image: "web", ...container }, ...more },
});

const LEAST = {
  Labels: {},
  TaskTemplate: { ContainerSpec: { Image: "web", Isolation: "default" }, ForceUpdate: 0, Runtime: "container" },
  Mode: { Replicated: { Replicas: 1 } },
};

const SAME: readonly (readonly [string, Json])[] = [
  ["nothing but an image", task()],
  ["keys in lower case", { tasktemplate: { containerspec: { image: "web" } }, mode: { replicated: {} } }],
  ["null for what is unset", { ...task({ Resources: null, Networks: null }, { Args: null, Init: null }), Mode: null }],
  ["empty lists and texts", task({ Networks: [] }, { Env: [], Hostname: "", Labels: {}, Isolation: "" })],
  ["keys that the API does not have", { ...task({ Extra: 1 }), ExposedPorts: { "80/tcp": {} } }],
];

for (const [what, sent] of SAME) {
  test(`a service of ${what} has the defaults`, (t) => {
    t.deepEqual(shown(sent), LEAST);
  });
}

test("zero values that differ from unset are preserved", (t) => {
  const sent = task({ RestartPolicy: { Condition: "any", Delay: 0, Window: 0 } }, { StopGracePeriod: 0, Init: false });
  const { TaskTemplate } = shown({ ...sent, Mode: { Replicated: { Replicas: 0 } } }) as { TaskTemplate: Json };
  t.deepEqual(TaskTemplate.RestartPolicy, { Condition: "any", Delay: 0, MaxAttempts: 0, Window: 0 });
  t.like(TaskTemplate.ContainerSpec, { StopGracePeriod: 0, Init: false });
  t.deepEqual(shown({ ...sent, Mode: { Replicated: { Replicas: 0 } } }).Mode, { Replicated: { Replicas: 0 } });
});

test("empty options stay, but a bind mount gets no propagation that nobody has asked for", (t) => {
  const mounts = [{ Type: "bind", Source: "/a", Target: "/b", BindOptions: {} }];
  const { TaskTemplate } = shown(task({ Resources: { Limits: {} }, Placement: {} }, { Mounts: mounts }));
  t.like(TaskTemplate, { Resources: { Limits: {} }, Placement: {} });
  t.deepEqual((TaskTemplate as { ContainerSpec: Json }).ContainerSpec.Mounts, [
    { Type: "bind", Source: "/a", Target: "/b" },
  ]);
});

test("a field that a version does not have is there only when it is set", (t) => {
  const at = (version: number, container: Json) =>
    (shown(task({}, container), version).TaskTemplate as Json).ContainerSpec as Json;
  t.like(at(44, { Privileges: {} }), { Privileges: { NoNewPrivileges: false } });
  t.deepEqual(at(43, { Privileges: {} }).Privileges, { CredentialSpec: null, SELinuxContext: null });
  const set = { OomScoreAdj: 5, Init: false, Privileges: { NoNewPrivileges: true } };
  t.like(at(43, set), set);
});

test("options of a tmpfs that are no JSON do not spoil the answer", (t) => {
  const spec = serviceSpec.decode(
    task({}, { Mounts: [{ Type: "tmpfs", TmpfsOptions: { SizeBytes: 1 } }] }),
    NEWEST,
    "",
  );
  const container = containerOf(spec.task)!;
  const mounts = [{ ...container.mounts[0]!, tmpfsOptions: { sizeBytes: 1, mode: 0, options: "noexec" } }];
  const runtime = { $case: "container", value: { ...container, mounts } } as const;
  const json = serviceSpec.encode({ ...spec, task: { ...spec.task!, runtime } }, NEWEST);
  t.like(json, {
    TaskTemplate: { ContainerSpec: { Mounts: [{ TmpfsOptions: { SizeBytes: 1, Options: [["noexec"]] } }] } },
  });
});

const REFUSED: readonly (readonly [string, unknown, number, string])[] = [
  ["two modes", { ...task(), Mode: { Global: {}, Replicated: {} } }, 400, "must specify only one service mode"],
  ["no container", { Name: "web" }, 400, "mismatched Runtime and *Spec fields"],
  ["a plugin", task({ Runtime: "plugin" }), 501, 'runtime type "plugin" is not supported: tswarm does not run plugins'],
  ["an unknown mount", task({}, { Mounts: [{ Type: "floppy" }] }), 400, 'invalid MountType: "floppy"'],
  ["an unknown condition", task({ RestartPolicy: { Condition: "x" } }), 400, 'invalid RestartCondition: "x"'],
  ["a number for a text", { ...task(), Name: 3 }, 400, "invalid JSON: Name is not a string"],
  [
    "half a replica",
    { ...task(), Mode: { Replicated: { Replicas: 0.5 } } },
    400,
    "invalid JSON: Mode.Replicated.Replicas is not an integer from 0 to 18446744073709551615",
  ],
  [
    "a port on one address",
    { ...task(), EndpointSpec: { Ports: [{ TargetPort: 80, HostIp: "127.0.0.1" }] } },
    400,
    "EndpointSpec.Ports.0.HostIp: a service's port cannot have a host address; to publish the port on one address, use the label tswarm.publish-on",
  ],
  ["a list", [], 400, "invalid JSON: the body is not an object"],
];

for (const [what, sent, status, message] of REFUSED) {
  test(`${what} is refused`, (t) => {
    t.like(
      t.throws(() => shown(sent), { instanceOf: ApiError }),
      { status, message },
    );
  });
}
