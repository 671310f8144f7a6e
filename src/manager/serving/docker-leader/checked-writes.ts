/**
 * Sends the writes of the Control API to one of Docker's managers, after the checks that our own leader would have made. Docker stores whatever it
 * does not know, and would then ignore it.
 */
import { type ServiceError, status } from "@grpc/grpc-js";
import {
  ControlService,
  UpdateServiceRequest_Rollback as Rollback,
  type UpdateServiceRequest,
} from "../../../api/generated/docker/swarmkit/v1/control.js";
import type { Service } from "../../../api/generated/docker/swarmkit/v1/objects.js";
import type { ClusterSpec, NetworkSpec, ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { asWritten } from "../../../model/service-images.js";
import { callUnary, type UnaryMethod } from "../../../rpc/client-call.js";
import type { ProxyTarget } from "../../../rpc/proxy/call-proxy.js";
import { failedPrecondition, invalidArgument, StatusError, unavailable } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";
import { checkClusterSpec } from "../../control/cluster-spec.js";
import { type ControlContext, control, type Methods } from "../../control/context.js";
import { specForDockerLeader } from "../../control/docker-leader.js";
import { checkReferences } from "../../control/services.js";
import { checkDriverChoice } from "../../control/validation/load-balancing.js";
import { checkNetworkConflicts, checkNetworkSpec } from "../../control/validation/network-spec.js";
import { checkConfigSpec, checkSecretSpec } from "../../control/validation/payload.js";
import { checkServiceSpec } from "../../control/validation/service-spec.js";
import { checkNetworkUnderDocker, checkServiceUnderDocker } from "../../docker-support.js";
import { redactService } from "../../registry-credentials.js";
import type { ServiceChecks } from "../../volumes/service-checks.js";

export interface WriteContext {
  readonly control: ControlContext;
  readonly volumeChecks: Pick<ServiceChecks, "refuse">;
  /** Returns the leader while that is another manager. */
  readonly leader: () => ProxyTarget | undefined;
  /** Returns the line that says that the leader is Docker's, and what to do. @param what the subject of the sentence */
  readonly explain: (what: string) => string;
}

/** Docker may ask an external CA before it answers; every other write takes one round of Raft. */
const WRITE_TIMEOUT_MS = 60_000;
/** Docker's answer to the demotion of a node that is no member of the log. */
const NO_MEMBER = "can't find manager in raft memberlist";

/** Creates the handlers of the methods that need more than forwarding. */
export function checkedWrites(context: WriteContext): Methods {
  const { store, raft, nodeId } = context.control;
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
      store.view((read) => check(present(what, request.spec), read));
      return request;
    };
  return {
    createService: write(
      ControlService.createService,
      async ({ spec }) => ({ spec: await serviceSpec(context, "", present("service", spec)) }),
      redacted,
    ),
    updateService: write(ControlService.updateService, (request) => serviceUpdate(context, request), redacted),
    createNetwork: write(
      ControlService.createNetwork,
      checking("network", (spec: NetworkSpec, read) => {
        checkNetworkUnderDocker(read, spec);
        checkNetworkSpec(spec);
        checkNetworkConflicts(spec, read.all("network"));
      }),
    ),
    createSecret: write(ControlService.createSecret, checking("secret", checkSecretSpec)),
    createConfig: write(ControlService.createConfig, checking("config", checkConfigSpec)),
    updateCluster: write(
      ControlService.updateCluster,
      checking("cluster", (spec: ClusterSpec, read) => {
        const before = read.all("cluster")[0]?.spec;
        checkClusterSpec(spec, before);
        checkDriverChoice(read, spec, before, nodeId);
      }),
    ),
    updateNode: write(ControlService.updateNode, (request) => request),
  };
}

async function send<Request, Response>(
  { leader, explain }: WriteContext,
  method: UnaryMethod<Request, Response>,
  request: Request,
): Promise<Response> {
  const target = leader();
  if (!target) throw unavailable("the leader has changed, and nothing was written: try again");
  try {
    return await callUnary(target.client, method, request, { timeoutMs: WRITE_TIMEOUT_MS });
  } catch (error) {
    const { code, details } = error as ServiceError;
    if (details === NO_MEMBER) throw failedPrecondition(explain("demoting a node whose manager has never started"));
    if (code === status.UNAVAILABLE)
      throw unavailable(`the request was forwarded to the leader, but failed: ${details}`);
    throw new StatusError(code, details);
  }
}

async function serviceUpdate(context: WriteContext, request: UpdateServiceRequest): Promise<UpdateServiceRequest> {
  const { serviceId, rollback } = request;
  if (rollback === Rollback.NONE) {
    return { ...request, spec: await serviceSpec(context, serviceId, present("service", request.spec)) };
  }
  return context.control.store.view((read) => {
    const stored = read.get("service", serviceId);
    if (stored?.previousSpec) checkServiceUnderDocker(read, serviceId, stored.previousSpec);
    // Docker checks the specification of a rollback too, although it does not use it.
    return { ...request, spec: stored?.spec ?? request.spec };
  });
}

/** @param serviceId empty for a new service */
async function serviceSpec(context: WriteContext, serviceId: string, sent: ServiceSpec): Promise<ServiceSpec> {
  const { store, clusterPorts } = context.control;
  const written = asWritten(sent);
  checkServiceSpec(written, clusterPorts, store.view((read) => read.get("service", serviceId))?.spec);
  const spec = store.view((read) => checkReferences(serviceId, specForDockerLeader(read, serviceId, sent), read));
  await context.volumeChecks.refuse(serviceId, written);
  return spec;
}

function present<Spec>(what: string, spec: Spec | undefined): Spec {
  if (!spec) throw invalidArgument(`invalid argument: ${what} spec is missing`);
  return spec;
}

function redacted({ service }: { readonly service: Service | undefined }): { readonly service: Service | undefined } {
  return { service: service && redactService(service) };
}
