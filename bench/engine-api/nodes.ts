/**
 * Registers fake nodes: `nodes.js {"peer":…}` joins them, sends their descriptions and exits. They use tswarm's agent protocol with a tswarm manager, and
 * Docker's with a Docker manager.
 */
import { createSecureContext } from "node:tls";
import { CAService, NodeCAService } from "../../src/api/generated/docker/swarmkit/v1/ca.js";
import { DispatcherService, SessionRequest } from "../../src/api/generated/docker/swarmkit/v1/dispatcher.js";
import { NodeDescription, NodeRole } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { NodeIdentityService } from "../../src/api/generated/tswarm/v1/identity.js";
import { callUnary, openChannel } from "../../src/rpc/client-call.js";
import { makeCsr } from "../../src/security/pki/csr.js";
import { grpcTarget, skipVerifyCredentials } from "../../src/security/transport.js";
import { GrpcStream } from "../end-to-end/grpc-stream.js";
import { LightAgent } from "../end-to-end/light-agent.js";

export interface NodesOrder {
  readonly peer: "docker" | "tswarm";
  /** HOST:PORT of a manager. */
  readonly address: string;
  /** The join token for workers. */
  readonly token: string;
  readonly count: number;
}

const AT_ONCE = 8;
const PATIENCE = { timeoutMs: 60_000 };

const { peer, address, token, count } = JSON.parse(process.argv[2]!) as NodesOrder;
const channel = openChannel(grpcTarget(address), skipVerifyCredentials(), true);
// All nodes share one key, because generating a key takes longer than signing a certificate.
const { csrPem, keyPem } = makeCsr();
const csr = Buffer.from(csrPem);
let next = 0;
const lane = async () => {
  while (next < count) await (peer === "docker" ? joinDocker : joinTswarm)(`simulated${next++}`);
};
await Promise.all(Array.from({ length: AT_ONCE }, lane));
process.exit();

async function joinTswarm(hostname: string): Promise<void> {
  const joined = await callUnary(channel, NodeIdentityService.join, { token, csr, availability: 0 }, PATIENCE);
  const agent = new LightAgent(hostname, { sessions: 0, tasks: 0, running: 0, ends: 0, reason: "" });
  await agent.connect(address, createSecureContext({ cert: joined.certificate, key: keyPem, ca: joined.rootCa }));
  agent.close();
}

async function joinDocker(hostname: string): Promise<void> {
  const { certificate: ca } = await callUnary(channel, CAService.getRootCaCertificate, {}, PATIENCE);
  const request = { role: NodeRole.WORKER, csr, token, availability: 0 };
  const { nodeId } = await callUnary(channel, NodeCAService.issueNodeCertificate, request, PATIENCE);
  const issued = await callUnary(channel, NodeCAService.nodeCertificateStatus, { nodeId }, PATIENCE);
  const context = createSecureContext({ cert: issued.certificate!.certificate, key: keyPem, ca });
  const description = NodeDescription.fromPartial({
    hostname,
    platform: { architecture: "x86_64", os: "linux" },
    resources: { nanoCpus: 64e9, memoryBytes: 2 ** 38 },
    engine: { engineVersion: "0.0.0" },
  });
  await new Promise<void>((resolve, reject) => {
    const stream = new GrpcStream(address, DispatcherService.session.path, context, {
      // The first message arrives once the manager has stored the node.
      message: () => {
        stream.close();
        resolve();
      },
      end: (reason) => reject(new Error(reason)),
    });
    stream.send(SessionRequest.encode({ description, sessionId: "" }).finish());
  });
}
