/** Tells the leader that this daemon is about to restart. */
import { setTimeout as sleep } from "node:timers/promises";
import { status } from "@grpc/grpc-js";
import { RestartsService } from "../../api/generated/tswarm/v1/restarts.js";
import { callUnary } from "../../rpc/client-call.js";
import type { BrokerConnection } from "../logs/log-listener.js";
import { INSTANCE } from "./stream-transport.js";

/** An upgrade has restarted the manager of this host a moment ago, so an election may be under way. */
const TIMEOUT_MS = 5000;
const RETRY_MS = 100;

/** @param connect connects to the manager of the session, which may change meanwhile @throws Error when no leader has stored the announcement in time */
export async function announceRestart(connect: () => BrokerConnection): Promise<void> {
  const endMs = performance.now() + TIMEOUT_MS;
  for (;;) {
    const { client, release } = connect();
    try {
      const timeoutMs = Math.max(endMs - performance.now(), RETRY_MS);
      await callUnary(client, RestartsService.announce, { instance: INSTANCE }, { timeoutMs });
      return;
    } catch (error) {
      if ((error as { code?: status }).code === status.UNIMPLEMENTED)
        throw new Error("the leader runs Docker Swarm, which does not support restart announcements");
      if (performance.now() >= endMs) throw error;
    } finally {
      release();
    }
    await sleep(RETRY_MS);
  }
}
