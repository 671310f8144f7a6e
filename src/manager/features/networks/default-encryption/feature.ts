/** The cluster's setting that encrypts new networks. */
import { DEFAULT_ENCRYPTION_LABELS, encryptionDefaultOf } from "../../../../model/encryption/default-encryption.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import { checkManagers, checkNoDockerManager } from "../../../docker-guards/docker-managers.js";
import type { Feature } from "../../../feature.js";

const WHAT = "the default encryption of networks";
const EFFECT = "Docker's managers create unencrypted networks";

export const DEFAULT_ENCRYPTION: Feature = {
  labels: DEFAULT_ENCRYPTION_LABELS,
  use: {
    *byCluster(read) {
      if (encryptionDefaultOf(read.all("cluster")[0]?.spec) === "none") return;
      yield `new networks are encrypted by default: ${EFFECT}`;
    },
    *onReturn({ worker, cluster }) {
      if (worker || encryptionDefaultOf(cluster) === "none") return;
      const text = `${EFFECT}: run "tsctl update --network-encryption none" first`;
      yield { subject: WHAT, text, isRefusal: true };
    },
  },
  checkCluster(read, spec, before, selfId = "") {
    const setting = encryptionDefaultOf(spec);
    if (setting === "none" || setting === encryptionDefaultOf(before)) return;
    // "tsctl setup" replaces the ingress network of a cluster with this value.
    if (setting === "pending")
      throw invalidArgument(`${WHAT} cannot be set to "pending", which is only for the setup of a new cluster`);
    checkNoDockerManager(read, WHAT, EFFECT);
    checkManagers(read, selfId, WHAT);
  },
};
