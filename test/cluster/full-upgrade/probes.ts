/** The matrix of clients, addresses, paths and credentials, with what each of them must get from the cluster of old-cluster.ts. */
import { execFileSync } from "node:child_process";
import { type IncomingMessage, request } from "node:http";
import { connect as connectTls } from "node:tls";
import { connectTcp, openNamespace } from "../../../netns/index.js";
import { sandboxOfTask } from "../../../scripts/demo/task-process.js";
import { PASSWORD } from "../../agent/ingress/haproxy/access.js";
import { address6 } from "../../agent/mesh/native-web.js";
import { running } from "../with-cluster.js";
import { HOSTS, NETWORKS, OFFICE, type OldCluster, OUTSIDE_PORT, SHOP, STRANGER } from "./old-cluster.js";

/** "closed" also stands for a status of 500 and above. */
export type Result = "admitted" | "refused" | "redirected" | "closed";

export interface Probe {
  readonly name: string;
  readonly expected: Result;
  readonly run: () => Promise<Result>;
}

interface Call {
  readonly namespace: string;
  readonly address: string;
  readonly port: number;
  readonly path?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** The root to trust, for HTTPS. */
  readonly root?: string;
}

const TIMEOUT_MS = 20_000;
/** Packets to a closed port may be dropped, so this is spent in every round. */
const CLOSED_TIMEOUT_MS = 1500;

const basic = (password: string) => ({ authorization: `Basic ${Buffer.from(`ann:${password}`).toString("base64")}` });
const ANN = basic(PASSWORD);

function probeOf(name: string, expected: Result, { namespace, address, port, path, headers, root }: Call): Probe {
  const run = async (): Promise<Result> => {
    using from = openNamespace(namespace);
    const plain = connectTcp(from, { address, port });
    const socket = root ? connectTls({ socket: plain, servername: SHOP, ca: root }) : plain;
    const signal = AbortSignal.timeout(expected === "closed" ? CLOSED_TIMEOUT_MS : TIMEOUT_MS);
    const options = { createConnection: () => socket, path, headers: { host: SHOP, ...headers }, signal };
    const response = await new Promise<IncomingMessage | undefined>((resolve) => {
      request(options, resolve)
        .on("error", () => resolve(undefined))
        .end();
    });
    socket.destroy();
    const results: readonly Result[] = ["admitted", "redirected", "refused"];
    return results[Math.floor((response?.statusCode ?? 500) / 100) - 2] ?? "closed";
  };
  return { name, expected, run };
}

/** Returns both addresses of a host. */
function addressesOf({ bed }: OldCluster, host: string): readonly string[] {
  return [bed.cluster.host(host).address, address6(bed.cluster.host(host))];
}

export function routeProbes(old: OldCluster): readonly Probe[] {
  const { cluster, root } = old.bed;
  const office = cluster.host(OFFICE).address;
  const casesOf = (forOffice: Result): readonly (readonly [path: string, Result, Call["headers"]?])[] => [
    ["/", "admitted"],
    ["/admin", "admitted", ANN],
    ["/admin", "refused", basic("wrong")],
    ...["/admin", "/admin/x", "//admin", "/%61dmin", "/x/../admin"].map((path) => [path, "refused"] as const),
    ["/office", forOffice],
    ["/office", forOffice, { "x-forwarded-for": office, "x-real-ip": office }],
    ["/nas", forOffice],
    ["/staff", forOffice, ANN],
    ["/staff", "refused"],
    ["/team", "admitted", { cookie: "session=ann" }],
    ["/team", "refused", { cookie: "session=bob" }],
    ["/team/hooks", "admitted"],
    ["/team/hooks/../x", "refused"],
    ["/old", "redirected"],
    ["/limited", "refused"],
    ["/", "refused", { host: "unknown.example.test" }],
  ];
  return [OFFICE, STRANGER].flatMap((client) =>
    HOSTS.flatMap((host) => addressesOf(old, host)).flatMap((address) => {
      const call = { namespace: cluster.host(client).namespace, address };
      const secure = casesOf(client === OFFICE ? "admitted" : "refused").map(([path, expected, headers = {}]) => {
        const name = `${client} asks ${address} for ${path} with ${JSON.stringify(headers)}`;
        return probeOf(name, expected, { ...call, port: 443, path, headers, root });
      });
      const plain = { ...call, port: 80, path: "/admin", headers: ANN };
      return [...secure, probeOf(`${client} asks ${address} without TLS`, "redirected", plain)];
    }),
  );
}

export function portProbes(old: OldCluster): readonly Probe[] {
  const { cluster } = old.bed;
  const firstAddress = cluster.host("host1").address;
  const probes = (client: string, address: string, open: readonly number[]) =>
    [8000, 8080, 8081, 8082, 8083].map((port) => {
      const call = { namespace: cluster.host(client).namespace, address, port };
      return probeOf(`${client} calls ${address} at ${port}`, open.includes(port) ? "admitted" : "closed", call);
    });
  return HOSTS.flatMap((host) => [
    ...addressesOf(old, host).flatMap((address) =>
      probes(STRANGER, address, address === firstAddress ? [8080, 8082] : [8080]),
    ),
    ...probes(host, "127.0.0.1", host === "host2" ? [8080, 8081, 8083] : [8080, 8081]),
  ]);
}

/** A task reaches the addresses on its own networks. It reaches the outside, but not from an internal network. */
export function networkProbes(old: OldCluster): readonly Probe[] {
  const { cluster } = old.bed;
  const members = { web: ["front"], app: ["front", "back"], db: ["back"], other: ["other"] } as const;
  const tasks = Object.entries(members).map(([service, networks]) => {
    const namespace = sandboxOfTask(running(cluster, `site_${service}`)[0]!.id);
    const own = execFileSync("ip", ["-n", namespace, "address"], { encoding: "utf8" });
    const virtual = cluster.control(["service", "inspect", `site_${service}`]);
    const addresses = networks.flatMap((network) => {
      const pattern = new RegExp(`(10\\.201\\.${NETWORKS[network]}\\.|fd00:201:${NETWORKS[network]}::)\\w+(?=/)`, "g");
      return [...new Set(`${own}${virtual}`.match(pattern))].map((address) => ({ network, address }));
    });
    return { service, networks: networks as readonly string[], namespace, addresses };
  });
  const [outside4, outside6] = addressesOf(old, OFFICE) as [string, string];
  return tasks.flatMap(({ service, networks, namespace }) => {
    const probe = (address: string, port: number, isOpen: boolean) =>
      probeOf(`${service} calls ${address} at ${port}`, isOpen ? "admitted" : "closed", { namespace, address, port });
    const others = tasks.filter((one) => one.service !== service).flatMap(({ addresses }) => addresses);
    return [
      ...others.map(({ network, address }) => probe(address, 80, networks.includes(network))),
      probe(outside4, OUTSIDE_PORT, service !== "db"),
      probe(outside6, OUTSIDE_PORT, service !== "db"),
      probe(cluster.host("host2").address, 8080, service !== "db"),
      probe(cluster.host("host2").address, 8081, false),
    ];
  });
}

const CERTIFICATE_CASES: readonly (readonly [holder: string, command: string, Result])[] = [
  ["reader", "service inspect site_db", "admitted"],
  ["reader", "service update --detach --label-add changed=yes site_other", "refused"],
  ["reader", "join-token --quiet manager", "refused"],
  ["reader", "exec site_db.1 true", "refused"],
  ["pipeline", "service inspect site_other", "admitted"],
  ["pipeline", "service inspect site_db", "refused"],
  ["pipeline", "service update --detach --env-add CHANGED=yes site_other", "refused"],
  ["pipeline", "network create more", "refused"],
  ["revoked", "node ls", "refused"],
];
const REFUSAL = /read-only|may only push images|revoked|not found|no such|join tokens/i;

export function certificateProbes(old: OldCluster): readonly Probe[] {
  return HOSTS.flatMap((host) =>
    CERTIFICATE_CASES.map(([holder, command, expected]): Probe => {
      const flags = ["-s", old.bed.cluster.remoteAddress(host), "--certificate", old.path(`${holder}.pem`)];
      const run = async (): Promise<Result> => {
        const { status, stderr } = await old.outcome(OFFICE, [...flags, ...command.split(" ")]);
        if (status === 0) return "admitted";
        return REFUSAL.test(stderr) ? "refused" : "closed";
      };
      return { name: `${holder} asks ${host} for "${command}"`, expected, run };
    }),
  );
}
