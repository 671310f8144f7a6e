/** A published service with two tasks on the first host and one on the second, and clients that keep their connections. */
import { once } from "node:events";
import type { Socket } from "node:net";
import type { ExecutionContext } from "ava";
import { connectTcp, listenTcp, openNamespace, openUdpSocket } from "../../../netns/index.js";
import { macFromAddress } from "../../../overlay/mac-address.js";
import type { Endpoint, ServiceRow } from "../../../src/agent/cluster-view.js";
import type { DataPlaneChange } from "../../../src/agent/network/data-plane/data-plane-protocol.js";
import type { LocalTask } from "../../../src/agent/network/local-task.js";
import { EndpointKind, EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import { nextSourcePort } from "../../kernel/source-port.js";
import { endpoint, serviceRow, update } from "../network/rows.js";
import type { MeshHost, MeshHosts } from "./mesh-hosts.js";
import { INGRESS } from "./web-mesh.js";

export const PORT = 8080;
export const TASKS = { a: 0, b: 0, c: 1 } as const;
export type TaskName = keyof typeof TASKS;
export const TASK_NAMES = Object.keys(TASKS) as TaskName[];
const PATIENCE_MS = 20_000;

const PORTS = (["tcp", "udp"] as const).map((protocol) => ({ protocol, targetPort: 80, publishedPort: PORT }));

export const addressOf = (name: TaskName): string => `10.0.0.${11 + TASK_NAMES.indexOf(name)}`;

/** Each task also has a port in host mode: 9001, 9002 and 9003. */
export function taskOf(name: TaskName): LocalTask {
  const slot = 1 + TASK_NAMES.indexOf(name);
  return {
    ...{ id: name, name, slot, serviceId: "web", serviceName: "web", hostname: name },
    attachments: [{ networkId: INGRESS.id, addressPrefix: `${addressOf(name)}/24` }],
    ingressPorts: PORTS,
    hostPorts: PORTS.map((port) => ({ ...port, publishedPort: 9000 + slot })),
  };
}

export interface Rows {
  readonly service?: Partial<ServiceRow>;
  /** A task that is null has no row. */
  readonly tasks?: Partial<Record<TaskName, Partial<Endpoint> | null>>;
}

export class SpreadService {
  readonly #mesh: MeshHosts;
  #revision = 0;
  /** The servers' ends of the connections, by the clients' ports. */
  readonly accepted = new Map<number, Socket>();

  constructor(mesh: MeshHosts) {
    this.#mesh = mesh;
  }

  hostOf(name: TaskName): MeshHost {
    return this.#mesh.hosts[TASKS[name]]!;
  }

  /** Tells a new data plane everything. */
  restore(host: MeshHost, rows: Rows = {}): Promise<void> {
    const addressPrefix = `10.0.0.${2 + this.#mesh.hosts.indexOf(host)}/24`;
    return host.change(
      { kind: "networks", networks: [INGRESS] },
      { kind: "ingress", ingress: { networkId: INGRESS.id, addressPrefix } },
      ...TASK_NAMES.flatMap((name) =>
        this.hostOf(name) === host ? { kind: "task" as const, task: taskOf(name) } : [],
      ),
      this.#rows(rows),
      { kind: "restored" },
    );
  }

  async setRows(rows: Rows): Promise<void> {
    for (const host of this.#mesh.hosts) await host.change(this.#rows(rows));
  }

  /** Sets the hosts up, with servers that answer every message with "TASK CLIENT_ADDRESS OWN_ADDRESS". */
  async start(t: ExecutionContext): Promise<void> {
    for (const host of this.#mesh.hosts) await this.restore(host);
    for (const name of TASK_NAMES) {
      using namespace = openNamespace(this.hostOf(name).sandbox(name));
      const local = { address: "0.0.0.0", port: 80 };
      const tcp = await listenTcp(namespace, local, (socket) => {
        this.accepted.set(socket.remotePort!, socket);
        t.teardown(() => void socket.destroy());
        socket
          .on("error", () => {})
          .on("data", () => socket.write(`${name} ${socket.remoteAddress} ${socket.localAddress}`));
      });
      const udp = await openUdpSocket(namespace, local);
      udp.on("message", (_, { address, port }) => udp.send(`${name} ${address}`, port, address));
      t.teardown(() => void [tcp.close(), udp.close()]);
    }
  }

  #rows({ service, tasks = {} }: Rows): DataPlaneChange {
    const revision = ++this.#revision;
    const placed = ({ nodeId, host }: MeshHost, id: string, address: string) => {
      const mac = macFromAddress(address);
      return {
        id: `${id}/ingress`,
        nodeId,
        networkId: INGRESS.id,
        address,
        mac,
        tunnelAddress: host.address,
        revision,
      };
    };
    const gateway = {
      kind: EndpointKind.ENDPOINT_INGRESS_GATEWAY,
      state: EndpointState.ENDPOINT_CONNECTED,
      serviceId: "",
    };
    const endpoints = [
      ...this.#mesh.hosts.map((host, at) => endpoint({ ...placed(host, host.nodeId, `10.0.0.${2 + at}`), ...gateway })),
      ...TASK_NAMES.filter((name) => tasks[name] !== null).map((name) =>
        endpoint({
          ...placed(this.hostOf(name), name, addressOf(name)),
          serviceId: "web",
          taskName: name,
          ...tasks[name],
        }),
      ),
    ];
    const ports = PORTS.map((port) => ({ ...port, name: "" }));
    const row = serviceRow({ serviceId: "web", networkId: INGRESS.id, virtualAddress: "", ports, ...service });
    const removedEndpointIds = TASK_NAMES.filter((name) => tasks[name] === null).map((name) => `${name}/ingress`);
    return { kind: "rows", update: update({ endpoints, services: [row], removedEndpointIds }) };
  }
}

export interface Client {
  readonly port: number;
  /** Sends a message. @returns the answer, or "error CODE" */
  ask(patienceMs?: number): Promise<string>;
}

export interface ClientOptions {
  readonly port?: number;
  readonly protocol?: "tcp" | "udp";
  readonly from?: string;
}

/** Opens a connection, or a flow of datagrams, that lasts until the test ends. */
export async function connect(
  t: ExecutionContext,
  namespaceName: string,
  address: string,
  { port = PORT, protocol = "tcp", from = "0.0.0.0" }: ClientOptions = {},
): Promise<Client> {
  using namespace = openNamespace(namespaceName);
  const local = { address: from, port: nextSourcePort() };
  const socket =
    protocol === "tcp" ? connectTcp(namespace, { address, port }, local) : await openUdpSocket(namespace, local);
  socket.on("error", () => {});
  t.teardown(() => void ("write" in socket ? socket.destroy() : socket.close()));
  const ask = (patienceMs = PATIENCE_MS): Promise<string> => {
    const answer = once(socket, "write" in socket ? "data" : "message", { signal: AbortSignal.timeout(patienceMs) });
    if ("write" in socket) socket.write("?");
    else socket.send("?", port, address);
    return answer.then(
      ([bytes]) => String(bytes),
      ({ code }: NodeJS.ErrnoException) => `error ${code}`,
    );
  };
  return { port: local.port, ask };
}
