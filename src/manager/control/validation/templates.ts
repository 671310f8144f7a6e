/** Templates are filled in on the nodes. What would fail there is refused here, before it replaces a running task. */
import type { ConfigSpec, SecretSpec, ServiceSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { checkPayload, checkPayloadsOf } from "../../../model/payload-template.js";
import { checkTemplates } from "../../../model/task-template.js";
import { TemplateError } from "../../../model/template/syntax.js";
import { invalidArgument } from "../../../rpc/status-error.js";
import type { StoreReader } from "../../../store/tables.js";

/**
 * Validates the templates in a service specification.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkServiceTemplates(spec: ServiceSpec): void {
  orInvalid(() => checkTemplates(spec));
}

/**
 * Validates the template of a secret or config.
 * @throws StatusError (INVALID_ARGUMENT)
 */
export function checkPayloadTemplate(what: "secret" | "config", spec: SecretSpec | ConfigSpec): void {
  orInvalid(() => checkPayload(spec), `${what} `);
}

/** Checks the templates of the secrets and configs that the service names. @throws StatusError (INVALID_ARGUMENT) */
export function checkNamedTemplates(spec: ServiceSpec, read: StoreReader): void {
  orInvalid(() =>
    checkPayloadsOf(spec, {
      secret: (id) => read.get("secret", id)?.spec,
      config: (id) => read.get("config", id)?.spec,
    }),
  );
}

function orInvalid(check: () => void, what = ""): void {
  try {
    check();
  } catch (error) {
    if (!(error instanceof TemplateError)) throw error;
    throw invalidArgument(`invalid template: ${what}${error.message}`);
  }
}
