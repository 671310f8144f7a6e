/** Reader services answer client certificates that may only read. What they may see is decided in hiding-host.ts. */

import type { ServiceDefinition, UntypedServiceImplementation } from "@grpc/grpc-js";
import { ControlService } from "../../api/generated/docker/swarmkit/v1/control.js";
import { permissionDenied } from "../../rpc/status-error.js";
import { NODE_READS } from "../access/node-calls.js";
import { refusing } from "./phase.js";

const READ_ONLY = permissionDenied("this client certificate is read-only");

/**
 * Creates the Control API for read-only clients.
 * @param reads the methods of the Control API that change nothing
 */
export function readerControl(reads: UntypedServiceImplementation): UntypedServiceImplementation {
  return { ...refusing(ControlService, READ_ONLY), ...reads };
}

/**
 * Restricts a service to its read-only methods.
 * @param here the methods that this manager answers itself; the others go to the leader
 */
export function readerCalls(
  definition: ServiceDefinition,
  here: UntypedServiceImplementation = {},
  reads: readonly string[] = [...NODE_READS, "planUpdate"],
): UntypedServiceImplementation {
  const isRead = ([name]: readonly [string, unknown]) => reads.includes(name);
  const refused = Object.entries(refusedToReaders(definition)).filter((entry) => !isRead(entry));
  return Object.fromEntries([...refused, ...Object.entries(here).filter(isRead)]);
}

export function refusedToReaders(definition: ServiceDefinition): UntypedServiceImplementation {
  return refusing(definition, READ_ONLY);
}
