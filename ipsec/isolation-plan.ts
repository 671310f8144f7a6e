/** Plans the devices that keep clear text apart from encrypted networks. The functions are pure. */
import { BLACKHOLE_INDEX, INTERFACE_ID } from "./identity.js";

export interface IsolationDevice {
  readonly kind: string;
  readonly index: number;
  readonly up: boolean;
  /** The XFRM interface id; present only for an xfrm device. */
  readonly interfaceId?: number;
}

export interface ActualIsolation {
  /** The link that drops what no policy encrypts. */
  readonly blackhole?: IsolationDevice;
  /** The xfrm device, if it is still in the host's namespace because an agent exited between creating and moving it. */
  readonly unmoved?: IsolationDevice;
  readonly hasNamespace: boolean;
  readonly decrypted?: IsolationDevice;
  /** IPv4 addresses of the namespace, with their prefix lengths. */
  readonly addresses: readonly string[];
}

export type IsolationStep =
  | { readonly kind: "create-blackhole" }
  | { readonly kind: "remove-blackhole" }
  | { readonly kind: "set-blackhole-up" }
  | { readonly kind: "create-namespace" }
  | { readonly kind: "remove-namespace" }
  | { readonly kind: "remove-unmoved" }
  | { readonly kind: "create-decrypted" }
  | { readonly kind: "remove-decrypted" }
  | { readonly kind: "set-decrypted-up" }
  | { readonly kind: "add-address"; readonly prefix: string }
  | { readonly kind: "remove-address"; readonly prefix: string };

const LOOPBACK_PREFIX = "127.0.0.1/8";

/**
 * Plans the steps that create, repair or remove the blackhole link, the xfrm device and its namespace.
 * @param localAddress the address to which other nodes send; absent when no network of the node is encrypted
 */
export function planIsolation(actual: ActualIsolation, localAddress: string | undefined): readonly IsolationStep[] {
  const { blackhole, unmoved, hasNamespace, decrypted, addresses } = actual;
  const drops = blackhole?.kind === "dummy" && blackhole.index === BLACKHOLE_INDEX;
  const steps: IsolationStep[] = [];
  const add = (kind: Exclude<IsolationStep, { readonly prefix: string }>["kind"]) => steps.push({ kind });
  if (unmoved) add("remove-unmoved");
  if (localAddress === undefined) {
    if (drops) add("remove-blackhole");
    // The kernel deletes a namespace asynchronously, so the device is removed first to release its interface id at once.
    if (decrypted) add("remove-decrypted");
    if (hasNamespace) add("remove-namespace");
    return steps;
  }
  if (blackhole && !drops) add("remove-blackhole");
  if (!drops) add("create-blackhole");
  if (!(drops && blackhole.up)) add("set-blackhole-up");
  if (!hasNamespace) add("create-namespace");
  const isDeviceValid = decrypted?.kind === "xfrm" && decrypted.interfaceId === INTERFACE_ID;
  if (decrypted && !isDeviceValid) add("remove-decrypted");
  if (!isDeviceValid) add("create-decrypted");
  if (!(isDeviceValid && decrypted.up)) add("set-decrypted-up");
  const own = `${localAddress}/32`;
  for (const prefix of addresses) {
    if (prefix !== own && prefix !== LOOPBACK_PREFIX) steps.push({ kind: "remove-address", prefix });
  }
  if (!addresses.includes(own)) steps.push({ kind: "add-address", prefix: own });
  return steps;
}
