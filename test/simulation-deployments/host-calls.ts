/** Answers the calls that reach the fake hosts. Every host has every image, and every backup succeeds. */
import { createHash } from "node:crypto";
import { AddressCheckService, type CheckTaskRequest } from "../../src/api/generated/tswarm/v1/address_check.js";
import { ComposeProjectsService, FindProjectResponse } from "../../src/api/generated/tswarm/v1/compose_projects.js";
import { FindLocalResponse, ImageLookUpService } from "../../src/api/generated/tswarm/v1/image_look_up.js";
import {
  Consistency,
  ResticService,
  type ResticStepRequest,
  ResticStepResponse,
} from "../../src/api/generated/tswarm/v1/restic.js";
import {
  VolumeAccessService,
  type VolumeListRequest,
  VolumeListResponse,
} from "../../src/api/generated/tswarm/v1/volumes.js";
import { timestampOf } from "../../src/api/time.js";
import type { LeaderContext } from "../../src/manager/feature.js";
import { unimplemented } from "../../src/rpc/status-error.js";
import type { Host } from "./host.js";

export function digestOf(text: string): string {
  return `sha256:${createHash("sha256").update(text).digest("hex")}`;
}

const ANSWERS: Readonly<Record<string, (host: Host, request: never) => unknown>> = {
  [AddressCheckService.checkTask.path]: (host, { taskId }: CheckTaskRequest) => host.checkTask(taskId),
  [ComposeProjectsService.find.path]: () => FindProjectResponse.fromPartial({}),
  [VolumeAccessService.list.path]: (host, { name: only }: VolumeListRequest) => {
    const names = [...host.volumes.keys()].filter((name) => only === "" || name === only);
    return VolumeListResponse.fromPartial({ volumes: names.map((name) => ({ name, driver: "local", copyId: name })) });
  },
  [VolumeAccessService.findUsers.path]: () => ({ containers: [], listeners: "" }),
  [ImageLookUpService.askRegistry.path]: (_, { image }: { readonly image: string }) => ({
    digest: digestOf(image),
    problem: "",
    isDenied: false,
  }),
  [ImageLookUpService.findLocal.path]: () => FindLocalResponse.fromPartial({}),
  [ResticService.step.path]: (_, { runId: id, step }: ResticStepRequest) => {
    const snapshot = { id, time: timestampOf(Date.now()), bytes: 1000, consistency: Consistency.CONSISTENCY_STOPPED };
    return ResticStepResponse.fromPartial({ isDone: true, snapshots: step?.$case === "copy" ? [snapshot] : [] });
  },
};

/** @param pause waits for up to so many milliseconds */
export function hostCalls(hosts: readonly Host[], pause: (mostMs: number) => Promise<void>): LeaderContext["caller"] {
  return {
    async ask({ path, requestSerialize, responseDeserialize }, request) {
      await pause(path === ResticService.step.path ? 1500 : 10);
      const host = hosts.find(({ id }) => id === request.nodeId)!;
      const stored = host?.storage?.answer(path, [requestSerialize(request)]);
      if (stored) return responseDeserialize(await stored);
      const answer = ANSWERS[path];
      if (!answer) throw unimplemented(`unknown method ${path}`);
      return answer(host, request as never) as never;
    },
    async *stream() {
      await pause(1000);
      yield* [];
    },
  };
}
