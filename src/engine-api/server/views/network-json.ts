/** Describes who is on a network of the cluster, as `docker network inspect` shows it. This module is pure. */
import type { AttachedContainer } from "../../../api/generated/tswarm/v1/attachment.js";
import type { Endpoint } from "../../../api/generated/tswarm/v1/link.js";
import type { NetworkMembersResponse } from "../../../api/generated/tswarm/v1/local_networks.js";
import { withPrefixLength } from "../../../model/network/address.js";
import { endpointId, type Fields } from "../attached/container-json.js";

/** The fields of a listed network that are needed here. */
export interface NetworkSummary {
  readonly Id: string;
  readonly Name: string;
  readonly Scope: string;
  readonly Driver?: string;
  readonly IPAM: { readonly Config: readonly { readonly Subnet?: string }[] | null };
}

/** Finds networks as Docker's daemon does: by their id, else by their name, else by the beginning of their id. */
export function networksNamed<T extends Pick<NetworkSummary, "Id" | "Name">>(
  all: readonly T[],
  given: string,
): { readonly networks: readonly T[]; readonly by: "ID" | "name" | "ID prefix" } {
  const exact = all.find(({ Id }) => Id === given);
  if (exact) return { networks: [exact], by: "ID" };
  const named = all.filter(({ Name }) => Name === given);
  if (named.length > 0) return { networks: named, by: "name" };
  return { networks: all.filter(({ Id }) => Id.startsWith(given)), by: "ID prefix" };
}

/**
 * Returns the fields `Containers`, `Peers` and `Services` of a network.
 * @param containers those that run on this node
 */
export function membersToJson(
  { Id: networkId, IPAM }: NetworkSummary,
  containers: readonly AttachedContainer[],
  { peers, ingress, services, endpoints }: NetworkMembersResponse,
): Fields {
  const local = containers.flatMap(({ containerId, name, attached }) =>
    attached
      .filter(({ network }) => network?.id === networkId)
      .map(({ attachmentId, mac, address, address6 }) => [
        containerId,
        entry(name, attachmentId, mac, address, address6),
      ]),
  );
  if (ingress) {
    const address = withPrefixLength(ingress.address, IPAM.Config?.[0]?.Subnet ?? "");
    local.push(["ingress-sbox", entry("ingress-endpoint", ingress.nodeId, ingress.mac, address, "")]);
  }
  const nodes = Object.entries(peers).map(([nodeId, IP]) => ({ Name: nodeId.slice(0, 12), IP }));
  const byService = new Map<string, Endpoint[]>();
  for (const endpoint of endpoints) {
    if (!byService.get(endpoint.serviceId)?.push(endpoint)) byService.set(endpoint.serviceId, [endpoint]);
  }
  // Standalone containers are listed as a service without a name.
  const rows = [...services, { serviceId: "", name: "", virtualAddress: "", ports: [] }];
  const served = rows
    .filter(({ serviceId }) => byService.has(serviceId))
    .map(({ serviceId, name, virtualAddress, ports }) => [
      name,
      {
        VIP: virtualAddress,
        Ports: ports.map(({ targetPort, publishedPort }) => `Target: ${targetPort}, Publish: ${publishedPort}`),
        LocalLBIndex: 0,
        Tasks: byService.get(serviceId)!.map(({ taskName, taskId, address, tunnelAddress }) => ({
          Name: taskName,
          EndpointID: endpointId(taskId, networkId),
          EndpointIP: address,
          Info: { "Host IP": tunnelAddress },
        })),
      },
    ]);
  return {
    Containers: Object.fromEntries(local),
    ...(nodes.length > 0 && { Peers: nodes }),
    ...(served.length > 0 && { Services: Object.fromEntries(served) }),
  };

  function entry(Name: string, owner: string, MacAddress: string, IPv4Address: string, IPv6Address: string): object {
    return { Name, EndpointID: endpointId(owner, networkId), MacAddress, IPv4Address, IPv6Address };
  }
}
