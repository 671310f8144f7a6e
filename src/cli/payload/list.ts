import { byName } from "../../operations/objects.js";
import type { CommandDefinition } from "../command-maker.js";
import { FlagReader } from "../flag-reader.js";
import type { Action } from "../invocation.js";
import { addFilterFlag, addListFlags, printList, shortId } from "../render/list.js";
import { timeAgo, timestampText } from "../render/time-ago.js";
import { joinLabels } from "../values/pair.js";
import { readPayloadFilters } from "./filter.js";
import { type PayloadKind, payloadKind, payloadName } from "./kind.js";

/** Defines `tsctl secret ls` or `tsctl config ls`. */
export function payloadLsCommand(name: PayloadKind["name"]): CommandDefinition {
  return {
    configure: (command) => addFilterFlag(addListFlags(command), "id, name or label"),
    run: listPayloads(payloadKind(name)),
  };
}

/** Implements `tsctl secret ls` and `tsctl config ls`. */
export function listPayloads(kind: PayloadKind): Action {
  return async (invocation) => {
    const filters = readPayloadFilters(new FlagReader(invocation.flags).texts("--filter"));
    const connection = await invocation.connect();
    const rows = [...(await kind.list(connection, filters))].sort((a, b) => byName(payloadName(a), payloadName(b)));
    const nowMs = invocation.terminal.now();
    await printList(invocation, {
      rows,
      id: ({ id }) => id,
      columns: [
        { title: "ID", priority: "low", value: ({ id }) => shortId(invocation, id) },
        { title: "NAME", value: payloadName },
        { title: "CREATED", value: ({ meta }) => timeAgo(meta?.createdAt, nowMs) },
        { title: "UPDATED", priority: "medium", value: ({ meta }) => timeAgo(meta?.updatedAt, nowMs) },
      ],
      fields: {
        CreatedAt: ({ meta }) => timeAgo(meta?.createdAt, nowMs),
        UpdatedAt: ({ meta }) => timeAgo(meta?.updatedAt, nowMs),
        Labels: ({ spec }) => joinLabels(spec?.annotations?.labels),
      },
      json: ({ id, meta, spec }) => ({
        id,
        name: spec?.annotations?.name ?? "",
        created: timestampText(meta?.createdAt),
        updated: timestampText(meta?.updatedAt),
        labels: spec?.annotations?.labels ?? {},
      }),
    });
  };
}
