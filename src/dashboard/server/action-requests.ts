/** Answers the requests to plan and to apply an action. */
import { prepareBackup } from "../actions/backup-action.js";
import { prepareJobRun } from "../actions/job-action.js";
import { prepareNodeAction } from "../actions/node-actions.js";
import { type ActionContext, OutdatedPlanError, type PreparedAction } from "../actions/prepared-action.js";
import { prepareRestore } from "../actions/restore-action.js";
import { prepareServiceAction } from "../actions/service-actions.js";
import { prepareStackAction } from "../actions/stack-actions.js";
import type { Action, ActionPlan, ApplyResponse, Session, ValueChoice } from "../protocol.js";
import { HttpError } from "./http-error.js";
import { type JsonObject, objectOf, textOf } from "./json-body.js";

/** An action may wait for a registry, and has the leader simulate a placement. */
const MAX_CONCURRENT = 16;

export class ActionRequests {
  #running = 0;

  plan(session: Session, context: ActionContext, body: JsonObject): Promise<ActionPlan> {
    return this.#run(context, allowedAction(session, body), async ({ plan, basis, confirmation }) => ({
      ...(await plan()),
      basis,
      ...(confirmation !== undefined && { confirmation }),
    }));
  }

  apply(session: Session, context: ActionContext, body: JsonObject): Promise<ApplyResponse> {
    const planned = textOf(body, "basis");
    const action = allowedAction(session, objectOf(body.action, "action"));
    return this.#run(context, action, async ({ apply, basis, confirmation }) => {
      if (basis !== planned) throw new OutdatedPlanError();
      if (confirmation !== undefined && body.confirmation !== confirmation) {
        throw new HttpError(400, `nothing was changed; type ${confirmation} to confirm`);
      }
      return { warnings: await apply() };
    });
  }

  async #run<T>(context: ActionContext, action: Action, use: (prepared: PreparedAction) => Promise<T>): Promise<T> {
    if (this.#running >= MAX_CONCURRENT)
      throw new HttpError(429, "too many actions are running at once; try again in a moment");
    this.#running++;
    try {
      return await use(await prepare(context, action));
    } finally {
      this.#running--;
    }
  }
}

function prepare(context: ActionContext, action: Action): Promise<PreparedAction> {
  switch (action.kind) {
    case "roll-back-stack":
      return prepareStackAction(context, action);
    case "drain":
    case "activate":
      return prepareNodeAction(context, action);
    case "run-job":
      return prepareJobRun(context, action);
    case "back-up":
      return prepareBackup(context, action);
    case "restore":
      return prepareRestore(context, action);
    default:
      return prepareServiceAction(context, action);
  }
}

/** Reads an operator's action. @throws HttpError, also if the session has no right to it */
function allowedAction({ canRestore }: Session, body: JsonObject): Action {
  const action = readAction(body);
  if (action.kind !== "restore" || canRestore) return action;
  const command = "tsctl dashboard token create --role operator --allow-restore NAME";
  throw new HttpError(403, `this token cannot restore volumes; to create a token that can, run "${command}"`);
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
      return { kind, serviceId: textOf(body, "serviceId"), ...revision, ...valuesOf(body) };
    }
    case "roll-back-stack":
      return {
        kind,
        stack: textOf(body, "stack"),
        release: body.release === undefined ? 0 : wholeOf(body, "release"),
        ...valuesOf(body),
      };
    case "restart":
      return { kind, serviceId: textOf(body, "serviceId") };
    case "drain":
    case "activate":
      return { kind, nodeId: textOf(body, "nodeId") };
    case "run-job":
      return { kind, serviceId: textOf(body, "serviceId") };
    case "back-up":
      return { kind, volume: textOf(body, "volume"), target: optionalTextOf(body, "target") };
    case "restore": {
      const backup = optionalTextOf(body, "backup");
      return { kind, volume: textOf(body, "volume"), target: optionalTextOf(body, "target"), backup };
    }
    default:
      throw new HttpError(
        400,
        "kind must be scale, update-image, roll-back, roll-back-stack, restart, drain, activate, run-job, back-up or restore",
      );
  }
}

/** @throws HttpError */
function valuesOf(body: JsonObject): { readonly values?: ValueChoice } {
  const values = optionalTextOf(body, "values");
  if (values === "") return {};
  if (values === "keep" || values === "restore") return { values };
  throw new HttpError(400, "values must be keep or restore");
}

function optionalTextOf(body: JsonObject, field: string): string {
  return body[field] === undefined || body[field] === "" ? "" : textOf(body, field);
}

function wholeOf(body: JsonObject, field: string): number {
  const value = body[field];
  if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) return value;
  throw new HttpError(400, `${field} must be a whole number, 0 or more`);
}
