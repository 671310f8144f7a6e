import test from "ava";
import { resolvConf } from "../../../src/agent/network/resolver-files.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";

const HOST = { search: ["corp.example"], options: ["timeout:1"] };

function taskWith(dnsConfig: object): Task {
  return Task.fromPartial({ spec: { runtime: { $case: "container", value: { image: "x", dnsConfig } } } } as never);
}

test("search domains and options come from the host unless the service sets them", (t) => {
  const file = (dns: object) => resolvConf(taskWith(dns), HOST).split("\n").slice(1, -1);
  t.deepEqual(file({}), ["search corp.example", "options ndots:0 timeout:1"]);
  t.deepEqual(file({ search: ["shop.example"] }), ["search shop.example", "options ndots:0 timeout:1"]);
  t.deepEqual(file({ search: ["."], options: ["ndots:2"] }), ["options ndots:2"]);
});

test("each list of the engine comes after the service's, and before the host's", (t) => {
  const file = (dns: object, engine: object) =>
    resolvConf(taskWith(dns), HOST, { search: [], options: [], ...engine })
      .split("\n")
      .slice(1, -1);
  t.deepEqual(file({}, { search: ["a", "b"] }), ["search a b", "options ndots:0 timeout:1"]);
  t.deepEqual(file({}, { search: ["."], options: ["ndots:3"] }), ["options ndots:3"]);
  t.deepEqual(file({ search: ["own"] }, { search: ["a"], options: ["rotate"] }), [
    "search own",
    "options ndots:0 rotate",
  ]);
});
