import { ControlService } from "../../../api/generated/docker/swarmkit/v1/control.js";
import { listSecrets } from "../../../operations/objects.js";
import { secretSpec, secretToJson } from "../convert/payload.js";
import { allowsPayload, filtersOf, payloadFilters } from "../filters.js";
import { findSecret } from "../find.js";
import type { Handlers } from "../handlers.js";
import { noteSecretList } from "../held-services.js";
import { versionOf } from "../query.js";

const FILTERS = ["names", "name", "id", "label"];

export const secretHandlers: Handlers = {
  "GET /secrets": async (cluster, call) => {
    const filters = filtersOf(call, FILTERS);
    noteSecretList(call, filters);
    const secrets = await listSecrets(cluster.manager(), payloadFilters(filters));
    const shown = secrets.filter((one) => allowsPayload(filters, one));
    return { status: 200, body: shown.map((secret) => secretToJson(secret, call.version)) };
  },

  "POST /secrets/create": async (cluster, call) => {
    const spec = secretSpec.decode((await call.json()) ?? {}, call.version, "");
    const { secret } = await cluster.manager().call(ControlService.createSecret, { spec });
    return { status: 201, body: { ID: secret?.id ?? "" } };
  },

  "GET /secrets/{id}": async (cluster, call) => {
    const secret = await findSecret(cluster.manager(), call.params.id!);
    return { status: 200, body: secretToJson(secret, call.version) };
  },

  "POST /secrets/{id}/update": async (cluster, call) => {
    const secretVersion = versionOf(call, "secret");
    const spec = secretSpec.decode((await call.json()) ?? {}, call.version, "");
    const connection = cluster.manager();
    const { id: secretId } = await findSecret(connection, call.params.id!);
    await connection.call(ControlService.updateSecret, { secretId, secretVersion, spec });
    return { status: 200 };
  },

  "DELETE /secrets/{id}": async (cluster, call) => {
    const connection = cluster.manager();
    const { id: secretId } = await findSecret(connection, call.params.id!);
    await connection.call(ControlService.removeSecret, { secretId });
    return { status: 204 };
  },
};
