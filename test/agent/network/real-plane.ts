/** A data plane on the real kernel, in a namespace that acts as its host. The test calls its passes and resyncs itself. */
import { join } from "node:path";
import type { ExecutionContext } from "ava";
import { closePending } from "../../../ipvs/deferred-close.js";
import type { ConntrackTimeouts } from "../../../overlay/conntrack-timeouts.js";
import { macFromAddress } from "../../../overlay/mac-address.js";
import { DataPlane } from "../../../src/agent/network/data-plane/data-plane.js";
import type { DataPlaneChange, DataPlaneProblem } from "../../../src/agent/network/data-plane/data-plane-protocol.js";
import { observeInSlices } from "../../../src/agent/network/data-plane/observation-loop.js";
import { NetworkKeyStore } from "../../../src/agent/network/encryption/network-key-store.js";
import { GatewayAddresses } from "../../../src/agent/network/gateway-addresses.js";
import { Observation, observeNode } from "../../../src/agent/network/inspect/observation.js";
import { openKernel } from "../../../src/agent/network/kernel/kernel.js";
import type { NetworkFacts } from "../../../src/agent/network/network-facts.js";
import { ItemState, ObserveRequest } from "../../../src/api/generated/tswarm/v1/link.js";
import { GATEWAY_BRIDGE, HostBed } from "../../overlay/host-bed.js";
import { temporaryDirectory } from "../../temporary-directory.js";
import { endpoint } from "./rows.js";

export function realPlane(t: ExecutionContext, timeouts?: ConntrackTimeouts) {
  const host = HostBed.of(t, { hosts: 1 }).hosts[0]!;
  const stateDir = temporaryDirectory(t);
  const options = {
    nodeId: host.nodeId,
    stateDir,
    vxlanPort: 4789,
    underlayMtu: 1500,
    tunnelAddress: host.address,
    bridgeName: GATEWAY_BRIDGE,
    loadBalancer: "nftables",
    packetFilter: "nftables",
    lookIntervalMs: 4000,
    timeouts,
  } as const;
  const kernel = host.run(() => openKernel(options));
  t.teardown(() => {
    kernel.close?.();
    closePending();
  });
  const addresses = new GatewayAddresses(join(stateDir, "gateway.json"), () => "172.31.0.0/16");
  const plane = new DataPlane(options, kernel, addresses, new NetworkKeyStore(join(stateDir, "keys.json"), t.log));
  let wasRefused = false;
  return {
    host,
    /** Applies changes in one pass. */
    apply(...changes: readonly DataPlaneChange[]): readonly DataPlaneProblem[] {
      for (const change of changes) plane.take(change);
      return host.run(() => plane.flush());
    },
    /** Runs a resync. @returns the sandboxes that it has read */
    resync: (): readonly string[] =>
      host.run(() => {
        const whole = () => ({ problems: plane.resyncNode(), sandboxIds: plane.sandboxIds() });
        const { problems, sandboxIds } = wasRefused ? whole() : plane.resyncChanged();
        wasRefused = problems.length > 0;
        for (const id of sandboxIds) plane.resyncSandbox(id);
        return sandboxIds;
      }),
    /** Returns what `tsctl net inspect` gets for a network; for everything without one. */
    observe: (networkId = "", more: Partial<ObserveRequest> = {}) =>
      host.run(() => observeNode(plane, kernel, ObserveRequest.fromPartial({ networkId, ...more }), options)),
    /** Begins to observe everything. The steps have to be taken on the host. */
    steps: () => new Observation(plane, kernel, ObserveRequest.fromPartial({}), options).steps(),
    /** Observes as the data plane's thread does. Only the first slice runs on the host. */
    observeInSlices: (request: ObserveRequest, flush: () => void) =>
      host.run(() => [observeInSlices(request, { plane, kernel, options, flush, onItems: () => {} })] as const)[0],
    /** Reads everything, as `tsctl net inspect` does. @returns what is not as wanted */
    drift: (): readonly string[] =>
      host
        .run(() => observeNode(plane, kernel, ObserveRequest.fromPartial({}), options).items)
        .filter(({ state }) => state !== ItemState.ITEM_PRESENT)
        .map(({ kind, place, key, wanted, found }) => `${kind} ${place} ${key}: ${wanted} / ${found}`),
  };
}

/** Returns the network `n1`, `n2` and so on. */
export function network(number: number): NetworkFacts {
  const id = `n${number}`;
  const subnet = `10.0.${number}.0/24`;
  const gatewayPrefix = `10.0.${number}.1/24`;
  return { id, name: id, vni: 4096 + number, subnet, gatewayPrefix, internal: false, ingress: false };
}

export function localTask(id: string, networkNumber: number, host: number, serviceId = "s1"): DataPlaneChange {
  const attachments = [{ networkId: `n${networkNumber}`, addressPrefix: `10.0.${networkNumber}.${host}/24` }];
  const names = { name: id, serviceId, serviceName: "web", hostname: id };
  return { kind: "task", task: { id, ...names, slot: 1, attachments, ingressPorts: [], hostPorts: [] } };
}

export function remoteTask(networkNumber: number, host: number) {
  const address = `10.0.${networkNumber}.${host}`;
  const networkId = `n${networkNumber}`;
  return endpoint({ id: `r${host}/${networkId}`, networkId, address, mac: macFromAddress(address) });
}
