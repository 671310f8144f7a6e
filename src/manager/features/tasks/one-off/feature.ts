/** One command with the settings of a service, for `tsctl run`, or in a toolbox. See docs/design/manager.md. */
import {
  type HoldInProjectRequest,
  type HoldOneOffRequest,
  type HoldToolboxRequest,
  type OneOffProgress,
  OneOffTasksService,
} from "../../../../api/generated/tswarm/v1/one_off.js";
import { internalLabel } from "../../../../model/labels/label.js";
import { ONE_OFFS } from "../../../../model/labels/node-labels.js";
import { isOneOff } from "../../../../model/labels/task-label.js";
import { JOINED_LABEL } from "../../../../model/volumes/joined-volumes.js";
import { serverStream } from "../../../../rpc/server-call.js";
import type { Feature } from "../../../feature.js";
import { HeldTasks } from "./held-tasks.js";

export const ONE_OFF_TASKS: Feature<HeldTasks> = {
  labels: [internalLabel(JOINED_LABEL, "service")],
  // Docker would run the image's own command.
  plugin: (task) => isOneOff(task) && ONE_OFFS,
  leader: (context) => new HeldTasks(context),
  rpcs: [
    {
      definition: OneOffTasksService,
      callers: "users",
      purpose: "running a one-off task",
      onLeader: (tasks, { log }) => ({
        hold: serverStream<HoldOneOffRequest, OneOffProgress>((request, stream) => tasks.hold(request, stream), log),
        holdInProject: serverStream<HoldInProjectRequest, OneOffProgress>(
          (request, stream) => tasks.holdInProject(request, stream),
          log,
        ),
        holdToolbox: serverStream<HoldToolboxRequest, OneOffProgress>(
          (request, stream) => tasks.holdToolbox(request, stream),
          log,
        ),
      }),
    },
  ],
};
