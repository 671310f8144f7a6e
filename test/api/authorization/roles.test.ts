/** Calls every RPC of a real manager in every role, and compares who gets through with roles.txt. A change of that file changes who may do what. */
import { type Client, type ClientDuplexStream, type StatusObject, status } from "@grpc/grpc-js";
import test, { type ExecutionContext } from "ava";
import { AUTHORIZATION_RULES } from "../../../src/api/generated/authorization-rules.js";
import { NodeRole } from "../../../src/api/generated/docker/swarmkit/v1/types.js";
import { openChannel } from "../../../src/rpc/client-call.js";
import { skipVerifyCredentials } from "../../../src/security/transport.js";
import { agentIdentity } from "../../manager/admitted-nodes.js";
import { clientIdentity } from "../../manager/client-identity.js";
import { nodeId, TestCluster } from "../../manager/test-cluster.js";
import { sourceText } from "../../sources.js";

const ROLES = ["anonymous", "worker", "manager", "client", "reader", "limited", "socket"] as const;
type Role = (typeof ROLES)[number];

const REFUSALS: readonly status[] = [status.PERMISSION_DENIED, status.UNAUTHENTICATED];
/** These streams stay open and silent when they are accepted, so an answer to a later call tells that they were. */
const SILENT = /\/(?:ListenSubscriptions|Events)$/;
const ANSWERED_TO_ALL = "/docker.swarmkit.v1.CA/GetRootCACertificate";

async function connect(t: ExecutionContext, cluster: TestCluster, role: Role): Promise<Client> {
  if (role === "socket") return cluster.client;
  const { store, remotePort } = cluster.manager;
  const identities = {
    anonymous: () => undefined,
    worker: () => agentIdentity(store, nodeId(2)),
    manager: () => agentIdentity(store, nodeId(1), NodeRole.MANAGER),
    client: () => clientIdentity(cluster, "client"),
    reader: () => clientIdentity(cluster, "reader"),
    limited: () => clientIdentity(cluster, "limited"),
  };
  const credentials = (await identities[role]())?.channelCredentials() ?? skipVerifyCredentials();
  const client = openChannel(`dns:127.0.0.1:${remotePort}`, credentials, true);
  t.teardown(() => client.close());
  return client;
}

/** Sends one empty message. Any answer counts, also a complaint about that message, unless it says that the caller or the method has no place here. */
async function getsThrough(client: Client, path: string): Promise<boolean> {
  const same = (bytes: Buffer): Buffer => bytes;
  const stream: ClientDuplexStream<Buffer, Buffer> = client.makeBidiStreamRequest(path, same, same);
  const answered = new Promise<boolean>((resolve) => {
    stream.on("data", () => resolve(true));
    stream.on("error", ({ code, details }: StatusObject) =>
      resolve(!REFUSALS.includes(code) && !details.startsWith("The server does not implement the method")),
    );
    stream.on("end", () => resolve(true));
  });
  stream.end(Buffer.alloc(0));
  const later = SILENT.test(path) ? [getsThrough(client, ANSWERED_TO_ALL).then(() => true)] : [];
  return Promise.race([answered, ...later]).finally(() => stream.cancel());
}

test("each role may call the RPCs that roles.txt lists for it, and no others", async (t) => {
  const cluster = await TestCluster.start(t, 2);
  const clients = await Promise.all(ROLES.map((role) => connect(t, cluster, role)));
  const lines: string[] = [];
  for (const path of Object.keys(AUTHORIZATION_RULES).sort()) {
    const allowed: Role[] = [];
    for (const [at, role] of ROLES.entries()) if (await getsThrough(clients[at]!, path)) allowed.push(role);
    lines.push([path, ...allowed].join(" "));
  }
  t.deepEqual(lines, sourceText("test/api/authorization/roles.txt").trimEnd().split("\n"));
});
