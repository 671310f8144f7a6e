/** Tests which ports of a container are refused beside services. */
import test from "ava";
import { PublishedService } from "../../../src/api/generated/tswarm/v1/node.js";
import { bindingRefusal } from "../../../src/engine-api/server/attached/service-ports.js";

const SERVICES = [
  PublishedService.fromPartial({ name: "web", ports: [{ protocol: "tcp", publishedPort: 8080 }] }),
  PublishedService.fromPartial({ name: "db", ports: [{ protocol: "tcp", publishedPort: 5432, addresses: ["wg0"] }] }),
];
const OWN = [{ interfaceName: "wg0", address: "10.0.0.1" }];

const CASES: readonly (readonly [HostIp: string, HostPort: string, target: string, service?: string])[] = [
  ["127.0.0.1", "8080", "80/tcp", "web"],
  ["", "8080", "80", "web"],
  ["", "8080-8090", "80/tcp", "web"],
  ["", "8080", "80/udp"],
  ["", "8081", "8080/tcp"],
  ["", "", "8080/tcp"],
  ["127.0.0.2", "8080", "80/tcp"],
  ["127.0.0.1", "5432", "5432/tcp"],
  ["", "5432", "5432/tcp", "db"],
];

for (const [HostIp, HostPort, target, service] of CASES) {
  test(`-p ${HostIp}:${HostPort}:${target}`, (t) => {
    const PortBindings = { [target]: [{ HostIp, HostPort }] };
    const refusal = bindingRefusal({ NetworkMode: "bridge", PortBindings }, SERVICES, OWN);
    t.is(refusal?.match(/port is already allocated; service (\w+)/)?.[1], service);
    t.is(bindingRefusal({ NetworkMode: "host", PortBindings }, SERVICES, OWN), undefined);
  });
}
