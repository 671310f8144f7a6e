/** Tests SCTP on every path to a task. The first host balances with nf_tables, and the second with IPVS. */
import { inNamespaceCommand } from "../../../scripts/fabric/host-fabric.js";
import { EndpointState } from "../../../src/api/generated/tswarm/v1/link.js";
import { kernelTest } from "../../kernel/kernel-test.js";
import { type MeshHosts, withMeshHosts } from "./mesh-hosts.js";
import { rows, startWeb, WEB } from "./web-mesh.js";

/** "serve NAME PORT" answers with the name and the client's address, and "ask ADDRESS PORT" is its client. Node.js has no sockets of SCTP. */
const SCRIPT = `
import socket
import sys

ASSOCIATIONS = 6
role, word, port = sys.argv[1], sys.argv[2], int(sys.argv[3])


def sctp_socket():
    return socket.socket(socket.AF_INET, socket.SOCK_STREAM, socket.IPPROTO_SCTP)


if role == "serve":
    server = sctp_socket()
    server.bind(("0.0.0.0", port))
    server.listen()
    print("serving", flush=True)
    while True:
        connection, (address, _) = server.accept()
        with connection:
            connection.recv(100)
            connection.send(f"{word} {address}".encode())

for _ in range(ASSOCIATIONS):
    with sctp_socket() as client:
        client.settimeout(8)
        try:
            client.connect((word, port))
            client.send(b"who")
            print(client.recv(100).decode())
        except OSError as error:
            print(error)
`;
const PROGRAM = ["/usr/bin/python3", "-c", SCRIPT];
const PORT = { protocol: "sctp", targetPort: 80, publishedPort: 8080 } as const;

async function publishSctp(hosts: MeshHosts): Promise<void> {
  const known = rows(hosts, [EndpointState.ENDPOINT_ACTIVE, EndpointState.ENDPOINT_ACTIVE], 2);
  const services = known.services.map((row) =>
    row.networkId === "ingress" ? { ...row, ports: [{ ...PORT, name: "" }] } : row,
  );
  for (const [index, host] of hosts.hosts.entries()) {
    const task = { ...WEB[index]!, ingressPorts: [PORT], hostPorts: [{ ...PORT, publishedPort: 8081 }] };
    await host.change({ kind: "task", task }, { kind: "rows", update: { ...known, services } });
    await hosts.serve(host.inSandbox(task.id, [...PROGRAM, "serve", task.name, "80"]));
  }
}

kernelTest(
  "SCTP reaches a task by its address, by the virtual IP and by published ports of both modes",
  { needs: ["ipvs-nftables", "sctp-sockets", "vxlan"], long: true },
  async (t) => {
    const work = async (hosts: MeshHosts): Promise<void> => {
      await startWeb(hosts);
      await publishSctp(hosts);
      const answers = (namespace: string, address: string, port: number): readonly string[] => {
        const lines = hosts.exec(inNamespaceCommand(namespace, [...PROGRAM, "ask", address, `${port}`]));
        return [...new Set(lines.split("\n"))].sort();
      };
      const both = (client: string): readonly string[] => [`web.1 ${client}`, `web.2 ${client}`];
      const { client } = hosts;
      t.deepEqual(answers(hosts.hosts[0]!.sandbox("probe"), "10.0.1.12", 80), ["web.2 10.0.1.20"]);
      for (const [index, host] of hosts.hosts.entries()) {
        const { address } = host.host;
        const driver = host.facts.loadBalancer;
        t.deepEqual(answers(host.sandbox(WEB[index]!.id), "10.0.1.2", 80), both(`10.0.1.1${index + 1}`), driver);
        t.deepEqual(answers(client.namespace, address, 8080), both(client.address), driver);
        t.deepEqual(answers(client.namespace, address, 8081), [`web.${index + 1} ${client.address}`], driver);
      }
    };
    await withMeshHosts(t, "sc", 2, work, [{ loadBalancer: "nftables" }, { loadBalancer: "ipvs" }]);
  },
);
