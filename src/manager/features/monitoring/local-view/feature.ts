/** Tells clients what this manager and its node see for themselves, which is all that is known while there is no leader. */

import type { Client, UntypedServiceImplementation as Handlers } from "@grpc/grpc-js";
import {
  HealthService,
  HealthCheckResponse_ServingStatus as ServingStatus,
} from "../../../../api/generated/docker/swarmkit/v1/health.js";
import { type LocalView, LocalViewsService } from "../../../../api/generated/tswarm/v1/local_view.js";
import { ManagerSupportService } from "../../../../api/generated/tswarm/v1/node.js";
import { callUnary, openChannel, type UnaryMethod } from "../../../../rpc/client-call.js";
import { unary } from "../../../../rpc/server-call.js";
import { parseCertificatePem } from "../../../../security/pki/parse-certificate.js";
import { isExpiredPeer } from "../../../../security/tls/client-credentials.js";
import { grpcTarget, skipVerifyCredentials } from "../../../../security/transport.js";
import { rootWithKey } from "../../../ca/cluster-root.js";
import type { Feature, LeaderPart, MemberContext, MemberPart } from "../../../feature.js";

const TIMEOUT_MS = 1500;

export const LOCAL_VIEW: Feature<LeaderPart, MemberPart & { readonly handlers: Handlers }> = {
  member(context) {
    let pending: Promise<LocalView> | undefined;
    const get = unary(() => {
      pending ??= observe(context).finally(() => {
        pending = undefined;
      });
      return pending;
    }, context.log);
    return { handlers: { get }, stop: () => undefined };
  },
  rpcs: [
    {
      definition: LocalViewsService,
      callers: "users",
      reads: ["get"],
      onEveryManager: ({ handlers }) => handlers,
      onLeader: () => ({}),
    },
  ],
};

async function observe(context: MemberContext): Promise<LocalView> {
  const { nodeId, raft, store, clock, channelTo, supportSocket, ownCertificate } = context;
  const daemon = supportSocket ? openChannel(grpcTarget(supportSocket), skipVerifyCredentials(), true) : undefined;
  const agent = askOnce(daemon, ManagerSupportService.viewAgent, {})?.catch(() => undefined);
  const own = ownCertificate?.();
  const isExpired = own !== undefined && parseCertificatePem(own.certificatePem).notAfterMs < clock.now();
  const expired = new Set(isExpired ? [nodeId] : []);
  const managers = raft.status().members.map(async (member) => {
    if (member.isReachable) return member.nodeId;
    // Between two attempts at an election, managers do not hear from each other.
    const asked = askOnce(channelTo?.(member.address), HealthService.check, { service: "Raft" });
    const health = await asked?.catch(({ message }: Error) => {
      if (isExpiredPeer(message)) expired.add(member.nodeId);
      return undefined;
    });
    return health?.status === ServingStatus.SERVING ? member.nodeId : [];
  });
  const managerIds = (await Promise.all(managers)).flat();
  const rootCa = store.view((read) => read.all("cluster"))[0]?.rootCa;
  const lacksRootKey = rootCa && !rootWithKey(rootCa);
  const handshakeFault = context.handshakes?.own();
  return { nodeId, managerIds, agent: await agent, expiredManagerIds: [...expired], lacksRootKey, handshakeFault };
}

/** Makes a call and closes its channel. */
function askOnce<Request, Response>(
  client: Client | undefined,
  method: UnaryMethod<Request, Response>,
  request: Request,
): Promise<Response> | undefined {
  return client && callUnary(client, method, request, { timeoutMs: TIMEOUT_MS }).finally(() => client.close());
}
