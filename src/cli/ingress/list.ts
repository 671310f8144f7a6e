import { requireIngress } from "../../operations/ingress/status.js";
import { listNodes } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import type { Action } from "../invocation.js";
import { withTemplates } from "../leaf-command.js";
import { printList, printRemarks } from "../render/list.js";
import { timestampText } from "../render/time-ago.js";
import { silenceRemarks, silentTasks } from "../task/silent-tasks.js";
import {
  backendsText,
  certificateText,
  detailsText,
  remarkLines,
  routeJson,
  routeRows,
  routeText,
  serviceText,
} from "./route-rows.js";

/** Implements `tsctl ingress ls`. */
const listRoutes: Action = async (invocation) => {
  const connection = await invocation.connect();
  const status = await requireIngress(connection);
  const nowMs = invocation.terminal.now();
  const rows = routeRows(status);
  await printList(invocation, {
    rows: invocation.flags.quiet ? rows.filter(({ route }, at) => route !== rows[at - 1]?.route) : rows,
    id: ({ route }) => routeText(route),
    columns: [
      { title: "ROUTE", value: ({ route }) => routeText(route) },
      { title: "SERVICE", value: serviceText },
      { title: "BACKENDS", priority: "high", value: backendsText, align: "right" },
      {
        title: "REQUESTS",
        priority: "low",
        value: ({ backend }) => String(backend.counts?.requests ?? 0),
        align: "right",
      },
      {
        title: "ERRORS",
        priority: "medium",
        value: ({ backend }) => String(backend.counts?.serverErrors ?? 0),
        align: "right",
      },
      { title: "CERTIFICATE", value: (row) => certificateText(row, nowMs) },
      ...(rows.some(detailsText) ? [{ title: "DETAILS", holds: "sentence" as const, value: detailsText }] : []),
    ],
    fields: {
      Host: ({ route }) => route.host,
      Path: ({ route }) => route.path,
      Service: ({ backend }) => backend.serviceName,
      Details: detailsText,
      Weight: ({ weight }) => String(weight),
      Expires: ({ certificate }) => timestampText(certificate?.notAfter),
    },
    json: routeJson,
  });
  const nodes = invocation.flags.quiet || invocation.settings.format === "json" ? [] : await listNodes(connection);
  const silent = await silentTasks(
    connection,
    nodes,
    rows.map(({ backend }) => backend.serviceId),
  );
  printRemarks(
    invocation,
    [...remarkLines(status, nowMs), ...silenceRemarks(nodes, silent, nowMs)],
    "tsctl ingress ls",
  );
};

/** Defines `tsctl ingress ls` and its flags. */
export const INGRESS_LS_COMMAND: CommandDefinition = {
  configure(command) {
    withTemplates(command)
      .option("-q, --quiet", "Only display routes")
      .option("--no-trunc", "Show all columns, and do not shorten values");
  },
  run: listRoutes,
};
