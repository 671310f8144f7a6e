/** The leader carries out the deployments of stacks. See docs/design/deployments.md. */
import { DeploymentsService, Deployment_State as State } from "../../../../api/generated/tswarm/v1/deployments.js";
import { isOver } from "../../../../model/stacks/deployments.js";
import type { Transaction } from "../../../../store/transaction.js";
import { serviceName } from "../../../calls/names.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { Feature } from "../../../feature.js";
import { servicesOf } from "../../monitoring/history/release-records.js";
import { lostMigrations } from "../../storage/backups/restore-schema-migrations.js";
import { LeaderDeployments } from "./leader-deployments.js";
import { DEPLOYMENT_KINDS, openDeployments, readPlan, saveDeployment } from "./records.js";

export const STACK_DEPLOYMENTS: Feature<LeaderDeployments> = {
  use: {
    byCluster: (read) =>
      openDeployments(read).map(({ stack }) => `a deployment of ${stack} is running: Docker would leave it half done`),
    onReturn: ({ worker, deployments = [] }) =>
      [...new Set(deployments.flatMap((one) => (worker || isOver(one) ? [] : one.stack)))].map((stack) => ({
        subject: `stack ${stack}`,
        text: `a deployment is running, which Docker would leave half done; wait until the deployment ends; to follow it, run "tsctl why ${stack}"`,
        isRefusal: true,
      })),
  },
  hiddenKinds: DEPLOYMENT_KINDS,
  // A backup may be months old, so its open deployments must not run schema migrations or remove anything.
  afterRestore: interruptAll,
  // The manager may have been behind, and their writes would end the holds of what the nodes have since got.
  afterForcedStart: interruptAll,
  leader: (context) => new LeaderDeployments(context),
  rpcs: [
    {
      definition: DeploymentsService,
      callers: "users",
      reads: ["list", "listLostMigrations"],
      onLeader: (deployments, context) =>
        unaryService(DeploymentsService, context, {
          submit: (request, cause) => deployments.submit(request, cause?.author).then(() => ({})),
          follow: (request) => deployments.follow(request),
          list: ({ stack }) => deployments.list(stack),
          listLostMigrations: ({ stack }) =>
            context.store.view((read) => {
              const own = servicesOf(read, stack).map(serviceName);
              return { migrations: lostMigrations(read).filter(({ service }) => own.includes(service)) };
            }),
        }),
    },
  ],
};

function interruptAll(tx: Transaction): void {
  for (const one of openDeployments(tx)) saveDeployment(tx, { ...one, state: State.INTERRUPTED }, readPlan(tx, one.id));
}
