/** The IPv6 addresses of tasks in the routing mesh. Clients need none, and so do not load the code of the overlay. The module is pure. */
import { pairedIpv6 } from "../../../overlay/paired-ipv6.js";
import type { Task } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { hasNativeMeshPort } from "../ports/native-ipv6.js";

/** Returns a task's IPv6 address on the ingress network, which only such a port gives it. @param address its IPv4 address there */
export function meshAddress6({ serviceAnnotations, endpoint }: Task, address: string): string | undefined {
  return hasNativeMeshPort({ annotations: serviceAnnotations, endpoint: endpoint?.spec })
    ? pairedIpv6(address)
    : undefined;
}
