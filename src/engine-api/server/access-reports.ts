/** Tells the history what clients do with the node's engine: `docker exec`, and the removal of volumes. Only a manager's node can. */

import type { RecordAccessRequest } from "../../api/generated/tswarm/v1/history.js";
import { taskIdOfContainer } from "../../model/labels/container-task.js";
import { withAuthor } from "../../operations/author.js";
import type { Connection } from "../../operations/connection.js";
import { recordAccess } from "../../operations/history/record-access.js";

import type { NodeInfoCache } from "./node-info-cache.js";
import { type ServerCall, type ServerRoute, TO_ENGINE } from "./server-call.js";

export interface NamedContainer {
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
}

export class AccessReports {
  constructor(
    private readonly manager: Connection,
    private readonly facts: NodeInfoCache,
    private readonly log: (line: string) => void,
  ) {}

  /** Returns the route that records an exec, and leaves the rest to the engine. */
  execRoute(inspect: (id: string) => Promise<NamedContainer | undefined>): ServerRoute {
    const handle = async (call: ServerCall): Promise<typeof TO_ENGINE> => {
      await this.#report(call, async (nodeId) => {
        const found = await inspect(encodeURIComponent(call.params.id!)).catch(() => undefined);
        const value = found && {
          nodeId,
          taskId: taskIdOfContainer(found.labels, `/${found.name}`) ?? "",
          container: found.name,
        };
        return value && { $case: "exec", value };
      });
      return TO_ENGINE;
    };
    return { method: "POST", path: "/containers/{id}/exec", handle };
  }

  volumesDeleted(call: ServerCall, names: readonly string[]): Promise<void> {
    return this.#report(call, async (nodeId) => ({ $case: "volumes", value: { nodeId, names: [...names] } }));
  }

  async #report(
    { author }: ServerCall,
    describe: (nodeId: string) => Promise<RecordAccessRequest["access"]>,
  ): Promise<void> {
    if (!(await this.facts.isManager().catch(() => false))) return;
    const access = await describe((await this.facts.info()).nodeId);
    if (!access) return;
    const warnings = await recordAccess(author ? withAuthor(this.manager, author) : this.manager, access);
    for (const warning of warnings) this.log(`Engine API: ${warning}`);
  }
}
