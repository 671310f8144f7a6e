/**
 * Reconciles the WireGuard device, and applies the steps of a plan to the kernel. It is synchronous, and the calling thread must be in
 * the host's namespace.
 */
import { isIPv6 } from "node:net";
import {
  addLink,
  deleteAddress,
  deleteLink,
  RouteSocket,
  replaceAddress,
  replaceRoute,
  rt,
  setLink,
  splitPrefix,
} from "../native-bindings/route/index.js";
import { type WireguardChange, WireguardSocket } from "../native-bindings/wireguard/index.js";
import { createNamespace, inNamespace, openNamespace, removeNamespace } from "../netns/namespace.js";
import { writeSysctl } from "../netns/sysctl.js";
import { observeTunnel } from "./observe.js";
import { describeStep, planTunnel, type TunnelPart, type TunnelStep } from "./plan.js";
import { DEVICE, defaultRoute, type TunnelWanted, tunnelNamespace } from "./wanted.js";

const IPV6_OFF = `net/ipv6/conf/${DEVICE}/disable_ipv6`;

/** The arguments of {@link reconcileTunnel}. */
export interface TunnelRequest {
  /** Id of the node. It begins with 8 letters or digits, which are part of the namespace's name. */
  readonly nodeId: string;
  /** The wanted device; absent when the node should have none. */
  readonly wanted?: TunnelWanted;
  readonly part: TunnelPart;
}

/**
 * Brings the node's WireGuard device to the wanted state: observes, plans and applies once.
 * @returns the number of steps that were carried out; 0 when the kernel was as wanted
 * @throws TunnelError for the first step that the kernel refused; NetlinkError, NamespaceError when its state cannot be read
 */
export function reconcileTunnel({ nodeId, wanted, part }: TunnelRequest): number {
  const steps = planTunnel(observeTunnel(nodeId), wanted, part);
  applyTunnel(steps, nodeId, wanted);
  return steps.length;
}

/** The kernel refused a step; those after it were not tried, since each needs the ones before. */
export class TunnelError extends Error {
  override readonly name = "TunnelError";

  constructor(
    readonly step: TunnelStep,
    cause: Error,
  ) {
    super(`${describeStep(step)}: ${cause.message}${adviceFor(step, cause)}`, { cause });
  }
}

/**
 * Applies the steps in their order, and stops at the first that fails.
 * @param wanted has the private key; a plan without a wanted device needs none
 * @throws TunnelError
 */
export function applyTunnel(steps: readonly TunnelStep[], nodeId: string, wanted: TunnelWanted | undefined): void {
  for (const step of steps) {
    try {
      execute(step, tunnelNamespace(nodeId), wanted);
    } catch (error) {
      if (error instanceof Error) throw new TunnelError(step, error);
      throw error;
    }
  }
}

function execute(step: TunnelStep, namespaceName: string, wanted: TunnelWanted | undefined): void {
  switch (step.kind) {
    case "create-namespace":
      createNamespace(namespaceName).close();
      return;
    case "remove-namespace":
      removeNamespace(namespaceName);
      return;
    case "create-device": {
      // The request goes through a socket of the host's namespace, where the device then has its UDP socket.
      using host = RouteSocket.open();
      using namespace = openNamespace(namespaceName);
      host.execute(addLink({ kind: "wireguard", name: DEVICE, mtu: step.mtu, namespaceFd: namespace.fd }));
      return;
    }
    default: {
      using namespace = openNamespace(namespaceName);
      // A new namespace may have inherited that IPv6 is off.
      if (step.kind === "add-address" && step.prefix.includes(":")) writeSysctl(namespace, IPV6_OFF, 0);
      inNamespace(namespace, () => (step.kind === "set-device" ? setDevice(step, wanted) : setRouting(step, wanted)));
    }
  }
}

type StepOf<K extends TunnelStep["kind"]> = Extract<TunnelStep, { readonly kind: K }>;

function setDevice({ key, port, mark, peers }: StepOf<"set-device">, wanted: TunnelWanted | undefined): void {
  using socket = WireguardSocket.open();
  if (!socket) throw new Error("this kernel has no WireGuard");
  const change: WireguardChange = {
    ...(key && { privateKey: wanted!.keys.privateKey }),
    ...(port !== undefined && { listenPort: port }),
    ...(mark !== undefined && { mark }),
    peers,
  };
  socket.change(DEVICE, change);
}

function setRouting(
  step: StepOf<"remove-device" | "set-link" | "add-address" | "remove-address" | "set-default-route">,
  wanted: TunnelWanted | undefined,
): void {
  using socket = RouteSocket.open();
  const linkIndex = socket.linkIndex(DEVICE);
  switch (step.kind) {
    case "remove-device":
      socket.execute(deleteLink({ name: DEVICE }));
      return;
    case "set-link":
      socket.execute(setLink({ name: DEVICE }, { ...(step.mtu !== undefined && { mtu: step.mtu }), up: step.up }));
      return;
    case "set-default-route":
      socket.execute(replaceRoute({ destination: defaultRoute(wanted!.localAddress), linkIndex }));
      return;
    case "add-address":
    case "remove-address": {
      const { address, length } = splitPrefix(step.prefix);
      const object = { linkIndex, address, prefixLength: length, ...(isIPv6(address) && { flags: rt.IFA_F_NODAD }) };
      socket.execute(step.kind === "add-address" ? replaceAddress(object) : deleteAddress(object));
    }
  }
}

function adviceFor(step: TunnelStep, cause: Error): string {
  const isPortTaken = step.kind === "set-link" && "code" in cause && cause.code === "EADDRINUSE";
  return isPortTaken ? " (the WireGuard UDP port is in use by another program)" : "";
}
