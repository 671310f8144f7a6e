/** Calls of ae3b577 that passed a service's networks, secrets and configs as separate arguments. */
import type { NetworkAttachmentConfig } from "../../api/generated/docker/swarmkit/v1/types.js";
import type { completeDraft, ServiceDraft } from "../../cli/service/spec/create.js";
import type { Files } from "../../cli/service/spec/files.js";
import { NO_REFERENCES, type ResolvedReferences } from "../../cli/service/spec/references.js";
import type { readServiceUpdate } from "../../cli/service/spec/update.js";
import { withArguments } from "./arguments.js";

type Networks = readonly NetworkAttachmentConfig[];

function isNetworks(value: unknown): value is Networks {
  return Array.isArray(value);
}

export function adaptCompleteDraft(current: typeof completeDraft): typeof completeDraft {
  return withArguments(current, (draft: ServiceDraft, found: ResolvedReferences | Networks, files: Files) => [
    draft,
    isNetworks(found) ? { ...NO_REFERENCES, attachments: found, files } : found,
  ]);
}

/** The `apply` of ae3b577 also set the image of --image as it was typed, which today's caller looks up first. */
export function adaptReadServiceUpdate(current: typeof readServiceUpdate): typeof readServiceUpdate {
  return (...args) => {
    const update = current(...args);
    return {
      ...update,
      apply(spec, found?: Partial<ResolvedReferences> | Networks, left: readonly string[] = [], files?: Files) {
        if (!isNetworks(found)) return update.apply(spec, found);
        const image = args[0].image as string | undefined;
        return update.apply(spec, {
          attachments: found,
          left,
          files: files ?? NO_REFERENCES.files,
          image: image === undefined ? undefined : { image, platforms: undefined, registryAuth: undefined },
        });
      },
    };
  };
}
