/** The leader remembers the values that each project has had, so that a stale checkout does not bring one back. */
import { ReplacedValuesService, type ValuesOfCheckout } from "../../../../api/generated/tswarm/v1/replaced_values.js";
import { authorText } from "../../../../model/history/author.js";
import { STACK_NAME } from "../../../../model/labels/stack-labels.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import { unaryService } from "../../../calls/unary-service.js";
import { checkDeployingClient } from "../../../cluster-level.js";
import type { Feature } from "../../../feature.js";
import { recordValues, runningValues } from "./observe.js";
import { changeHistory, historyOf, VALUES_KIND } from "./records.js";
import { compareValues, withAnnouncement } from "./value-history.js";

const DIGEST = /^[0-9a-f]{16}$/;
const MAX_VALUES = 50_000;

export const REPLACED_VALUES: Feature = {
  hiddenKinds: VALUES_KIND,
  record: recordValues,
  rpcs: [
    {
      definition: ReplacedValuesService,
      callers: "users",
      onLeader: (_, context) =>
        unaryService(ReplacedValuesService, context, {
          compareValues(request) {
            const project = checkedProject(request);
            return context.store.view((read) => {
              // `up` makes this call before it builds, and before it writes the project's record.
              checkDeployingClient(read, request.clientLevel);
              return compareValues(historyOf(read, project), request, runningValues(read, project));
            });
          },
          announceValues(request, cause) {
            const project = checkedProject(request);
            return context.store.update((tx) => {
              const stamp = { author: authorText(cause?.author), time: tx.now };
              const running = runningValues(tx, project);
              changeHistory(tx, project, (history) => withAnnouncement(history, request, running, stamp));
              return {};
            }, cause);
          },
        }),
    },
  ],
};

/** @throws StatusError */
function checkedProject({ project, checkout, values }: ValuesOfCheckout): string {
  if (!STACK_NAME.test(project)) throw invalidArgument("invalid argument: the project's name is not valid");
  if (values.length > MAX_VALUES) throw invalidArgument(`invalid argument: more than ${MAX_VALUES} values`);
  if (![checkout, ...values.map(({ digest }) => digest)].every((text) => DIGEST.test(text))) {
    throw invalidArgument("invalid argument: a digest must have 16 hexadecimal digits");
  }
  return project;
}
