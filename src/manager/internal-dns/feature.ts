/** The cluster's setting for the DNS queries of tasks that have only internal networks. */
import { INTERNAL_DNS_LABELS, internalDnsOf } from "../../model/network/internal-dns.js";
import type { Feature } from "../feature.js";
import { checkManagers } from "../manager-support.js";

const WHAT = "the setting --internal-dns";
const EFFECT = "Docker ignores it";

export const INTERNAL_DNS: Feature = {
  labels: INTERNAL_DNS_LABELS,
  use: {
    capability: "internal-dns",
    // An older agent would forward the task's queries.
    byTask: (task) => internalDnsOf(task) === "closed",
    *byCluster(read) {
      if (internalDnsOf(read.all("cluster")[0]?.spec) === "auto") return;
      yield { what: WHAT, underDocker: `the cluster has ${WHAT}: ${EFFECT}` };
    },
    *onReturn({ cluster }) {
      if (internalDnsOf(cluster) === "auto") return;
      yield { subject: WHAT, text: `${EFFECT}: run "tsctl update --internal-dns auto" first`, isRefusal: true };
    },
  },
  checkCluster(read, spec, before, selfId = "") {
    const setting = internalDnsOf(spec);
    if (setting !== "auto" && setting !== internalDnsOf(before)) checkManagers(read, selfId, "internal-dns", WHAT);
  },
};
