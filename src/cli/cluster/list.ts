import type { Cluster } from "../../api/generated/docker/swarmkit/v1/objects.js";
import type { Matchers } from "../../operations/filters.js";
import { byName, clusterName, listClusters } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { addFilterFlag, addListFlags, printList, shortId } from "../render/list.js";
import { timeAgo, timestampText } from "../render/time-ago.js";
import { readFilters } from "../values/filter.js";

const FILTERS: Matchers<Cluster> = {
  id: ({ id }, value) => id.startsWith(value),
  name: (cluster, value) => clusterName(cluster).startsWith(value),
};

/** Implements `tsctl cluster ls`. */
export const listClustersCommand: Action = async (invocation) => {
  const fits = readFilters(new FlagReader(invocation.flags).texts("--filter"), FILTERS);
  const connection = await invocation.connect();
  const clusters = (await listClusters(connection)).filter(fits).sort((a, b) => byName(clusterName(a), clusterName(b)));
  await printList(invocation, {
    rows: clusters,
    id: ({ id }) => id,
    columns: [
      { title: "ID", priority: "low", value: ({ id }) => shortId(invocation, id) },
      { title: "NAME", value: clusterName },
      { title: "CREATED", value: ({ meta }) => timeAgo(meta?.createdAt, invocation.terminal.now()) },
      { title: "AUTOLOCK", value: (cluster) => (hasAutolock(cluster) ? "on" : "off") },
    ],
    json: (cluster) => ({
      id: cluster.id,
      name: clusterName(cluster),
      created: timestampText(cluster.meta?.createdAt),
      autolock: hasAutolock(cluster),
    }),
  });
};

/** Defines `tsctl cluster ls` and its flags. */
export const CLUSTER_LS_COMMAND: CommandDefinition = {
  configure: (command) => addFilterFlag(addListFlags(command), "id or name"),
  run: listClustersCommand,
};

export function hasAutolock(cluster: Cluster): boolean {
  return cluster.spec?.encryptionConfig?.autoLockManagers ?? false;
}
