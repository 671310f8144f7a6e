/** Has the leader find a node and the image for the new service of a handover, while the old one still runs. */
import type { DeploymentPlan, PlannedService } from "../api/generated/tswarm/v1/deployments.js";
import { type PrepareSuccessorRequest, SuccessorsService } from "../api/generated/tswarm/v1/successors.js";
import { type Connection, RpcError } from "../operations/connection.js";
import { ClientError } from "../operations/failure.js";
import { Status } from "../operations/rpc-status.js";

/** @throws ClientError when the new service cannot start; the signal's reason */
export async function prepareNewService(
  connection: Connection,
  plan: DeploymentPlan,
  { service, oldService }: { readonly service: PlannedService; readonly oldService: string },
  signal: AbortSignal,
  tell: (text: string) => void,
): Promise<void> {
  const { timeoutMs } = plan;
  const late = timeoutMs === undefined ? undefined : AbortSignal.timeout(Math.ceil(timeoutMs));
  const end = late ? AbortSignal.any([signal, late]) : signal;
  const failure = (reason: string): ClientError =>
    new ClientError(
      `service ${service.name} cannot start, so it does not replace service ${oldService}; ${reason}; the old service ${oldService} keeps running`,
    );
  tell(`finding a node and the image for ${service.name}, which replaces ${oldService}`);
  try {
    for await (const { note } of connection.stream(SuccessorsService.prepare, requestFor(plan, service), end))
      tell(note);
  } catch (error) {
    if (!end.aborted) {
      if (!(error instanceof RpcError)) throw error;
      if (error.code !== Status.UNIMPLEMENTED) throw failure(error.message);
      tell(
        `the leader runs Docker, and cannot check in advance that the new service has a node and can pull its image; the old service ${oldService} is stopped without that check`,
      );
    }
  }
  signal.throwIfAborted();
  if (late?.aborted) throw failure(`its image was not pulled within ${timeoutMs! / 1000} s`);
}

function requestFor(plan: DeploymentPlan, { name, before, spec, resolve }: PlannedService): PrepareSuccessorRequest {
  const { stack, origin, handovers, services } = plan;
  const gone = [
    ...handovers.map((one) => one.predecessor),
    ...services.map((one) => (one.isResized ? one.before : undefined)),
  ];
  return {
    withoutServiceIds: gone.flatMap((one) => one?.id ?? []),
    successor: origin?.restores
      ? { $case: "restore", value: { stack, number: origin.restores, name, serviceVersion: undefined } }
      : {
          $case: "write",
          value: { serviceId: before?.id ?? "", serviceVersion: undefined, spec: spec ?? before!.spec, resolve },
        },
  };
}
