import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import type { Log } from "../../api/log/log.js";
import type { Dispatcher } from "./dispatcher.js";
import { nodeSessionService } from "./node-session-service.js";
import { swarmKitDispatcher } from "./swarmkit-dispatcher.js";

/** The handlers of both services that agents use. */
export interface DispatcherServices {
  readonly dispatcher: UntypedServiceImplementation;
  readonly nodeSession: UntypedServiceImplementation;
}

/** Creates the handlers of SwarmKit's Dispatcher service and of tswarm's NodeSession service. */
export function dispatcherServices(dispatcher: Dispatcher, log: Log): DispatcherServices {
  return { dispatcher: swarmKitDispatcher(dispatcher, log), nodeSession: nodeSessionService(dispatcher, log) };
}
