/** Services whose tasks run in the sandboxes of another service, such as an application behind a VPN client. */
import { SIDECAR } from "../../../../model/docker/docker-limits.js";
import { ownerName, SIDECAR_LABELS } from "../../../../model/sidecars.js";
import { CHOSEN } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";
import { checkSharing } from "./checks.js";
import { COMPANIONS } from "./placement.js";
import { SidecarReconciler } from "./sidecar-reconciler.js";

export const SIDECARS: Feature = {
  labels: SIDECAR_LABELS,
  use: {
    byService: ({ spec }) => ownerName(spec?.task) !== undefined && SIDECAR,
  },
  admission: [{ paths: CHOSEN, verify: checkSharing }],
  tasks: { companions: COMPANIONS },
  leader: (context) => ({ reconcilers: [new SidecarReconciler(context)] }),
};
