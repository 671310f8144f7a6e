/** Prepares a service before it is written, for handovers, takeovers and `tsctl pull`. See docs/design/deployments.md. */
import {
  type PrepareSuccessorRequest,
  type SuccessorProgress,
  SuccessorsService,
} from "../../../../api/generated/tswarm/v1/successors.js";
import { serverStream } from "../../../../rpc/server-call.js";
import type { Feature } from "../../../feature.js";
import { ServicePreparer } from "./service-preparer.js";

export const SERVICE_PREPARATION: Feature<ServicePreparer> = {
  leader: (context) => new ServicePreparer(context),
  expectedTasks: (_, nodeId, preparer) => preparer?.tasksFor(nodeId) ?? [],
  rpcs: [
    {
      definition: SuccessorsService,
      callers: "users",
      onLeader: (preparer, { log }) => ({
        prepare: serverStream<PrepareSuccessorRequest, SuccessorProgress>(
          (request, stream) => preparer.serve(request, stream),
          log,
        ),
      }),
    },
  ],
};
