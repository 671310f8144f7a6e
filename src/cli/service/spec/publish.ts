/** Changes a service's ports together with the label that holds their addresses. */
import type { ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { bracketed, combineAddresses, isEveryAddress } from "../../../model/ports/host-address.js";
import { type AskedPort, withoutAddress } from "../../../model/ports/ports.js";
import { PUBLISH_LABEL, portKey, readRestriction, writeLabel } from "../../../model/ports/publish-label.js";
import { UsageError } from "../../failure.js";
import { type PortSelector, portFinder } from "../../values/port.js";
import { type EndpointEdit, editEndpoint } from "./endpoint.js";
import { withChanges } from "./named-values.js";

export interface PortsEdit extends EndpointEdit {
  readonly publish: readonly AskedPort[];
}

/** The addresses of the restricted ports, by their keys. */
type Addresses = Map<string, readonly string[]>;

/**
 * Applies the change. A restricted port opens on all addresses only where 0.0.0.0 asks for that.
 * @param flag the flag that the ports come from, for errors
 * @throws UsageError
 */
export function editPorts(spec: ServiceSpec, edit: PortsEdit, flag: string): ServiceSpec {
  const current = spec.endpoint?.ports ?? [];
  const labels = spec.annotations?.labels ?? {};
  const publish = edit.publish.map(withoutAddress);
  // The command may also set the label, for the ports that it adds.
  const all = [...current, ...publish];
  const { addressesOf, problem } = readRestriction(labels[PUBLISH_LABEL], all);
  if (problem !== undefined && publish.length + edit.unpublish.length > 0) throw new UsageError(problem);
  const addresses: Addresses = new Map();
  for (const port of problem === undefined ? all : []) {
    const own = addressesOf(port);
    if (own) addresses.set(portKey(port), own);
  }
  const before = writeLabel(all, (port) => addresses.get(portKey(port)));
  const restricted = current.filter((port) => addresses.has(portKey(port)));
  refuseOpening(restricted, edit, addresses, flag);
  const find = portFinder(current);
  const unpublish = edit.unpublish.flatMap((selector) => removeAddresses(selector, find(selector), addresses));
  const endpoint = editEndpoint(spec.endpoint, { mode: edit.mode, publish, unpublish }, flag);
  addAddresses(edit.publish, addresses, flag);
  const label = writeLabel(endpoint?.ports ?? [], (port) => addresses.get(portKey(port)));
  if (label === before) return { ...spec, endpoint };
  const annotations = { ...spec.annotations!, labels: withChanges(labels, { [PUBLISH_LABEL]: label ?? "" }) };
  return { ...spec, annotations, endpoint };
}

/** Refuses a port without an address that repeats or replaces a restricted one. @throws UsageError */
function refuseOpening(restricted: readonly AskedPort[], edit: PortsEdit, addresses: Addresses, flag: string): void {
  const keys = new Set(restricted.map(portKey));
  const findRemoved = portFinder(edit.unpublish.flatMap(portFinder(restricted)));
  for (const port of edit.publish.filter(({ address }) => address === undefined)) {
    const { protocol, targetPort } = port;
    const [moved] = addresses.has(portKey(port)) ? [] : findRemoved({ protocol, targetPort });
    const old = keys.has(portKey(port)) ? port : moved;
    if (!old) continue;
    const only = addresses.get(portKey(old))!.map(bracketed).join(", ");
    throw new UsageError(
      `${flag}: port ${portKey(old)} is published only on ${only}, and publishing it without an address would open it on all addresses; put an address before the port, or 0.0.0.0 to open it on all`,
    );
  }
}

/** Removes the address that a selector names, or all. @returns the selectors of the ports that go @throws UsageError */
function removeAddresses(selector: PortSelector, selected: readonly AskedPort[], addresses: Addresses): PortSelector[] {
  const { address } = selector;
  if (address === undefined || selected.length === 0) {
    for (const port of selected) addresses.delete(portKey(port));
    return [selector];
  }
  const holders = selected.filter((port) => addresses.get(portKey(port))?.includes(address));
  if (holders.length === 0) {
    throw new UsageError(`--publish-rm: port ${portKey(selected[0]!)} has no address ${address}`);
  }
  return holders.flatMap((port) => {
    const left = addresses.get(portKey(port))!.filter((other) => other !== address);
    if (left.length > 0) addresses.set(portKey(port), left);
    else addresses.delete(portKey(port));
    const { targetPort, publishedPort, protocol } = port;
    return left.length > 0 ? [] : [{ targetPort, publishedPort, protocol }];
  });
}

/** Adds addresses to those that a port has; they narrow one that is open on all. @throws UsageError */
function addAddresses(ports: readonly AskedPort[], addresses: Addresses, flag: string): void {
  const asked = new Map<string, (string | undefined)[]>();
  for (const port of ports) asked.set(portKey(port), [...(asked.get(portKey(port)) ?? []), port.address]);
  for (const [key, given] of asked) {
    const named = given.filter((address) => address !== undefined);
    if (named.length === 0) continue;
    if (named.every(isEveryAddress)) addresses.delete(key);
    else if (named.length < given.length) {
      throw new UsageError(
        `${flag}: port ${key} is given both with and without an address; remove one of the two forms`,
      );
    } else addresses.set(key, combineAddresses([...(addresses.get(key) ?? []), ...named])!);
  }
}
