/** The cluster's setting for the DNS queries of tasks that have only internal networks. */
import { INTERNAL_DNS_LABELS, internalDnsOf } from "../../../../model/network/internal-dns.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";
import type { Feature } from "../../../feature.js";

const WHAT = "the setting --internal-dns";
const EFFECT = "Docker ignores it";
const UNDO = 'run "tsctl update --internal-dns auto"';

export const INTERNAL_DNS: Feature = {
  labels: INTERNAL_DNS_LABELS,
  use: {
    *byCluster(read) {
      if (internalDnsOf(read.all("cluster")[0]?.spec) === "auto") return;
      yield `the cluster has ${WHAT}: ${EFFECT}`;
    },
    *onReturn({ cluster }) {
      if (internalDnsOf(cluster) === "auto") return;
      yield { subject: WHAT, text: `${EFFECT}: ${UNDO} first`, isRefusal: true };
    },
  },
  checkCluster(read, spec, before, selfId = "") {
    const setting = internalDnsOf(spec);
    if (setting !== "auto" && setting !== internalDnsOf(before)) checkManagers(read, selfId, WHAT);
  },
};
