/** Secrets are returned to callers without their data. */
import { Secret } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type ControlContext, controlMethods, type Methods } from "./context.js";
import { Payloads } from "./payloads.js";
import { checkSecretSpec } from "./validation/payload.js";

export function secretMethods(context: ControlContext): Methods {
  const secrets = new Payloads(context, {
    kind: "secret",
    check: checkSecretSpec,
    checkCreated: (read, name) => {
      for (const feature of context.features.all) feature.checkNewSecret?.(read, name, context.store.clock.now());
    },
    checkResent: (read, name) => {
      for (const feature of context.features.all) feature.checkResentSecret?.(read, name);
    },
    make: (id, spec) => Secret.fromPartial({ id, spec }),
  });
  return controlMethods(
    context,
    {
      getSecret: (_, { secretId }) => ({ secret: withoutData(secrets.get(secretId)) }),
      listSecrets: (_, { filters }) => ({ secrets: secrets.list(filters).map(withoutData) }),
    },
    {
      createSecret: async ({ cause }, { spec }) => ({ secret: withoutData(await secrets.create(spec, cause)) }),
      updateSecret: async ({ cause }, { secretId, secretVersion, spec }) => ({
        secret: withoutData(await secrets.updateLabels(secretId, secretVersion, spec, cause)),
      }),
      removeSecret: ({ cause }, { secretId }) => secrets.remove(secretId, cause).then(() => ({})),
    },
  );
}

export function withoutData(secret: Secret): Secret {
  return { ...secret, spec: secret.spec && { ...secret.spec, data: Buffer.alloc(0) } };
}
