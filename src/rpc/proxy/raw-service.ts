/** Defines services whose requests arrive as bytes, so that they can be forwarded as they came. */
import type { MethodDefinition, ServiceDefinition, UntypedServiceImplementation } from "@grpc/grpc-js";

/** The arguments of `server.addService`. */
export interface RawService {
  readonly definition: ServiceDefinition;
  readonly implementation: UntypedServiceImplementation;
}

export type Method = MethodDefinition<unknown, unknown>;

/**
 * Returns a definition with the same methods. Their requests stay bytes, and responses may be bytes or what the method's own serializer
 * takes.
 */
export function rawDefinition(definition: ServiceDefinition): ServiceDefinition {
  return Object.fromEntries(
    Object.entries(definition as Record<string, Method>).map(([name, method]) => [
      name,
      {
        ...method,
        requestDeserialize: (bytes: Buffer) => bytes,
        responseSerialize: (value: unknown) => (Buffer.isBuffer(value) ? value : method.responseSerialize(value)),
      },
    ]),
  );
}
