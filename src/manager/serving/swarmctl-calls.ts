/** Adapts the calls of SwarmKit's swarmctl on the control socket. This happens before a call is forwarded, so the leader may be one of Docker's. */
import type { Metadata, UntypedServiceImplementation } from "@grpc/grpc-js";
import {
  type GetServiceResponse,
  type GetTaskResponse,
  type ListNetworksResponse,
  type ListServicesResponse,
  type ListTasksResponse,
  UpdateServiceRequest,
} from "../../api/generated/docker/swarmkit/v1/control.js";
import type { Log } from "../../log/log.js";
import type { RawService } from "../../rpc/proxy/raw-service.js";
import { statusOf } from "../../rpc/server-call.js";
import type { Store } from "../../store/store.js";
import { meantSpec, shownNetwork, shownService, shownTask } from "../control/swarmctl-view.js";

interface Call {
  readonly metadata: Metadata;
  request: unknown;
  getPath(): string;
}
type Answer = (error: object | null, response?: unknown, trailer?: Metadata) => void;
type Handler = (call: Call, answer: Answer) => void;

/** swarmctl has no name of its own: its user agent is that of its library. */
const USER_AGENT = "grpc-go/";

/**
 * Wraps the Control service.
 * @param store returns this manager's store; undefined while the manager does not run
 */
export function withSwarmctlCalls(control: RawService, store: () => Store | undefined, log: Log): RawService {
  const plain = control.implementation as unknown as Readonly<Record<string, Handler>>;
  /** Every manager answers reads itself, so their responses are objects and not the leader's bytes. */
  const showing =
    <Response>(show: (response: Response) => Response) =>
    (handle: Handler): Handler =>
    (call, answer) =>
      handle(call, (error, response, trailer) => answer(error, error ? response : show(response as Response), trailer));
  const adapters: Readonly<Record<string, (handle: Handler) => Handler>> = {
    getTask: showing<GetTaskResponse>(({ task }) => ({ task: task && shownTask(task) })),
    listTasks: showing<ListTasksResponse>(({ tasks }) => ({ tasks: tasks.map(shownTask) })),
    getService: showing<GetServiceResponse>(({ service }) => ({ service: service && shownService(service) })),
    listServices: showing<ListServicesResponse>(({ services }) => ({ services: services.map(shownService) })),
    listNetworks: showing<ListNetworksResponse>(({ networks }) => ({ networks: networks.map(shownNetwork) })),
    updateService: (handle) => (call, answer) => {
      try {
        call.request = meantUpdate(call.request as Buffer, store());
      } catch (error) {
        return answer(statusOf(error, call.getPath(), log));
      }
      handle(call, answer);
    },
  };
  const adapted = Object.entries(adapters).map(([name, adapt]): [string, Handler] => {
    const forOthers = plain[name]!;
    const forSwarmctl = adapt(plain[name]!);
    return [name, (call, answer) => (isSwarmctl(call) ? forSwarmctl : forOthers)(call, answer)];
  });
  const implementation = { ...plain, ...Object.fromEntries(adapted) } as unknown as UntypedServiceImplementation;
  return { ...control, implementation };
}

function isSwarmctl({ metadata }: Call): boolean {
  return String(metadata.get("user-agent")[0]).startsWith(USER_AGENT);
}

/** swarmctl has read the service from this store. If it has changed since, the leader refuses the update for its version. */
function meantUpdate(bytes: Buffer, store: Store | undefined): Buffer {
  const request = UpdateServiceRequest.decode(bytes);
  const stored = store?.view((read) => read.get("service", request.serviceId));
  const spec = request.spec && meantSpec(request.spec, stored);
  return spec === request.spec ? bytes : Buffer.from(UpdateServiceRequest.encode({ ...request, spec }).finish());
}
