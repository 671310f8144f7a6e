/** Configs are handled like secrets, but their data can be read again. */
import { Config } from "../../api/generated/docker/swarmkit/v1/objects.js";
import { type ControlContext, controlMethods, type Methods } from "./context.js";
import { Payloads } from "./payloads.js";
import { checkConfigSpec } from "./validation/payload.js";

export function configMethods(context: ControlContext): Methods {
  const configs = new Payloads(context, {
    kind: "config",
    check: checkConfigSpec,
    make: (id, spec) => Config.fromPartial({ id, spec }),
  });
  return controlMethods(
    context,
    {
      getConfig: (_, { configId }) => ({ config: configs.get(configId) }),
      listConfigs: (_, { filters }) => ({ configs: configs.list(filters) }),
    },
    {
      createConfig: async ({ cause }, { spec }) => ({ config: await configs.create(spec, cause) }),
      updateConfig: async ({ cause }, { configId, configVersion, spec }) => ({
        config: await configs.updateLabels(configId, configVersion, spec, cause),
      }),
      removeConfig: ({ cause }, { configId }) => configs.remove(configId, cause).then(() => ({})),
    },
  );
}
