/** Tests the label that restricts published ports, from its text to what nodes are told. */

import test from "ava";
import { Service, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  PortConfig,
  PortConfig_Protocol as Protocol,
  PortConfig_PublishMode as PublishMode,
} from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { dockerLimitsOf } from "../../../src/manager/docker-guards/feature-use.js";
import { FEATURES } from "../../../src/manager/features.js";
import { serviceRow, serviceRowOfTask } from "../../../src/model/network/service-row.js";
import { PUBLISH_LABEL, publishesAlike, readRestriction, writeLabel } from "../../../src/model/ports/publish-label.js";
import { openingWarnings, unaskedOpening } from "../../../src/model/ports/publish-opening.js";
import {
  assignedPorts,
  rowPorts,
  withoutRestrictedHostPorts,
  withPublishLabel,
} from "../../../src/model/ports/publish-rows.js";
import { hostAccessOf } from "../../../src/model/privileges/host-access.js";

const port = (publishedPort: number, targetPort: number, more: Partial<PortConfig> = {}) =>
  PortConfig.fromPartial({ publishedPort, targetPort, ...more });
const PORTS = [port(53, 53), port(53, 53, { protocol: Protocol.UDP }), port(54, 80), port(0, 80)];

/** The addresses of each of the ports; * for all. */
const READ: readonly (readonly [label: string, addresses: string])[] = [
  ["127.0.0.1:53", "127.0.0.1 127.0.0.1 * *"],
  ["127.0.0.1:53/UDP", "* 127.0.0.1 * *"],
  ["127.0.0.1:54:80", "* * 127.0.0.1 *"],
  ["wg0:53-54/tcp", "wg0 * wg0 *"],
  ["10.0.0.0/24::80", "* * * 10.0.0.0/24"],
  [" [0::1]:54,\n127.0.0.1/32:54 127.0.0.1:54,", "* * 127.0.0.1,::1 *"],
  ["[FD00::/64]:54", "* * fd00::/64 *"],
  ["0.0.0.0:54", "* * * *"],
  ["[::]:54,127.0.0.1:54", "* * 127.0.0.1,::/0 *"],
];

test("the label gives each port its addresses, and is written so that it reads the same", (t) => {
  const shown = (label: string | undefined) =>
    PORTS.map((one) => readRestriction(label, PORTS).addressesOf(one)?.join() ?? "*").join(" ");
  for (const [label, addresses] of READ) {
    t.is(shown(label), addresses, label);
    t.is(shown(writeLabel(PORTS, readRestriction(label, PORTS).addressesOf)), addresses, label);
  }
});

const WRONG: readonly (readonly [label: string, problem: RegExp])[] = [
  ["", /is empty/],
  ["127.0.0.1", /"127.0.0.1" is not ADDRESS:PORT/],
  ["53", /is not ADDRESS:PORT/],
  [":53", /is not ADDRESS:PORT/],
  ["::1:53", /is not ADDRESS:PORT/],
  ["wg0:54-53", /is not ADDRESS:PORT/],
  ["wg0:0", /is not ADDRESS:PORT/],
  ["54:80", /"54" is not an IP address/],
  ["127.0.1:53", /is not an IP address/],
  ["eth+:53", /is not an IP address/],
  ["localhost:53", /use 127.0.0.1/],
  ["10.0.0.5/24:53", /has host bits set; use 10.0.0.0\/24/],
  ["wg0:53/icmp", /unknown protocol/],
  ["wg0:53,wg0:80", /"wg0:80" names a port that the service does not publish; it has 53\/tcp, 53\/udp, 54\/tcp, ::80/],
  ["wg0:53-55", /does not publish/],
  ["wg0:54/udp", /does not publish/],
  ["wg0:54:81", /does not publish/],
  ["wg0::53", /does not publish/],
  [Array.from({ length: 17 }, (_, at) => `eth${at}:54`).join(), /more than 16 addresses/],
];

test("a label with a mistake closes all ports", (t) => {
  for (const [label, expected] of WRONG) {
    const { problem = "", addressesOf } = readRestriction(label, PORTS);
    t.regex(problem, expected, label);
    t.deepEqual(
      PORTS.flatMap((one) => addressesOf(one) ?? "open"),
      [],
      label,
    );
  }
});

function specOf(label: string | undefined, ports: readonly PortConfig[] = PORTS) {
  const labels: Record<string, string> = label === undefined ? {} : { [PUBLISH_LABEL]: label };
  return Service.fromPartial({ spec: { annotations: { labels }, endpoint: { ports } } }).spec!;
}

const ENDPOINT = {
  spec: { ports: PORTS },
  ports: PORTS.map((one) => ({ ...one, publishedPort: one.publishedPort || 30_000 })),
  virtualIps: [{ networkId: "ingress", addr: "10.0.0.2/24" }],
};

test("a row has restricted ports only where Docker does not look", (t) => {
  const cases = [
    [specOf(undefined), [53, 53, 54, 30_000], []],
    [specOf("wg0:53,wg0::80"), [54], [53, 53, 30_000]],
    [specOf("nonsense"), [], []],
    // The allocator has not followed these yet.
    [specOf(undefined, [port(54, 80)]), [54], []],
    [specOf("wg0:55", [port(55, 80)]), [], []],
  ] as const;
  for (const [spec, open, restricted] of cases) {
    const row = serviceRow(Service.fromPartial({ spec, endpoint: ENDPOINT }), "ingress", true)!;
    const numbers = [row.ports, row.restricted?.ports ?? []].map((ports) => ports.map((one) => one.publishedPort));
    t.deepEqual(numbers, [open, restricted]);
  }
  const networks = [{ network: { id: "ingress", spec: { ingress: true } } }];
  const task = Task.fromPartial({ serviceAnnotations: specOf("wg0::80").annotations, endpoint: ENDPOINT, networks });
  t.deepEqual(
    rowPorts(serviceRowOfTask(task, "ingress")!).map(({ addresses }) => addresses),
    [undefined, undefined, undefined, ["wg0"]],
    "also the row that is gossiped",
  );
});

test("a restricted port in host mode is assigned where Docker does not look", (t) => {
  const ports = [port(80, 80, { publishMode: PublishMode.HOST }), port(81, 81, { publishMode: PublishMode.HOST })];
  const old = Task.fromPartial({ serviceAnnotations: { name: "db" }, endpoint: { spec: { ports }, ports } });
  const task = { ...old, serviceAnnotations: withPublishLabel(old, { spec: specOf("wg0:81", ports) }) };
  const assigned = withoutRestrictedHostPorts(task);
  t.deepEqual(assigned.endpoint?.ports, [ports[0]]);
  t.deepEqual(assignedPorts(assigned), ports);
  t.deepEqual(assignedPorts(task), ports);
  const { spec } = Task.fromPartial({ spec: { runtime: { $case: "container", value: { image: "postgres" } } } });
  const endpoint = { ...assigned.endpoint!, ports: [] };
  t.is(hostAccessOf({ ...assigned, spec, endpoint }), "host-mode ports", "a node without host access still sees it");
});

test("only another meaning replaces tasks, and only a restriction is beyond Docker", (t) => {
  const cases = [
    [undefined, "wg0:54", false],
    ["wg0:54", undefined, false],
    ["wg0:54", "wg1:54", false],
    ["nonsense", "wg0:54", false],
    ["wg0:54", "wg0:54:80/tcp", true],
    [undefined, "0.0.0.0:54", true],
    [undefined, "nonsense", true],
  ] as const;
  for (const [known, wanted, isAlike] of cases) t.is(publishesAlike(specOf(known), specOf(wanted)), isAlike, wanted);
  const isHarmless = (label: string) =>
    dockerLimitsOf({ spec: specOf(label) }, FEATURES).map((limit) => limit.isHarmless);
  t.deepEqual([isHarmless("wg0:54"), isHarmless("0.0.0.0:54")], [[false], []]);
});

test("a change that opens a restricted port is named, and is unasked unless the label has 0.0.0.0", (t) => {
  const before = specOf("wg0:54,[::1]:54,lo:55", [port(54, 80), port(55, 81), port(56, 80)]);
  const cases = [
    [specOf("wg1:54", [port(54, 80), port(56, 80)]), undefined, undefined],
    [specOf(undefined, [port(56, 80)]), undefined, undefined],
    [specOf("wg0:54", [port(54, 80), port(57, 80)]), undefined, undefined],
    [specOf("nonsense", [port(54, 80)]), undefined, undefined],
    [specOf("0.0.0.0:54", [port(54, 80)]), "54/tcp, which was published only on [::1], wg0,", undefined],
    [
      specOf("lo:55", [port(54, 8), port(55, 81)]),
      "54/tcp, which was published only on [::1], wg0,",
      "[::1]:54/tcp,wg0:54/tcp,lo:55/tcp",
    ],
    [specOf(undefined, [port(0, 81)]), "::81/tcp, which was published only on lo,", "lo::81/tcp"],
    [
      specOf("0.0.0.0:54", [port(57, 81), port(54, 80)]),
      "57/tcp (and 1 more), which was published only on lo,",
      "lo:57/tcp",
    ],
  ] as const;
  for (const [after, subject, label] of cases) {
    t.deepEqual(openingWarnings(before, after), subject ? [`port ${subject} opens on all addresses`] : []);
    t.is(unaskedOpening(before, after)?.replace(/^.*publish-on=(\S+); to open .*$/, "$1"), label);
  }
  t.deepEqual(openingWarnings(undefined, specOf(undefined)), []);
});
