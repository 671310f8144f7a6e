/** Containers that mount Docker's socket get tswarm's, or one that only reads. */
import { READ_ONLY_SOCKET } from "../../../../model/docker/docker-limits.js";
import {
  needsTswarmSocket,
  readsSocketOnly,
  SOCKET_LABELS,
  SOCKET_PLUGIN,
  withSocketMark,
} from "../../../../model/docker/docker-socket.js";
import { containerOf } from "../../../../model/workload.js";
import { WRITTEN } from "../../../control/hooks.js";
import type { Feature } from "../../../feature.js";
import { markDockerServices } from "./docker-sockets.js";

export const SOCKETS: Feature = {
  labels: SOCKET_LABELS,
  use: {
    byService: ({ spec }) => readsSocketOnly(spec?.task) && READ_ONLY_SOCKET,
  },
  plugin({ spec }) {
    const container = containerOf(spec);
    return container !== undefined && needsTswarmSocket(container.labels, container.mounts) && SOCKET_PLUGIN;
  },
  admission: [{ paths: WRITTEN, prepare: async ({ spec, stored }) => ({ spec: withSocketMark(spec, stored?.spec) }) }],
  leader: ({ store }) => ({ adopt: () => markDockerServices(store) }),
};
