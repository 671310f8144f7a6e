/** Compares the checkout of `up`, `run`, `stack deploy` or `stack diff` with the deployed one. */
import type { DeployedCheckout } from "../../api/generated/tswarm/v1/checkout.js";
import { ReplacedValuesService } from "../../api/generated/tswarm/v1/replaced_values.js";
import type { RecordEdit, RecordEdits } from "../../model/stacks/stack-record.js";
import type { Connection } from "../../operations/connection.js";
import { type LiveObjects, stackOf } from "../../rollout/plan/live-stack.js";
import type { Stack } from "../../rollout/stack.js";
import { compareCheckout, type ObservedCheckout } from "../../stacks/checkout/compare.js";
import { type CheckoutContent, observeCheckout, observeDeployed } from "../../stacks/checkout/observe.js";
import type { ObservedValues } from "../../stacks/checkout/observe-values.js";
import { begunCheckout, nextCheckout } from "../../stacks/checkout/record.js";
import { intentOf } from "../../stacks/checkout/settings.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { commandWithFiles } from "./command-line.js";
import { confirmedKinds } from "./flags.js";
import { type Reason, reasonOf, refuse, type Wording } from "./refusal.js";

export interface CheckoutQuestion {
  readonly verb: "up" | "run" | "deploy" | "diff";
  readonly content: CheckoutContent;
  readonly recorded: DeployedCheckout | undefined;
  /** The services that the command deploys, as they will be. */
  readonly stack: Stack;
  readonly live: LiveObjects;
  /** The service of `tsctl run`. */
  readonly oneOff?: string | undefined;
}

export interface CheckedCheckout {
  /** The differences that no flag confirms. */
  readonly reasons: readonly Reason[];
  readonly values: ObservedValues;
  /** What the deployment records of the checkout. */
  readonly edits: RecordEdits;
  /**
   * Compares again, since a build may have taken minutes, and tells the leader whose values follow.
   * @throws ClientError
   */
  confirm(live: LiveObjects): Promise<void>;
}

/** Changes nothing. @throws ClientError, also for a difference, unless the command is `stack diff` */
export async function checkCheckout(
  invocation: Invocation,
  connection: Connection,
  question: CheckoutQuestion,
  earlier?: ObservedCheckout,
): Promise<CheckedCheckout> {
  const { verb, content, stack, live, oneOff } = question;
  const flags = new FlagReader(invocation.flags);
  const isProject = content.request.meaning !== undefined;
  // `docker stack rm` leaves the record, which `tsctl stack rm` removes.
  const recorded =
    isProject || live.services.some((one) => stackOf(one) === stack.name) ? question.recorded : undefined;
  const isWhole = !isProject || invocation.args.length === 0;
  const intent = intentOf(stack, live, { isWhole, prunes: flags.isSet("--prune") || flags.isSet("--remove-orphans") });
  const deployed = await observeDeployed(connection, content.request, recorded, live);
  const observed = await observeCheckout(connection, content, deployed, { stack, intent, oneOff }, earlier);

  const confirmed = confirmedKinds(flags);
  // A command runs beside the services, and takes none of them back to an older commit.
  if (verb === "run") confirmed.add("behind");
  const differences = compareCheckout(observed, deployed, intent).filter(({ kind }) => !confirmed.has(kind));
  // All other differences follow from that of the repository.
  const shown = differences[0]?.kind === "other-repository" ? differences.slice(0, 1) : differences;
  const named = flags.values(isProject ? "--file" : "--compose-file", nonEmpty);
  const wording: Wording = {
    stack: stack.name,
    isProject,
    canStoreVariables: isProject && !observed.isImagesOnly,
    directory: content.request.directory,
    commandWith: (files) => commandWithFiles(invocation.typed, verb, named, files),
  };
  const reasons = shown.map((difference) => reasonOf(difference, wording));
  if (verb !== "diff") refuse(invocation.terminal, reasons);

  const next = nextCheckout(observed, deployed, intent, confirmed);
  const to =
    (checkout: DeployedCheckout | undefined): RecordEdit =>
    (record) => ({ ...record, checkout });
  const begun = begunCheckout(observed, deployed, next);
  const ofRun = recorded ? { ...recorded, variableNames: begun.variableNames } : begun;
  return {
    reasons,
    values: observed,
    edits:
      verb === "run" ? { atBegin: to(ofRun) } : { atBegin: to(begun), afterSuccess: to(next), afterUndo: to(recorded) },
    async confirm(present) {
      const { announcement } = (await checkCheckout(invocation, connection, { ...question, live: present }, observed))
        .values;
      if (announcement) await connection.call(ReplacedValuesService.announceValues, announcement);
    },
  };
}
