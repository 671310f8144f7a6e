/** Builds the files of a project, and the part of a container's specification that carries them. */
import { SecretReference } from "../../src/api/generated/docker/swarmkit/v1/types.js";
import { partTarget } from "../../src/model/stacks/project-files.js";
import { asTree, type ProjectFile } from "../../src/model/stacks/project-files-archive.js";

/** Contents by path: "/" is a folder, "->x" a link, and a script is for its owner alone. */
export type Tree = Readonly<Record<string, string>>;

export function filesOf(tree: Tree): ProjectFile[] {
  return asTree(
    Object.entries(tree).map(([path, text]) => ({
      path,
      kind: text === "/" ? "folder" : text.startsWith("->") ? "link" : "file",
      mode: /^(->|\/$)/.test(text) ? 0o777 : text.startsWith("#!") ? 0o700 : 0o644,
      data: Buffer.from(text.replace(/^(->|\/$)/, "")),
    })),
  );
}

export function partReference(secretId: string, archive: string, secretName = secretId): SecretReference {
  const value = { name: partTarget(archive, "1"), uid: "0", gid: "0", mode: 0o400 };
  return SecretReference.fromPartial({ secretId, secretName, target: { $case: "file", value } });
}
