/** The cluster keeps a project's variables, so that every checkout deploys the same values. They outlive its stack. */
import {
  ProjectVariablesService,
  StoredVariables,
  type VariableList,
} from "../../../../api/generated/tswarm/v1/project_variables.js";
import { timestampOf } from "../../../../api/time.js";
import { authorText } from "../../../../model/history/author.js";
import { STACK_NAME } from "../../../../model/labels/stack-labels.js";
import { MAX_PROJECT_BYTES } from "../../../../model/stacks/variable-names.js";
import { firstFew } from "../../../../model/text/format.js";
import { invalidArgument } from "../../../../rpc/status-error.js";
import type { NewEvent } from "../../../../store/cause.js";
import type { StoreReader } from "../../../../store/tables.js";
import { unaryService } from "../../../calls/unary-service.js";
import { checkManagers } from "../../../docker-guards/docker-managers.js";
import type { Feature, FeatureContext, RecordChange } from "../../../feature.js";
import { addExtension } from "../../../resource-records.js";
import { withChanges } from "./changes.js";
import { noteDeployed, VARIABLES, VARIABLES_KIND } from "./records.js";
import { noteRollbacks } from "./rollbacks.js";

const MAX_PROJECTS = 1000;
/** An event lists no more names than these. */
const MAX_NAMED = 10;

export const PROJECT_VARIABLES: Feature = {
  hiddenKinds: VARIABLES_KIND,
  rpcs: [
    {
      definition: ProjectVariablesService,
      callers: "users",
      reads: ["listVariables"],
      onLeader: (_, context) => variablesService(context),
    },
  ],
  events: changeEvents,
  record: noteRollbacks,
};

function variablesService(context: FeatureContext) {
  const { store, nodeId } = context;
  return unaryService(ProjectVariablesService, context, {
    listVariables: ({ project }) => ({
      projects: store
        .view((read) => VARIABLES.all(read))
        .filter((stored) => stored.entries.length > 0 && (project === "" || stored.project === project))
        .map(listed),
    }),
    changeVariables: (request, cause) =>
      store.update((tx) => {
        if (!STACK_NAME.test(request.project))
          throw invalidArgument("invalid argument: the project's name is not valid");
        if (Object.keys(request.values).length > 0) checkManagers(tx, nodeId, "storing variables");
        if (!VARIABLES.get(tx, request.project) && VARIABLES.all(tx).length >= MAX_PROJECTS) {
          throw invalidArgument(
            `cannot store variables for another project, because a cluster stores the variables of at most ${MAX_PROJECTS} projects; remove the variables of an unused project first`,
          );
        }
        const before = storedOf(tx, request.project);
        const by = { author: authorText(cause?.author), time: timestampOf(store.clock.now()) };
        const after = withChanges(before, request, by);
        if (after === before) return { changedNames: [] };
        addExtension(tx, VARIABLES_KIND);
        // A project can always remove variables, although the names of its images may have filled its record.
        const limit = Object.keys(request.values).length > 0 ? MAX_PROJECT_BYTES : undefined;
        if (!VARIABLES.put(tx, after, limit)) {
          throw invalidArgument(`the variables of a project may have at most ${MAX_PROJECT_BYTES / 1024} KiB together`);
        }
        return { changedNames: changedEntries(before, after).map(({ name }) => name) };
      }, cause),
    async readVariables({ project, names, onlyOfImages }, cause) {
      const { entries, imageNames, version } = store.view((read) => storedOf(read, project));
      const found = entries
        .filter(
          ({ name }) => (names.length === 0 || names.includes(name)) && (!onlyOfImages || imageNames.includes(name)),
        )
        .flatMap(({ name, value }) => (value === undefined ? [] : [[name, value] as const]));
      if (found.length > 0) {
        const event = eventOf(
          project,
          "read",
          found.map(([name]) => name),
          "read",
        );
        // No value leaves the manager unless its reading is in the log.
        const events = [{ ...event, attributes: { ...event.attributes, access: "true" } }];
        await store.update(() => undefined, { ...cause, events });
      }
      return { values: Object.fromEntries(found), version };
    },
    noteDeployedVariables: (request, cause) =>
      store.update((tx) => {
        if (!noteDeployed(tx, request)) {
          throw invalidArgument(
            "cannot record which variables the project's images use, because the list is too large",
          );
        }
        return {};
      }, cause),
  });
}

function storedOf(read: StoreReader, project: string): StoredVariables {
  return VARIABLES.get(read, project) ?? StoredVariables.fromPartial({ project });
}

function listed({ project, entries, imageNames, version }: StoredVariables): VariableList {
  const variables = entries.map(({ name, value, author, time, pendingVersion, isRolledBack }) => ({
    ...{ name, author, time, isRolledBack },
    isPending: pendingVersion > 0,
    isRemoved: value === undefined,
    isOfImages: imageNames.includes(name),
  }));
  return { project, variables, version };
}

function changedEntries(before: StoredVariables | undefined, after: StoredVariables): StoredVariables["entries"] {
  return after.entries.filter(({ pendingVersion }) => pendingVersion > (before?.version ?? 0));
}

function changeEvents({ action, object, previous }: RecordChange): readonly NewEvent[] {
  if (object.kind !== VARIABLES_KIND || action === "remove") return [];
  const after = VARIABLES.of(object);
  const changed = changedEntries(previous && VARIABLES.of(previous), after);
  const set = changed.flatMap(({ name, value }) => (value === undefined ? [] : name));
  const removed = changed.flatMap(({ name, value }) => (value === undefined ? name : []));
  return [
    ...(set.length > 0 ? [eventOf(after.project, "update", set, "set")] : []),
    ...(removed.length > 0 ? [eventOf(after.project, "remove", removed, "removed")] : []),
  ];
}

function eventOf(project: string, action: string, names: readonly string[], verb: string): NewEvent {
  const message = `${names.length > 1 ? "variables" : "variable"} ${firstFew(names, MAX_NAMED)} of project ${project} ${verb}`;
  return { type: "variable", id: project, action, attributes: { name: project }, message };
}
