/** Tests that a limited certificate gets the kept lines only of the services whose logs it may read. */
import test from "ava";
import { Service } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { AddressCheckService } from "../../../src/api/generated/tswarm/v1/address_check.js";
import { FailureLogsService } from "../../../src/api/generated/tswarm/v1/failure_logs.js";
import { TaskTrafficService } from "../../../src/api/generated/tswarm/v1/task_traffic.js";
import { LIMITED_CALLS } from "../../../src/manager/serving/limited/calls.js";
import { Scope } from "../../../src/manager/serving/limited/scope.js";
import type { StoreReader } from "../../../src/store/tables.js";
import { service } from "../../diagnosis/sample-cluster.js";

test("the kept lines of other services are refused", (t) => {
  const services = [service("web"), service("bank")] as const;
  const read = { get: (_kind: string, id: string) => services.find((one) => one.id === id) } as StoreReader;
  const scope = new Scope({ kind: "service", names: ["web"] }, read);
  const { path, requestSerialize } = FailureLogsService.get;
  const ask = (serviceId: string) => () =>
    LIMITED_CALLS.get(path)!.checked!(requestSerialize({ nodeId: "n1", serviceId, taskId: "t1" }), scope);
  t.notThrows(ask(services[0].id));
  for (const id of [services[1].id, ""]) t.throws(ask(id), { message: /this certificate may only/ });
});

test("the connections of other services' tasks are refused", (t) => {
  const [web, bank] = [service("web"), service("bank")];
  const objects = [web, bank, { id: "t1", serviceId: web.id }, { id: "t2", serviceId: bank.id }];
  const read = { get: (_kind: string, id: string) => objects.find((one) => one.id === id) } as StoreReader;
  const scope = new Scope({ kind: "service", names: ["web"] }, read);
  const { path, requestSerialize } = TaskTrafficService.sample;
  const ask = (taskIds: readonly string[]) => () =>
    LIMITED_CALLS.get(path)!.checked!(requestSerialize({ nodeId: "n1", taskIds, listenMs: 0 }), scope);
  t.notThrows(ask(["t1"]));
  for (const id of ["t2", "unknown"]) t.throws(ask(["t1", id]), { message: /this certificate may only/ });
  const askRefusals = (serviceIds: readonly string[]) => () =>
    LIMITED_CALLS.get(path)!.checked!(
      requestSerialize({ nodeId: "n1", taskIds: [], listenMs: 0, refusals: { serviceIds } }),
      scope,
    );
  t.notThrows(askRefusals([web.id]));
  for (const ids of [[], [""], [web.id, bank.id]]) t.throws(askRefusals(ids), { message: /this certificate may only/ });
});

test("only its own tasks are checked", (t) => {
  const get = (kind: string, id: string): object =>
    kind === "task" ? { serviceId: id } : Service.fromPartial({ spec: { annotations: { name: id } } });
  const scope = new Scope({ kind: "service", names: ["web"] }, { get } as StoreReader);
  const { path, requestSerialize } = AddressCheckService.checkTask;
  const ask = (taskId: string) => () =>
    LIMITED_CALLS.get(path)!.checked!(requestSerialize({ nodeId: "n1", taskId }), scope);
  t.notThrows(ask("web"));
  t.throws(ask("bank"), { message: /may only/ });
});

test("only the addresses of its own services are tried", (t) => {
  const get = (_kind: string, name: string): Service =>
    Service.fromPartial({
      spec: { annotations: { name, labels: { "tswarm.http.host": `${name}.test`, "tswarm.http.port": "80" } } },
      endpoint: { ports: [{ publishedPort: 8080 }] },
    });
  const scope = new Scope({ kind: "service", names: ["web"] }, { get } as StoreReader);
  const own = { nodeId: "n1", serviceId: "web", url: "https://web.test/", waitMs: 0, address: "", port: 8080 };
  for (const { path, requestSerialize } of [AddressCheckService.tryRoute, AddressCheckService.tryPort]) {
    const ask = (more: object) => () => LIMITED_CALLS.get(path)!.checked!(requestSerialize({ ...own, ...more }), scope);
    t.notThrows(ask({}));
    t.throws(ask({ serviceId: "bank", url: "https://bank.test/" }), { message: /may only/ });
    t.throws(ask({ url: "https://web.test/admin", port: 22 }), { message: /may only/ });
  }
});
