/** Serves tswarm.v1.Notifications on the leader. An argument that is no name is never quoted, since it may be a URL in the wrong place. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import {
  type AddNotificationTargetRequest,
  NotificationsService,
  NotificationTarget,
} from "../../../../api/generated/tswarm/v1/notifications.js";
import { oneLine } from "../../../../log/one-line.js";
import { TARGET_NAME } from "../../../../model/backups/labels.js";
import { isHeartbeat, NOTIFICATION_KINDS } from "../../../../model/notifications/notification-kinds.js";
import { MAX_NAME_LENGTH } from "../../../../model/object-name.js";
import {
  alreadyExists,
  failedPrecondition,
  invalidArgument,
  notFound,
  resourceExhausted,
} from "../../../../rpc/status-error.js";
import { newObjectId } from "../../../../store/object-id.js";
import { nameKey, type StoreReader } from "../../../../store/tables.js";
import { unaryService } from "../../../calls/unary-service.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";
import type { FeatureContext } from "../../../feature.js";
import { addExtension } from "../../../resource-records.js";
import { isRehearsal } from "../../../state-restore.js";
import { type Delivery, urlIn } from "./delivery.js";
import { kindOf } from "./formats.js";
import { ALERTS, ALERTS_KEY, QUEUE, queueOf, storedAlerts, TARGETS } from "./records.js";
import { recordResult, type Sender } from "./sender.js";

const MAX_TARGETS = 8;

export function targetsService(
  context: FeatureContext,
  sender: Sender,
  delivery: Delivery,
): UntypedServiceImplementation {
  const { store, random, nodeId } = context;
  const test = async (target: NotificationTarget, advice: string): Promise<void> => {
    store.view(checkNoRehearsal);
    const message = { id: newObjectId(random), timeMs: store.clock.now(), entries: [], omitted: 0 };
    const failure = await delivery.send(target, message);
    if (failure)
      throw failedPrecondition(`the test of notification target "${target.name}" failed: ${failure.error}; ${advice}`);
  };
  return unaryService(NotificationsService, context, {
    listTargets: () =>
      store.view((read) => ({
        targets: TARGETS.all(read).map((one) => sender.statusOf(read, one)),
        // COMPAT(0.7.0): its tsctl refuses --deployments without this.
        sendsDeployments: true,
      })),
    async addTarget(request, cause) {
      const checked = store.view((read) => newTarget(read, request, nodeId));
      if (!request.skipsTest) await test(checked, "check the URL and --kind, or add the target with --no-test");
      return store.update((tx) => {
        const target = {
          ...newTarget(tx, request, nodeId),
          deploymentsSince: request.deployments ? tx.now : undefined,
        };
        for (const { kind } of [TARGETS, ALERTS, QUEUE]) addExtension(tx, kind);
        TARGETS.put(tx, target);
        if (!request.skipsTest) recordResult(tx, target, undefined, store.clock.now());
        return target;
      }, cause);
    },
    removeTarget: ({ name }, cause) =>
      store.update((tx) => {
        const target = targetNamed(tx, name);
        for (const { id } of queueOf(tx, name)) QUEUE.remove(tx, id);
        TARGETS.remove(tx, name);
        if (TARGETS.all(tx).length === 0) ALERTS.remove(tx, ALERTS_KEY);
        return target;
      }, cause),
    async testTarget({ name }) {
      const target = store.view((read) => targetNamed(read, name));
      await test(target, `its URL is in the secret "${target.urlSecret}"`);
      await store.update((tx) => recordResult(tx, target, undefined, store.clock.now()));
      return target;
    },
  });
}

/** @throws StatusError */
function newTarget(read: StoreReader, request: AddNotificationTargetRequest, selfId: string): NotificationTarget {
  const { name, urlSecret, clusterName, errorsOnly } = request;
  checkName(name);
  checkNoRehearsal(read);
  if (request.kind !== "" && !NOTIFICATION_KINDS.includes(request.kind)) {
    throw invalidArgument(`the kind of a notification target must be one of ${NOTIFICATION_KINDS.join(", ")}`);
  }
  if (oneLine(clusterName, MAX_NAME_LENGTH) !== clusterName) {
    throw invalidArgument(`the cluster's name must be one line of at most ${MAX_NAME_LENGTH} characters`);
  }
  if (!/^[\w.-]{1,255}$/.test(urlSecret)) {
    throw invalidArgument(
      '--url-secret takes the name of a secret; to store the URL in a secret, run "tsctl secret create NAME -"',
    );
  }
  if (read.find("secret", "name", nameKey(urlSecret)).length === 0) throw notFound(`no such secret: ${urlSecret}`);
  const url = urlIn(read, urlSecret);
  if (!url)
    throw invalidArgument(
      `the secret "${urlSecret}" must contain exactly one URL that starts with https:// or http://; write the URL without quotes, in UTF-8`,
    );
  if (TARGETS.get(read, name)) throw alreadyExists(`notification target ${name} already exists`);
  if (TARGETS.all(read).length >= MAX_TARGETS) {
    throw resourceExhausted(`a cluster can have at most ${MAX_TARGETS} notification targets`);
  }
  checkManagers(read, selfId, "a notification target");
  const kind = request.kind || kindOf(url);
  if (errorsOnly && isHeartbeat({ kind }))
    throw invalidArgument("a heartbeat target only gets regular pings, and no messages: leave out --errors-only");
  if (request.deployments && isHeartbeat({ kind }))
    throw invalidArgument("a heartbeat target only gets regular pings, and no messages: leave out --deployments");
  const isNew = !isHeartbeat({ kind }) && storedAlerts(read).length > 0;
  return NotificationTarget.fromPartial({ name, kind, urlSecret, clusterName, isNew, errorsOnly });
}

function checkNoRehearsal(read: StoreReader): void {
  if (isRehearsal(read)) throw failedPrecondition("this cluster is a rehearsal, which sends no notifications");
}

function targetNamed(read: StoreReader, name: string): NotificationTarget {
  checkName(name);
  const target = TARGETS.get(read, name);
  if (!target) throw notFound(`no such notification target: ${name}`);
  return target;
}

function checkName(name: string): void {
  if (TARGET_NAME.test(name)) return;
  throw invalidArgument(
    `the name of the notification target is not valid; the name is a short label of your choice, such as "phone", and not the target's URL; it can have up to 63 letters, digits and "_.-", and must begin with a letter or digit`,
  );
}
