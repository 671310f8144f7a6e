/** Implements `tsctl notify add`, `ls`, `test` and `rm`. Only the leader reads the URLs. */
import { NotificationsService, type NotificationTarget } from "../../api/generated/tswarm/v1/notifications.js";
import { timestampMs } from "../../api/time.js";
import { isHeartbeat, NOTIFICATION_KINDS } from "../../model/notifications/notification-kinds.js";
import { counted } from "../../model/text/format.js";
import type { UnaryMethod } from "../../operations/connection.js";
import { byName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { CommandError, UsageError } from "../failure.js";
import { FlagReader, nonEmpty } from "../flag-reader.js";
import type { Invocation } from "../invocation.js";
import { changeEach } from "../remove.js";
import { addListFlags, printChanged, printList, printRemarks } from "../render/list.js";
import { timeAgo } from "../render/time-ago.js";

async function call<Request, Response>(
  invocation: Invocation,
  method: UnaryMethod<Request, Response>,
  request: Request,
  timeoutMs?: number,
): Promise<Response> {
  return (await invocation.connect()).call(method, request, timeoutMs);
}

async function listTargets(invocation: Invocation): Promise<readonly NotificationTarget[]> {
  const { targets } = await call(invocation, NotificationsService.listTargets, {});
  return [...targets].sort((a, b) => byName(a.name, b.name));
}

/** Defines `tsctl notify add` and its flags. */
export const NOTIFY_ADD_COMMAND: CommandDefinition = {
  configure(command) {
    command
      .option("--url-secret <secret>", "Secret with the URL")
      .option(
        "--kind <kind>",
        `One of ${NOTIFICATION_KINDS.join(", ")} (default: detected from the URL, or else webhook)`,
      )
      .option("--cluster-name <name>", "Begin each message with this name")
      .option("--errors-only", "Report only when errors begin and end, and no warnings")
      .option("--deployments", "Also report each deployment, with its author, commit and result")
      .option("--no-test", "Add the target without sending a test message");
  },
  helpText: `
A target of the kind heartbeat gets no messages. Its URL is called every minute while the cluster is healthy, so that a service such as Healthchecks or Uptime Kuma can alert you when the calls stop.

Example:
  echo https://ntfy.sh/YOUR-TOPIC | tsctl secret create phone-url -
  tsctl notify add phone --url-secret phone-url`,
  async run(invocation) {
    const flags = new FlagReader(invocation.flags);
    const text = (flag: string) => flags.value(flag, nonEmpty) ?? "";
    const name = nonEmpty(invocation.args[0] ?? "", "NAME");
    const urlSecret = text("--url-secret");
    const kind = text("--kind");
    if (urlSecret === "") {
      throw new UsageError('--url-secret is required; store the URL with "tsctl secret create", and name the secret');
    }
    if (kind !== "" && !NOTIFICATION_KINDS.includes(kind)) {
      throw new UsageError(`--kind must be one of ${NOTIFICATION_KINDS.join(", ")}`);
    }
    const skipsTest = flags.switched("--test") === false;
    const errorsOnly = flags.switched("--errors-only") === true;
    const deployments = flags.switched("--deployments") === true;
    const clusterName = text("--cluster-name");
    const request = { name, kind, urlSecret, clusterName, skipsTest, errorsOnly, deployments };
    const target = await call(invocation, NotificationsService.addTarget, request, invocation.settings.longTimeoutMs);
    const what = isHeartbeat(target) ? "a heartbeat" : `a test message (${target.kind})`;
    if (!skipsTest) invocation.terminal.writeError(`${name} has accepted ${what}\n`);
    printChanged(invocation, [{ id: name, name }], "name");
  },
};

/** Defines `tsctl notify ls` and its flags. */
export const NOTIFY_LS_COMMAND: CommandDefinition = {
  configure: addListFlags,
  async run(invocation) {
    const rows = await listTargets(invocation);
    const nowMs = invocation.terminal.now();
    await printList(invocation, {
      rows,
      id: ({ name }) => name,
      columns: [
        { title: "NAME", value: ({ name }) => name },
        { title: "KIND", priority: "high", value: ({ kind }) => kind },
        { title: "URL SECRET", priority: "low", value: ({ urlSecret }) => urlSecret },
        { title: "STATUS", holds: "sentence", value: statusOf },
        { title: "WAITING", priority: "medium", value: ({ waiting }) => String(waiting), align: "right" },
        { title: "LAST SENT", value: ({ lastSent }) => timeAgo(lastSent, nowMs) },
      ],
      json: rowJson,
    });
    printRemarks(invocation, rows.flatMap(remarksOf), "tsctl notify ls");
  },
};

function statusOf({ error, pausedBecause, lastSent }: NotificationTarget): string {
  return pausedBecause ? "paused" : error ? "failing" : lastSent ? "ok" : "untested";
}

function remarksOf(target: NotificationTarget): readonly string[] {
  const { name, error, pausedBecause, dropped, errorsOnly, deploymentsSince } = target;
  const remarks = [pausedBecause || error, dropped > 0 && `${counted(dropped, "message")} dropped since it was added`];
  if (errorsOnly) remarks.push(`it gets only errors${deploymentsSince ? " and deployments" : ""}`);
  else if (deploymentsSince) remarks.push("it also gets deployments");
  return remarks.filter(Boolean).map((remark) => `${name}: ${remark}`);
}

/** The keys are documented and must not change. */
function rowJson(target: NotificationTarget): Record<string, unknown> {
  const { name, kind, urlSecret, clusterName, waiting, dropped } = target;
  const state = { status: statusOf(target), reason: target.pausedBecause || target.error };
  const lastSent = target.lastSent ? new Date(timestampMs(target.lastSent)).toISOString() : "";
  const wishes = { errorsOnly: target.errorsOnly, deployments: target.deploymentsSince !== undefined };
  return { name, kind, urlSecret, clusterName, ...state, waiting, dropped, lastSent, ...wishes };
}

/** Defines `tsctl notify test`. */
export const NOTIFY_TEST_COMMAND: CommandDefinition = {
  async run(invocation) {
    const { args, settings } = invocation;
    const names = args.length > 0 ? args : (await listTargets(invocation)).map(({ name }) => name);
    if (names.length === 0)
      throw new CommandError('there is no notification target; to add one, run "tsctl notify add"');
    return changeEach({ ...invocation, args: names }, async (name) => {
      await call(invocation, NotificationsService.testTarget, { name }, settings.longTimeoutMs);
      return { id: name, name };
    });
  },
};

/** Defines `tsctl notify rm`. */
export const NOTIFY_RM_COMMAND: CommandDefinition = {
  run: (invocation) =>
    changeEach(invocation, async (name) => {
      await call(invocation, NotificationsService.removeTarget, { name });
      return { id: name, name };
    }),
};
