/** Tests the record that a node keeps of a container of `docker run`, and the network configuration that follows from it. */
import test from "ava";
import {
  aliasesOn,
  attachedContainer,
  type CreatedDetails,
  taskOfContainer,
} from "../../../src/agent/attachments/attached-container.js";
import { freePort, isTaken, type TakenPorts } from "../../../src/agent/attachments/node-ports.js";
import { Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import { readWorkload } from "../../../src/model/workload.js";

const ID = "0123456789ab".padEnd(64, "c");
const WISH = { mode: "shop", networks: [{ target: "shop", aliases: ["till", "till"], addresses: [] }] };

function created(host: CreatedDetails["HostConfig"], config: object = {}): CreatedDetails {
  const details = { Id: ID, Name: "/desk", Config: { Hostname: "counter", ...config }, HostConfig: host };
  return details as unknown as CreatedDetails;
}

const read = (host: CreatedDetails["HostConfig"], config?: object) =>
  attachedContainer(created(host, config), WISH, "192.0.2.9", (_protocol, first) => first || 50_000);

test("ports are published as docker publishes them", (t) => {
  const PortBindings = {
    "80/tcp": [{ HostPort: "8080" }, { HostIp: "127.0.0.1", HostPort: "8081" }],
    "53/udp": [{ HostIp: "0.0.0.0", HostPort: "" }],
    "90/tcp": [{ HostIp: "::", HostPort: "9000-9010" }],
  };
  t.deepEqual(read({ PortBindings }).ports, [
    { protocol: "tcp", targetPort: 80, publishedPort: 8080 },
    { protocol: "tcp", targetPort: 80, publishedPort: 8081, hostAddress: "127.0.0.1" },
    { protocol: "udp", targetPort: 53, publishedPort: 50_000 },
    { protocol: "tcp", targetPort: 90, publishedPort: 9000 },
  ]);
  const exposed = { ExposedPorts: { "80/tcp": {}, "443/tcp": {} } };
  const all = read({ PublishAllPorts: true, PortBindings: { "80/tcp": [{ HostPort: "8080" }] } }, exposed);
  t.deepEqual(
    all.ports.map(({ targetPort, publishedPort }) => [targetPort, publishedPort]),
    [
      [80, 8080],
      [443, 50_000],
    ],
  );
  t.throws(() => read({ PortBindings: { "80/tcp": [{ HostIp: "::1", HostPort: "80" }] } }), {
    message: /at ::1; specify/,
  });
});

test("a container has its own names, hosts and name servers on the network", (t) => {
  const ExtraHosts = ["db:192.0.2.1", "six:[2001:db8::1]", "host.docker.internal:host-gateway"];
  const container = read({ ExtraHosts, Dns: ["192.0.2.53"], DnsSearch: ["example.test"], DnsOptions: ["ndots:2"] });
  const task = taskOfContainer(Task.fromPartial({ id: "t1", spec: {} }), container);
  t.is(task.annotations?.name, "desk");
  const { hostname, hosts, dns } = readWorkload(task.spec).settings;
  t.is(hostname, "counter");
  t.deepEqual(hosts, ["192.0.2.1\tdb", "2001:db8::1\tsix", "192.0.2.9\thost.docker.internal"]);
  t.deepEqual(dns, { nameservers: ["192.0.2.53"], search: ["example.test"], options: ["ndots:2"] });
  t.deepEqual(aliasesOn(container, container.networks[0]!), ["0123456789ab", "till"]);
});

test("a port is in use when it is already published or a program of the host listens on it", (t) => {
  const taken: TakenPorts = {
    published: [{ protocol: "tcp", publishedPort: 8080 }],
    listening: { tcp: new Set([49_153]), udp: new Set() },
  };
  t.true(isTaken(taken, { protocol: "tcp", publishedPort: 8080 }));
  t.false(isTaken(taken, { protocol: "udp", publishedPort: 8080 }));
  t.is(freePort(taken, "tcp", 0, 0), 49_154);
  t.is(freePort(taken, "tcp", 8080, 8081), 8081);
  t.is(freePort(taken, "tcp", 8080, 8080), undefined);
});
