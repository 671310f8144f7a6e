/** Refuses to publish a port of a service on one address, which SwarmKit's specification cannot express. */

const EVERY_ADDRESS: ReadonlySet<string> = new Set(["", "0.0.0.0", "::", "[::]"]);

/** Says why a port cannot be published on this address; undefined when the address stands for all of them. */
export function hostAddressProblem(address: string): string | undefined {
  if (EVERY_ADDRESS.has(address.trim())) return undefined;
  return `publishing a port only on ${JSON.stringify(address)} (host_ip) is not supported: without the address it is open on all addresses; services reach each other without publishing`;
}
