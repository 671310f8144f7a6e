/** Published ports that IPv6 clients reach through the kernel. */

import { NATIVE_PORTS } from "../../../../model/docker/docker-limits.js";
import { hasNativeIpv6, hasNativeMeshPort, NATIVE_IPV6_LABELS } from "../../../../model/ports/native-ipv6.js";
import { serviceName } from "../../../calls/names.js";
import type { SpecChange } from "../../../control/hooks.js";
import { CHOSEN } from "../../../control/hooks.js";
import type { Feature, LeaderPart } from "../../../feature.js";
import { checkNativeNetworks, checkNativeNodes } from "./checks.js";
import { firewallAdvice } from "./firewall-advice.js";

interface Adviser extends LeaderPart {
  advise(changes: readonly SpecChange[]): Promise<readonly string[]>;
}

export const NATIVE_IPV6: Feature<Adviser> = {
  labels: NATIVE_IPV6_LABELS,
  use: {
    byService: ({ spec }) => hasNativeIpv6(spec) && NATIVE_PORTS,
    onReturn: ({ worker, servicesElsewhere }) =>
      (worker ? servicesElsewhere.filter(({ spec }) => hasNativeMeshPort(spec)) : []).map((service) => ({
        subject: `service ${serviceName(service)}`,
        text: "Docker's nodes do not answer IPv6 clients on its ports",
        isRefusal: false,
      })),
  },
  leader: ({ store, caller }) => ({
    advise: (changes) =>
      firewallAdvice(
        changes,
        store.view((read) => read.all("node")),
        caller,
      ),
  }),
  adviseOn: (changes, leader) => leader.advise(changes),
  admission: [
    { paths: CHOSEN, check: checkNativeNodes },
    { paths: CHOSEN, check: checkNativeNetworks },
  ],
};
