/** Finds the client certificates that a pipeline or a person still uses, and that are expiring. This module is pure. */
import { utcText } from "../../api/time.js";
import { quote } from "../../model/text/shell-quote.js";
import type { ClusterSnapshot } from "../../operations/snapshot/cluster-snapshot.js";
import type { Problem } from "../problem.js";
import { CLUSTER, tsctl } from "../wording.js";

export function expiringClientProblems({ expiringClients = [] }: ClusterSnapshot, nowMs: number): readonly Problem[] {
  return expiringClients.map(({ name, limit, expiresMs, usedMs }) => {
    const flags = limit?.names.map((one) => ` --${limit.kind} ${quote(one)}`).join("") ?? "";
    // The name of the file is new, because the old one may still be there. The home folder keeps the key out of a project.
    const file = quote(`${name}-${utcText(nowMs).slice(0, 10)}.pem`);
    return {
      kind: "client-certificate",
      key: `client-certificate/${name}`,
      severity: "warning",
      subject: CLUSTER,
      summary: `the client certificate ${name} ${expiresMs > nowMs ? "expires" : "has expired"} at ${utcText(expiresMs)}`,
      cause: `client certificates are not renewed automatically; this certificate is still needed: someone used it at ${utcText(usedMs)} to change the cluster; revoke the certificate, issue a new certificate, and give the new one to its user`,
      command: `${tsctl("cluster client-certificate --revoke", name)} && ${tsctl(`cluster client-certificate${flags} -o ~/${file}`, name)}`,
    };
  });
}
