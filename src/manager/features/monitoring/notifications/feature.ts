/** Notifications: the leader sends the problems that `tsctl why` finds, and heartbeats while the cluster is well. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import { NotificationsService } from "../../../../api/generated/tswarm/v1/notifications.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import { nameKey } from "../../../../store/tables.js";
import type { Feature, LeaderPart } from "../../../feature.js";
import { ControlLoop } from "../../../loop/control-loop.js";
import { isRehearsal } from "../../../state-restore.js";
import { Checker } from "./checker.js";
import { Delivery } from "./delivery.js";
import { STATE_KINDS, TARGETS } from "./records.js";
import { announcer } from "./release-announcer.js";
import { Sender } from "./sender.js";
import { targetsService } from "./targets-service.js";

const UNDER_DOCKER = "a Docker leader sends no notifications";

interface Leader extends LeaderPart {
  readonly service: UntypedServiceImplementation;
}

export const NOTIFICATIONS: Feature<Leader> = {
  use: {
    byCluster: (read) => TARGETS.all(read).map(({ name }) => `notification target ${name} exists: ${UNDER_DOCKER}`),
    onReturn: ({ worker, notifications = [] }) =>
      (worker ? [] : notifications).map(({ name }) => ({
        subject: `notification target ${name}`,
        text: `${UNDER_DOCKER}: run "tsctl notify rm ${name}" first`,
        isRefusal: true,
      })),
  },
  hiddenKinds: STATE_KINDS,
  secretUsers(read, name) {
    const target = TARGETS.all(read).find(({ urlSecret }) => nameKey(urlSecret) === nameKey(name));
    if (target)
      throw invalidArgument(`secret '${name}' is in use by notification target ${target.name}`, { kind: "in-use" });
    return [];
  },
  leader(context) {
    const { store, log } = context;
    const checker = new Checker(context);
    const delivery = new Delivery(store);
    const sender = new Sender(context, delivery, (read) => checker.whyNoHeartbeat(read));
    // Each has a loop of its own, because one waits for nodes and the other for servers.
    const loops = [checker, sender].map((one) => new ControlLoop(store, store.clock, [one], log));
    const announcements = new ControlLoop(store, store.clock, [announcer(context)], log);
    return {
      service: targetsService(context, sender, delivery),
      start() {
        announcements.start();
        if (store.view(isRehearsal)) return;
        for (const loop of loops) loop.start();
      },
      async idle() {
        for (const loop of [announcements, ...loops]) await loop.idle();
      },
      async stop() {
        delivery.stop();
        await Promise.all([announcements, ...loops].map((loop) => loop.stop()));
      },
    };
  },
  rpcs: [
    {
      definition: NotificationsService,
      callers: "users",
      reads: ["listTargets"],
      purpose: "managing notifications",
      onLeader: ({ service }) => service,
    },
  ],
  events({ action, object }) {
    if (object.kind !== TARGETS.kind || action === "update") return undefined;
    const { name, kind } = TARGETS.of(object);
    const message = `notification target ${name} (${kind}) ${action === "remove" ? "removed" : "added"}`;
    return { type: "notification-target", id: name, action, attributes: { name }, message };
  },
};
