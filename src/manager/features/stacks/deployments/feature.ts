/** The leader carries out the deployments of stacks. See docs/design/deployments.md. */

import type { Service, Task } from "../../../../api/generated/docker/swarmkit/v1/objects.js";
import { DeploymentsService, Deployment_State as State } from "../../../../api/generated/tswarm/v1/deployments.js";
import { stackOf } from "../../../../model/labels/stack-labels.js";
import { awaitedPortsLabel } from "../../../../model/ports/awaited-ports.js";
import { isOver } from "../../../../model/stacks/deployments.js";
import type { PlanFacts } from "../../../../model/verdict/facts.js";
import { planFacts } from "../../../../rollout/verdict/restarts.js";
import type { StoreReader } from "../../../../store/tables.js";
import type { Transaction } from "../../../../store/transaction.js";
import { serviceName } from "../../../calls/names.js";
import { unaryService } from "../../../calls/unary-service.js";
import type { Feature } from "../../../feature.js";
import { servicesOf } from "../../monitoring/history/release-records.js";
import { lostMigrations } from "../../storage/backups/restore-schema-migrations.js";
import { LeaderDeployments } from "./leader-deployments.js";
import {
  activeDeployment,
  DEPLOYMENT_KINDS,
  openDeployments,
  readPlan,
  runningPlans,
  saveDeployment,
} from "./records.js";
import { recordRemovals } from "./stack-records.js";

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
  tasks: { planFacts: factsOfRunningPlan, awaitedPorts },
  record: recordRemovals,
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

function factsOfRunningPlan(read: StoreReader, service: Service): PlanFacts | undefined {
  const stack = stackOf(service);
  const plan = runningPlans(read).find((one) => one.stack === stack);
  if (!plan) return undefined;
  // A write is recorded a moment after it was made.
  const isPlanned = plan.services.some(({ name, spec }) => name === serviceName(service) && spec !== undefined);
  const isRecorded = activeDeployment(read, stack)!.changes.some(({ id }) => id === service.id);
  return planFacts(plan, service, isPlanned || isRecorded);
}

function awaitedPorts(read: StoreReader, task: Task): Readonly<Record<string, string>> | undefined {
  const service = task.endpoint?.ports.length ? read.get("service", task.serviceId) : undefined;
  return service && awaitedPortsLabel(task, activeDeployment(read, stackOf(service))?.baseline);
}

function interruptAll(tx: Transaction): void {
  for (const one of openDeployments(tx)) saveDeployment(tx, { ...one, state: State.INTERRUPTED }, readPlan(tx, one.id));
}
