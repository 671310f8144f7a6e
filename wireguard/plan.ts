/** Plans the steps that bring the kernel from the found device to the wanted one. The functions are pure. */
import type { WireguardPeerChange } from "../native-bindings/wireguard/index.js";
import type { ActualTunnel } from "./actual-state.js";
import { compareTunnel, KEEPALIVE_SECONDS, type TunnelObject } from "./compare.js";
import { DEVICE, hostPrefix, type TunnelPeer, type TunnelWanted } from "./wanted.js";

export type TunnelStep =
  | { readonly kind: "create-namespace" | "remove-namespace" }
  /** Creates the device in its namespace, with its UDP socket in the host's. */
  | { readonly kind: "create-device"; readonly mtu: number }
  | { readonly kind: "remove-device" }
  | {
      readonly kind: "set-device";
      /** Whether the device gets the private key, which no step contains. */
      readonly key: boolean;
      readonly port?: number;
      readonly mark?: number;
      readonly peers: readonly WireguardPeerChange[];
    }
  | { readonly kind: "set-link"; readonly mtu?: number; readonly up?: true }
  | { readonly kind: "add-address" | "remove-address"; readonly prefix: string }
  | { readonly kind: "set-default-route" };

/**
 * The part of the work to plan: "extend" creates and repairs, "trim" removes what is not wanted. Between the two, the caller can
 * remove what still uses the unwanted objects.
 */
export type TunnelPart = "extend" | "trim";

/**
 * Plans one part of the steps from the observed device to the wanted one.
 * @param wanted undefined when there should be no device
 */
export function planTunnel(
  actual: ActualTunnel,
  wanted: TunnelWanted | undefined,
  part: TunnelPart,
): readonly TunnelStep[] {
  const objects = compareTunnel(actual, wanted);
  return part === "trim" ? trim(objects, actual, wanted) : wanted ? extend(objects, actual, wanted) : [];
}

export function describeStep(step: TunnelStep): string {
  switch (step.kind) {
    case "create-namespace":
    case "remove-namespace":
    case "remove-device":
      return `${step.kind.replace("-", " the ")} of WireGuard`;
    case "create-device":
      return `create WireGuard device ${DEVICE} (MTU ${step.mtu})`;
    case "set-device": {
      const port = step.port === undefined ? "" : `, UDP port ${step.port}`;
      return `set WireGuard device ${DEVICE}${step.key ? ", its key" : ""}${port}, ${step.peers.length} peers`;
    }
    case "set-link":
      return `set link ${DEVICE}${step.mtu === undefined ? "" : ` MTU ${step.mtu}`}${step.up ? " up" : ""}`;
    case "add-address":
    case "remove-address":
      return `${step.kind.replace("-", " ")} ${step.prefix} of ${DEVICE}`;
    case "set-default-route":
      return `set the default route via ${DEVICE}`;
  }
}

function extend(objects: readonly TunnelObject[], actual: ActualTunnel, wanted: TunnelWanted): readonly TunnelStep[] {
  const steps: TunnelStep[] = [];
  if (!actual.hasNamespace) steps.push({ kind: "create-namespace" });
  const link = objects.find(({ kind }) => kind === "link")!;
  if (needsRecreation(actual)) steps.push({ kind: "remove-device" });
  if (link.state === "missing" || needsRecreation(actual)) return [...steps, ...create(wanted)];

  const differs = (name: string) => link.attributes.includes(name);
  const wrong = new Set(
    objects.filter(({ kind, state }) => kind === "peer" && (state === "missing" || state === "different")).map(keyOf),
  );
  const peers = wanted.peers.filter(({ publicKey }) => wrong.has(publicKey)).map((peer) => settings(peer, wanted));
  if (differs("publicKey") || differs("port") || differs("mark") || peers.length > 0) {
    steps.push({
      kind: "set-device",
      key: differs("publicKey"),
      ...(differs("port") && { port: wanted.port }),
      ...(differs("mark") && { mark: 0 }),
      peers,
    });
  }
  const isMissing = (kind: TunnelObject["kind"]) => objects.some((one) => one.kind === kind && one.state === "missing");
  // The MTU comes first, because a link below 1280 bytes takes no IPv6 address.
  if (differs("mtu") || differs("up")) {
    steps.push({ kind: "set-link", ...(differs("mtu") && { mtu: wanted.mtu }), ...(differs("up") && { up: true }) });
  }
  if (isMissing("address")) steps.push({ kind: "add-address", prefix: hostPrefix(wanted.localAddress) });
  if (isMissing("route")) steps.push({ kind: "set-default-route" });
  return steps;
}

function trim(
  objects: readonly TunnelObject[],
  actual: ActualTunnel,
  wanted: TunnelWanted | undefined,
): readonly TunnelStep[] {
  if (!wanted) {
    if (!actual.hasNamespace) return [];
    // The device is removed first, because a namespace exists as long as something refers to it, and the UDP port with it.
    return [...(actual.link ? [{ kind: "remove-device" } as const] : []), { kind: "remove-namespace" }];
  }
  const extra = objects.filter(({ state }) => state === "extra");
  const peers = extra
    .filter(({ kind }) => kind === "peer")
    .map(({ key }) => ({ publicKey: key, remove: true as const }));
  return [
    ...(peers.length > 0 ? [{ kind: "set-device", key: false, peers } as const] : []),
    ...extra
      .filter(({ kind }) => kind === "address")
      .map(({ key }) => ({ kind: "remove-address", prefix: key }) as const),
  ];
}

/**
 * Whether the link has to be created again: it is of another kind, or its UDP socket was in a namespace of the host that no
 * longer exists, and no other can be opened.
 */
function needsRecreation({ link }: ActualTunnel): boolean {
  return link !== undefined && (!link.device || (link.up && !link.device.listensOnHost));
}

/** Plans a new device. Its peers are configured before it is set up, so that it starts a handshake with each. */
function create(wanted: TunnelWanted): readonly TunnelStep[] {
  const peers = wanted.peers.map((peer) => settings(peer, wanted));
  return [
    { kind: "create-device", mtu: wanted.mtu },
    { kind: "set-device", key: true, port: wanted.port, peers },
    { kind: "add-address", prefix: hostPrefix(wanted.localAddress) },
    { kind: "set-link", up: true },
    { kind: "set-default-route" },
  ];
}

function settings({ publicKey, address }: TunnelPeer, { port }: TunnelWanted): WireguardPeerChange {
  return {
    publicKey,
    endpoint: { address, port },
    keepaliveSeconds: KEEPALIVE_SECONDS,
    allowedAddresses: [hostPrefix(address)],
  };
}

function keyOf({ key }: TunnelObject): string {
  return key;
}
