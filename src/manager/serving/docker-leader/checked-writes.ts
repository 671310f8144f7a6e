/**
 * Sends the writes of the Control API to one of Docker's managers, after the checks that our own leader would have made. Docker stores whatever it
 * does not know, and would then ignore it.
 */

import { isDeepStrictEqual } from "node:util";
import { type ServiceError, status } from "@grpc/grpc-js";
import {
  ControlService,
  UpdateServiceRequest_Rollback as Rollback,
  type UpdateServiceRequest,
} from "../../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec, ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { withDnsMark } from "../../../model/network/internal-dns.js";
import { callUnary, type UnaryMethod } from "../../../rpc/client-call.js";
import type { ProxyTarget } from "../../../rpc/proxy/call-proxy.js";
import { StatusError, unavailable } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";
import { givenSpec } from "../../calls/refusals.js";
import { checkWrite, prepareWrite, resolveWrite, verifyWrite } from "../../control/admission.js";
import { checkClusterUpdate, triedRoot } from "../../control/clusters.js";
import { type ControlContext, control, type Methods } from "../../control/context.js";
import type { ServiceWrite, WriteContext } from "../../control/hooks.js";
import { checkNewNetwork } from "../../control/networks.js";
import { writtenSpec } from "../../control/services.js";
import { checkConfigSpec, checkSecretSpec } from "../../control/validation/payload.js";
import { redactService } from "../../task-rules/registry-credentials.js";

export interface ForwardingContext {
  readonly control: ControlContext;
  /** Returns the leader while that is another manager. */
  readonly leader: () => ProxyTarget | undefined;
  /** Returns the error that says that the leader is Docker's, and what to do. @param what the subject of the sentence */
  readonly refusal: (what: string) => StatusError;
}

/** Docker may ask an external CA before it answers; every other write takes one round of Raft. */
const WRITE_TIMEOUT_MS = 60_000;
/** Docker's answer to the demotion of a node that is no member of the log. */
const NO_MEMBER = "can't find manager in raft memberlist";

/** Creates the handlers of the methods that need more than forwarding. */
export function checkedWrites(context: ForwardingContext): Methods {
  const { store, raft } = context.control;
  const write = <Request, Response>(
    method: UnaryMethod<Request, Response>,
    prepare: (request: Request) => Request | Promise<Request>,
    show: (response: Response) => Response = (response) => response,
  ) =>
    control(context.control, async (request: Request) => {
      // The checks must see what a client has just created through another manager, and the client what it writes here.
      await raft.readBarrier();
      const response = await send(context, method, await prepare(request));
      await raft.readBarrier().catch(() => undefined);
      return show(response);
    });
  const checking =
    <Spec>(what: string, check: (spec: Spec, read: StoreReader) => void) =>
    <Request extends { readonly spec: Spec | undefined }>(request: Request): Request => {
      store.view((read) => check(givenSpec(what, request.spec), read));
      return request;
    };
  return {
    createService: write(
      ControlService.createService,
      async (request) => ({ spec: await admittedSpec(context.control, "", writtenSpec(request)) }),
      redacted,
    ),
    updateService: write(ControlService.updateService, (request) => serviceUpdate(context.control, request), redacted),
    createNetwork: write(ControlService.createNetwork, (request) => ({
      spec: withDnsMark(checking("network", checkNewNetwork)(request).spec!),
    })),
    createSecret: write(ControlService.createSecret, checking("secret", checkSecretSpec)),
    createConfig: write(ControlService.createConfig, checking("config", checkConfigSpec)),
    updateCluster: write(ControlService.updateCluster, async (request) => {
      checking("cluster", (spec: ClusterSpec, read) => checkClusterUpdate(context.control, spec, read))(request);
      await tryGivenCa(context.control, request.spec!);
      return request;
    }),
    updateNode: write(ControlService.updateNode, (request) => request),
  };
}

async function send<Request, Response>(
  { leader, refusal }: ForwardingContext,
  method: UnaryMethod<Request, Response>,
  request: Request,
): Promise<Response> {
  const target = leader();
  if (!target) throw unavailable("the leader has changed, and nothing was written: try again");
  try {
    return await callUnary(target.client, method, request, { timeoutMs: WRITE_TIMEOUT_MS });
  } catch (error) {
    const { code, details } = error as ServiceError;
    if (details === NO_MEMBER) throw refusal("demoting a node whose manager has never started");
    if (code === status.UNAVAILABLE)
      throw unavailable(
        `the request was forwarded to the leader, but failed: ${details}; the change may have been applied, so check before you try again`,
      );
    throw new StatusError(code, details);
  }
}

/** Docker would store a root or an external CA that its own nodes accept, and ours do not. */
async function tryGivenCa(context: ControlContext, spec: ClusterSpec): Promise<void> {
  const [cluster] = context.store.view((read) => read.all("cluster"));
  const { signingCaCert, externalCas = [] } = spec.caConfig ?? {};
  const isSame = !signingCaCert?.length && isDeepStrictEqual(externalCas, cluster?.spec?.caConfig?.externalCas ?? []);
  if (cluster && !isSame) await triedRoot(context, cluster, spec);
}

async function serviceUpdate(context: WriteContext, request: UpdateServiceRequest): Promise<UpdateServiceRequest> {
  const { serviceId, rollback } = request;
  if (rollback === Rollback.NONE)
    return { ...request, spec: await admittedSpec(context, serviceId, writtenSpec(request)) };
  return context.store.view((read) => {
    const stored = read.get("service", serviceId);
    if (stored?.previousSpec)
      checkWrite({ context, path: "docker-rollback", serviceId, spec: stored.previousSpec, stored }, read);
    // Docker checks the specification of a rollback too, although it does not use it.
    return { ...request, spec: stored?.spec ?? request.spec };
  });
}

/**
 * Returns the specification to forward. It has what clients do not see and cannot send back: credentials, digests and the mark of the socket.
 * @param serviceId empty for a new service
 * @throws StatusError
 */
export async function admittedSpec(context: WriteContext, serviceId: string, spec: ServiceSpec): Promise<ServiceSpec> {
  const stored = context.store.view((read) => read.get("service", serviceId));
  const prepared: ServiceWrite = await prepareWrite({ context, path: "docker-leader", serviceId, spec, stored });
  return context.store.view((read) => {
    const write = resolveWrite(prepared, read);
    verifyWrite(write, read);
    return write.spec;
  });
}

function redacted({ service }: { readonly service: Service | undefined }): { readonly service: Service | undefined } {
  return { service: service && redactService(service) };
}
