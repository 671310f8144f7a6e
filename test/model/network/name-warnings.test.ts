/** Tests the warnings about host names that open less than their author expects. */
import test from "ava";
import type { ServiceSpec } from "../../../src/api/generated/docker/swarmkit/v1/specs.js";
import { draftService } from "../../../src/cli/service/spec/create.js";
import { parseRange } from "../../../src/model/network/address.js";
import {
  namesWithoutEffect,
  newWildcardWarning,
  overlayServersWarning,
} from "../../../src/model/network/name-warnings.js";

function spec(list: string, flags: object = {}): ServiceSpec {
  return draftService({ name: "web", image: "web", ...(list && { allowTo: [list] }), ...flags }, [], {}).spec;
}

for (const [list, flags, warning] of [
  ["a.example", {}, /^$/],
  ["a.example", { capAdd: ["NET_ADMIN"] }, /will be blocked, because the service has NET_ADMIN/],
  ["a.example", { capAdd: ["ALL"] }, /NET_ADMIN/],
  ["public,host-gateway", { capAdd: ["NET_ADMIN"], dns: ["127.0.0.1"] }, /^$/],
  ["a.example", { dns: ["127.0.0.1", "::1"] }, /on the task's loopback, so [^\n]*$/],
  ["a.example", { dns: ["127.0.0.11"] }, /^$/],
  ["a.example", { dns: ["127.0.0.1", "192.0.2.53"] }, /^$/],
  ["a.example", { dns: ["127.0.0.1", "10.0.1.53"] }, /^[^\n]* on the service's own networks/],
  ["a.example", { dns: ["10.0.1.53", "10.0.2.53"] }, /^$/],
  ["a.example:443", { host: ["A.example:192.0.2.7"] }, /does not allow a.example, .*; add 192.0.2.7:443$/],
  ["*.example:443", { host: ["a.example:2001:db8::7"] }, /does not allow a.example, .*; add \[2001:db8::7\]:443$/],
  ["a.example", { host: ["a.example:host-gateway"] }, /; add host-gateway$/],
  ["a.example:443,host-gateway", { host: ["a.example:host-gateway"] }, /^$/],
  ["*.example:443,192.0.2.0/24", { host: ["a.example:192.0.2.7"] }, /^$/],
  ["*.example", { host: ["ads.example:127.0.0.1", "db:192.0.2.7", "a.test:192.0.2.7"] }, /^$/],
] as const) {
  test(`${list} with ${JSON.stringify(flags)} gets the warning ${warning}`, (t) => {
    const service = spec(list, flags);
    const ofOverlay = overlayServersWarning(service, [parseRange("10.0.1.0/24")!]) ?? [];
    t.regex([namesWithoutEffect(service), ofOverlay].flat().join("\n"), warning);
  });
}

for (const [before, after, endsConnections] of [
  ["", "*.example", true],
  ["public:443", "*.example:443", true],
  ["public", "*.example:443,public:80", true],
  ["192.0.2.7", "*.example", true],
  ["a.example", "*.example", true],
  ["*.example", "*.a.example", true],
  ["none", "*.example", false],
  ["public:443", "a.example:443", false],
  ["public:80", "*.example:443", false],
  ["public", "*.example:443,public:443", false],
  ["public,*.example", "*.example", false],
  ["10.0.0.0/8,host-gateway", "*.example", false],
  ["192.0.2.7", "192.0.2.0/24,*.example", false],
  ["a.example", "a.example,*.example", false],
  ["a.test", "*.example", false],
] as const) {
  test(`a change from "${before}" to "${after}" ${endsConnections ? "warns" : "does not warn"} of its wildcard`, (t) => {
    t.is(newWildcardWarning(spec(before), spec(after)) !== undefined, endsConnections);
  });
}
