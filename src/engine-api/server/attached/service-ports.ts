/** Refuses to start a container whose published port would get no connections, because a service has that port. */
import { networkInterfaces } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import type { PublishedService } from "../../../api/generated/tswarm/v1/node.js";
import type { InterfaceAddress } from "../../../model/ports/host-address.js";
import { socketText, takesSocket } from "../../../model/ports/host-listeners.js";
import { rangeEnds } from "../../../model/ports/ports.js";
import type { NodeInfoCache } from "../node-info-cache.js";
import { EXCLUSIVE_MODE } from "./create-request.js";

/** The node may not have heard yet that a service was removed, so it is asked again for two seconds. */
const RETRIES = 4;
const RETRY_DELAY_MS = 500;

export interface HostSettings {
  readonly NetworkMode: string;
  readonly PortBindings?: Readonly<
    Record<string, readonly { readonly HostIp?: string; readonly HostPort?: string }[] | null>
  > | null;
}

/** Returns none while the daemon does not answer. */
export async function publishedServices(facts: NodeInfoCache): Promise<readonly PublishedService[]> {
  return (await facts.info().catch(() => undefined))?.publishedServices ?? [];
}

export async function servicePortRefusal(facts: NodeInfoCache, settings: HostSettings): Promise<string | undefined> {
  const own = Object.entries(networkInterfaces()).flatMap(([interfaceName, some = []]) =>
    some.map(({ address }) => ({ interfaceName, address })),
  );
  for (let retry = 0; ; retry++) {
    const refusal = bindingRefusal(settings, await publishedServices(facts), own);
    if (refusal === undefined || retry === RETRIES) return refusal;
    await sleep(RETRY_DELAY_MS);
  }
}

/** The function is pure. @param own the addresses of this host */
export function bindingRefusal(
  { NetworkMode, PortBindings }: HostSettings,
  services: readonly PublishedService[],
  own: readonly InterfaceAddress[],
): string | undefined {
  if (EXCLUSIVE_MODE.test(NetworkMode)) return undefined;
  for (const [target, bindings] of Object.entries(PortBindings ?? {})) {
    const [, protocol = "tcp"] = target.split("/");
    for (const { HostIp, HostPort = "" } of bindings ?? []) {
      const address = HostIp || "0.0.0.0";
      const [first, last] = rangeEnds(HostPort) ?? [0, 0];
      for (const { name, ports, hasNativeIpv6: isNative } of services) {
        const taking = ports.find(
          ({ protocol: ofService, publishedPort, addresses }) =>
            ofService === protocol &&
            publishedPort >= first &&
            publishedPort <= last &&
            takesSocket({ addresses: addresses.length > 0 ? addresses : undefined, isNative }, address, own),
        );
        if (!taking) continue;
        const port = `${taking.publishedPort}/${protocol}`;
        // Docker's own words come first, since scripts look for them.
        return `Bind for ${socketText({ address, port })} failed: port is already allocated; service ${name} publishes port ${port}, and would get the container's connections; publish another port`;
      }
    }
  }
  return undefined;
}
