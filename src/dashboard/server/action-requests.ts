/** Answers the requests to plan and to apply an action. */
import { prepareNodeAction } from "../actions/node-actions.js";
import { type ActionContext, OutdatedPlanError, type PreparedAction } from "../actions/prepared-action.js";
import { prepareServiceAction } from "../actions/service-actions.js";
import { prepareStackAction } from "../actions/stack-actions.js";
import type { Action, ActionPlan, ApplyResponse } from "../protocol.js";
import { HttpError } from "./http-error.js";
import { type JsonObject, objectOf, textOf } from "./json-body.js";

/** An action may wait for a registry, and has the leader simulate a placement. */
const MAX_CONCURRENT = 16;

export class ActionRequests {
  #running = 0;

  plan(context: ActionContext, body: JsonObject): Promise<ActionPlan> {
    return this.#run(context, readAction(body), async ({ plan, basis }) => ({ ...(await plan()), basis }));
  }

  apply(context: ActionContext, body: JsonObject): Promise<ApplyResponse> {
    const planned = textOf(body, "basis");
    return this.#run(context, readAction(objectOf(body.action, "action")), async ({ apply, basis }) => {
      if (basis !== planned) throw new OutdatedPlanError();
      return { warnings: await apply() };
    });
  }

  async #run<T>(context: ActionContext, action: Action, use: (prepared: PreparedAction) => Promise<T>): Promise<T> {
    if (this.#running >= MAX_CONCURRENT) throw new HttpError(429, "too many actions at once: try again in a moment");
    this.#running++;
    try {
      if ("stack" in action) return await use(await prepareStackAction(context, action));
      return await use(
        "nodeId" in action ? await prepareNodeAction(context, action) : await prepareServiceAction(context, action),
      );
    } finally {
      this.#running--;
    }
  }
}

/** @throws HttpError */
function readAction(body: JsonObject): Action {
  const { kind } = body;
  switch (kind) {
    case "scale":
      return { kind, serviceId: textOf(body, "serviceId"), replicas: wholeOf(body, "replicas") };
    case "update-image":
      return { kind, serviceId: textOf(body, "serviceId"), image: textOf(body, "image").trim() };
    case "roll-back": {
      const revision = body.revision === undefined ? {} : { revision: wholeOf(body, "revision") };
      return { kind, serviceId: textOf(body, "serviceId"), ...revision };
    }
    case "roll-back-stack":
      return { kind, stack: textOf(body, "stack"), release: body.release === undefined ? 0 : wholeOf(body, "release") };
    case "restart":
      return { kind, serviceId: textOf(body, "serviceId") };
    case "drain":
    case "activate":
      return { kind, nodeId: textOf(body, "nodeId") };
    default:
      throw new HttpError(
        400,
        "kind must be scale, update-image, roll-back, roll-back-stack, restart, drain or activate",
      );
  }
}

function wholeOf(body: JsonObject, field: string): number {
  const value = body[field];
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  throw new HttpError(400, `${field} must be a whole number, 0 or more`);
}
