/** Adds to a snapshot whether the cluster was told not to encrypt its networks. */
import { declinesEncryption } from "../../model/encryption/public-traffic.js";
import { unlessFailed } from "../../operations/failure.js";
import { listClusters } from "../../operations/objects.js";
import { POLLED, type Source, whole } from "./source.js";

export const ENCRYPTION: Source<{ readonly isDeclined: boolean }> = {
  async ask({ connection }) {
    const clusters = await unlessFailed(listClusters(connection));
    return clusters && { isDeclined: declinesEncryption(clusters[0]?.spec) };
  },
  forViewer: whole,
  ...POLLED,
};
