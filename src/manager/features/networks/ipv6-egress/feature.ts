/** The settings that let tasks connect to IPv6 addresses. */
import { IPV6_EGRESS as LIMIT } from "../../../../model/docker/docker-limits.js";
import { askedEgress, egressSettingOf, IPV6_EGRESS_LABELS } from "../../../../model/network/ipv6-egress.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";
import type { Feature } from "../../../feature.js";

export const IPV6_EGRESS: Feature = {
  labels: IPV6_EGRESS_LABELS,
  use: {
    byService: ({ spec }) => askedEgress(spec?.task) && LIMIT,
  },
  checkCluster(read, spec, before, selfId = "") {
    if (egressSettingOf(spec) && !egressSettingOf(before)) checkManagers(read, selfId, "IPv6 egress");
  },
};
