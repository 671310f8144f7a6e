/** Reads nodes, tasks and moves from one manager over a lasting connection, which is cheap enough to poll. */
import type { Client, ServiceError } from "@grpc/grpc-js";
import { ControlService } from "../../../src/api/generated/docker/swarmkit/v1/control.js";
import type { Node, Task } from "../../../src/api/generated/docker/swarmkit/v1/objects.js";
import {
  VolumeMove_Phase as Phase,
  type VolumeMove,
  VolumePinsService,
} from "../../../src/api/generated/tswarm/v1/volume_pins.js";
import { callUnary, openChannel, type UnaryMethod } from "../../../src/rpc/client-call.js";
import { grpcTarget, skipVerifyCredentials } from "../../../src/security/transport.js";

const TIMEOUT_MS = 10_000;

/** Each method returns undefined while the manager cannot answer. */
export class ManagerView {
  #channel: Client | undefined;

  constructor(readonly socket: string) {}

  async nodes(): Promise<readonly Node[] | undefined> {
    return (await this.#ask(ControlService.listNodes, { filters: undefined }))?.nodes;
  }

  async tasks(): Promise<readonly Task[] | undefined> {
    return (await this.#ask(ControlService.listTasks, { filters: undefined }))?.tasks;
  }

  /** Returns the moves for which the managers have more to do than to remove an old copy some day. */
  async moves(): Promise<readonly VolumeMove[] | undefined> {
    const answer = await this.#ask(VolumePinsService.listPins, {});
    return answer?.moves.filter(({ phase }) => phase !== Phase.DONE && phase !== Phase.ABANDONED);
  }

  close(): void {
    this.#channel?.close();
    this.#channel = undefined;
  }

  async #ask<Request, Response>(
    method: UnaryMethod<Request, Response>,
    request: Request,
  ): Promise<Response | undefined> {
    this.#channel ??= openChannel(grpcTarget(this.socket), skipVerifyCredentials(), true);
    try {
      return await callUnary(this.#channel, method, request, { timeoutMs: TIMEOUT_MS });
    } catch (error) {
      if (typeof (error as Partial<ServiceError>).code !== "number") throw error;
      // A new channel connects at once, without gRPC's back-off.
      this.close();
      return undefined;
    }
  }
}
