import { HTTP_CERTIFICATE_LABEL } from "../../model/ingress/http-routes.js";
import { requireIngress } from "../../operations/ingress/status.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError } from "../failure.js";
import type { Action } from "../invocation.js";
import { printJson } from "../render/list.js";

/** Implements `tsctl ingress ca`. */
const printPrivateRoot: Action = async (invocation) => {
  const { privateRoot } = await requireIngress(await invocation.connect());
  if (privateRoot === "") {
    throw new CommandError(
      `there is no private CA yet; the CA is created when the HTTPS proxy is enabled and a service has the label ${HTTP_CERTIFICATE_LABEL}=private`,
    );
  }
  if (invocation.settings.format === "json") printJson(invocation, { certificate: privateRoot });
  else invocation.terminal.write(`${privateRoot.trimEnd()}\n`);
};

/** Defines `tsctl ingress ca`. */
export const INGRESS_CA_COMMAND: CommandDefinition = { run: printPrivateRoot };
