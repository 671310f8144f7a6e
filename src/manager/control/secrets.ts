/** Secrets are returned to callers without their data. */
import type {
  CreateSecretRequest,
  CreateSecretResponse,
  GetSecretRequest,
  GetSecretResponse,
  ListSecretsRequest,
  ListSecretsResponse,
  RemoveSecretRequest,
  RemoveSecretResponse,
  UpdateSecretRequest,
  UpdateSecretResponse,
} from "../../api/generated/docker/swarmkit/v1/control.js";
import { Secret } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type ControlContext, control, controlWrite, type Methods } from "./context.js";
import { Payloads } from "./payloads.js";
import { checkSecretSpec } from "./validation/payload.js";

export function secretMethods(context: ControlContext): Methods {
  const secrets = new Payloads(context, {
    kind: "secret",
    check: checkSecretSpec,
    checkCreated: (read, name) => {
      for (const feature of context.features.all) feature.checkNewSecret?.(read, name, context.store.clock.now());
    },
    make: (id, spec) => Secret.fromPartial({ id, spec }),
  });
  return {
    getSecret: control(
      context,
      ({ secretId }: GetSecretRequest): GetSecretResponse => ({ secret: withoutData(secrets.get(secretId)) }),
    ),
    listSecrets: control(
      context,
      ({ filters }: ListSecretsRequest): ListSecretsResponse => ({ secrets: secrets.list(filters).map(withoutData) }),
    ),
    createSecret: controlWrite(
      context,
      async ({ cause }, { spec }: CreateSecretRequest): Promise<CreateSecretResponse> => ({
        secret: withoutData(await secrets.create(spec, cause)),
      }),
    ),
    updateSecret: controlWrite(
      context,
      async ({ cause }, { secretId, secretVersion, spec }: UpdateSecretRequest): Promise<UpdateSecretResponse> => ({
        secret: withoutData(await secrets.updateLabels(secretId, secretVersion, spec, cause)),
      }),
    ),
    removeSecret: controlWrite(
      context,
      async ({ cause }, { secretId }: RemoveSecretRequest): Promise<RemoveSecretResponse> => {
        await secrets.remove(secretId, cause);
        return {};
      },
    ),
  };
}

export function withoutData(secret: Secret): Secret {
  return { ...secret, spec: secret.spec && { ...secret.spec, data: Buffer.alloc(0) } };
}
