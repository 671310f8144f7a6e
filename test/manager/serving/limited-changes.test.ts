/** Tests which changes a limited certificate may ask for, and which secrets it may compare. */
import { status } from "@grpc/grpc-js";
import test from "ava";
import {
  ControlService,
  UpdateServiceRequest_Rollback as Rollback,
  UpdateServiceRequest,
} from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import { Secret, Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import {
  CheckChangesRequest,
  CompareArchiveRequest,
  CompareSecretRequest,
  PlannerService,
} from "../../../src/api/generated/tswarm/v1/planner.js";
import { LIMITED_CALLS } from "../../../src/manager/serving/limited/calls.js";
import { Scope } from "../../../src/manager/serving/limited/scope.js";
import { PRE_START_OF_LABEL } from "../../../src/model/hooks/pre-start.js";
import type { ClientLimit } from "../../../src/model/labels/client-labels.js";
import { STACK_LABEL } from "../../../src/model/labels/stack-labels.js";
import type { StoreReader } from "../../../src/store/tables.js";

const SHOP: ClientLimit = { kind: "stack", names: ["shop"] };
const VERSION = { index: 7 };

function annotations(name: string) {
  const owner = name === "shop_step" && { [PRE_START_OF_LABEL]: "shop_web" };
  return { name, labels: { [STACK_LABEL]: name.split("_")[0]!, ...owner } };
}

function spec(name: string, tag: number, env: readonly string[] = []): ServiceSpec {
  const container = { image: `${name}:${tag}`, env: [...env], secrets: [{ secretId: `${name}-key` }] };
  return ServiceSpec.fromPartial({
    annotations: annotations(name),
    task: { runtime: { $case: "container", value: container } },
  });
}

const SERVICES = ["shop_web", "shop_api", "shop_step", "bank_web"].map((id) => {
  const previousSpec = spec(id, 1, id === "shop_api" ? ["DEBUG=1"] : []);
  return Service.fromPartial({ id, meta: { version: VERSION }, spec: spec(id, 2), previousSpec });
});
const SECRETS = ["shop_web-key", "shop_api-key", "shop_unused", "bank_web-key"].map((id) =>
  Secret.fromPartial({ id, spec: { annotations: annotations(id) } }),
);

interface Method<Request> {
  readonly path: string;
  requestSerialize(request: Request): Buffer;
}

function call<Request>({ path, requestSerialize }: Method<Request>, request: Request, limit = SHOP): void {
  const all = (kind: string): readonly { readonly id: string }[] =>
    ({ service: SERVICES, secret: SECRETS })[kind] ?? [];
  const read = { all, get: (kind: string, id: string) => all(kind).find((one) => one.id === id) };
  LIMITED_CALLS.get(path)!.checked!(requestSerialize(request), new Scope(limit, read as unknown as StoreReader));
}

const ROLLBACK = { rollback: Rollback.PREVIOUS };
const UPDATES: readonly (readonly [what: string, id: string, Partial<UpdateServiceRequest>, refusal?: RegExp])[] = [
  ["change its own image", "shop_web", {}],
  ["undo a change of an image", "shop_web", ROLLBACK],
  [
    "undo a change of a variable, whatever it sends along",
    "shop_api",
    ROLLBACK,
    /cannot change the setting.* of service/,
  ],
  ["change another stack's image", "bank_web", {}, /is not covered/],
  ["roll another stack back", "bank_web", ROLLBACK, /is not covered/],
  ["pass another stack's service off as its own", "bank_web", { spec: spec("shop_web", 3) }, /is not covered/],
  ["change the job of a pre-start step", "shop_step", {}, /is not covered/],
  ["change a service that does not exist", "shop_new", {}, /is not covered/],
  ["change a version that this manager cannot check", "shop_web", { serviceVersion: { index: 8 } }, /try again/],
];

for (const [what, serviceId, more, message] of UPDATES) {
  test(`a limited certificate ${message ? "cannot" : "can"} ${what}`, (t) => {
    const request = { serviceId, serviceVersion: VERSION, spec: spec(serviceId, 3), ...more };
    const update = () => call(ControlService.updateService, UpdateServiceRequest.fromPartial(request));
    if (message) t.throws(update, { message });
    else t.notThrows(update);
  });
}

test("a deployment that would create or remove something is stopped before its first change", (t) => {
  const services = [{ id: "shop_web", spec: spec("shop_web", 3) }];
  const deploy = (more: object) => () =>
    call(PlannerService.checkChanges, CheckChangesRequest.fromPartial({ services, ...more }));
  t.notThrows(deploy({}));
  t.throws(deploy({ removed: { serviceIds: ["shop_api"] } }), { message: /a service would be removed/ });
  for (const kind of ["network", "secret", "config"]) {
    const created = { [`${kind}s`]: [{ spec: { annotations: { name: "new" } } }] };
    t.throws(deploy(created), { message: new RegExp(`the ${kind} new would be created`) });
  }
});

test("a limited certificate can test a guess only against its own secrets", (t) => {
  const LIMITS: readonly (readonly [ClientLimit, own: readonly string[]])[] = [
    [SHOP, ["shop_web-key", "shop_api-key", "shop_unused"]],
    [{ kind: "service", names: ["shop_web"] }, ["shop_web-key"]],
  ];
  for (const [limit, own] of LIMITS) {
    for (const secretId of [...SECRETS.map(({ id }) => id), "unknown"]) {
      const compare = () => call(PlannerService.compareSecret, CompareSecretRequest.fromPartial({ secretId }), limit);
      const archive = CompareArchiveRequest.fromPartial({ secretIds: [own[0]!, secretId] });
      for (const guess of [compare, () => call(PlannerService.compareArchive, archive, limit)]) {
        if (own.includes(secretId)) t.notThrows(guess, secretId);
        else t.throws(guess, { code: status.PERMISSION_DENIED }, secretId);
      }
    }
  }
});
