import { ControlService } from "../../../api/generated/docker/swarmkit/v1/control.js";
import { listConfigs } from "../../../operations/objects.js";
import { configSpec, configToJson } from "../convert/payload.js";
import { allowsPayload, filtersOf, payloadFilters } from "../filters.js";
import { findConfig } from "../find.js";
import type { Handlers } from "../handlers.js";
import { refuseStackRemoval } from "../held-services.js";
import { versionOf } from "../query.js";

const FILTERS = ["name", "id", "label"];

export const configHandlers: Handlers = {
  "GET /configs": async (cluster, call) => {
    const filters = filtersOf(call, FILTERS);
    await refuseStackRemoval(cluster.manager(), call, filters);
    const configs = await listConfigs(cluster.manager(), payloadFilters(filters));
    const shown = configs.filter((one) => allowsPayload(filters, one));
    return { status: 200, body: shown.map((config) => configToJson(config, call.version)) };
  },

  "POST /configs/create": async (cluster, call) => {
    const spec = configSpec.decode((await call.json()) ?? {}, call.version, "");
    const { config } = await cluster.manager().call(ControlService.createConfig, { spec });
    return { status: 201, body: { ID: config?.id ?? "" } };
  },

  "GET /configs/{id}": async (cluster, call) => {
    const config = await findConfig(cluster.manager(), call.params.id!);
    return { status: 200, body: configToJson(config, call.version) };
  },

  "POST /configs/{id}/update": async (cluster, call) => {
    const configVersion = versionOf(call, "config");
    const spec = configSpec.decode((await call.json()) ?? {}, call.version, "");
    const connection = cluster.manager();
    const { id: configId } = await findConfig(connection, call.params.id!);
    await connection.call(ControlService.updateConfig, { configId, configVersion, spec });
    return { status: 200 };
  },

  "DELETE /configs/{id}": async (cluster, call) => {
    const connection = cluster.manager();
    const { id: configId } = await findConfig(connection, call.params.id!);
    await connection.call(ControlService.removeConfig, { configId });
    return { status: 204 };
  },
};
