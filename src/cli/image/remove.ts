import { ClusterImagesService } from "../../api/generated/tswarm/v1/cluster_images.js";
import { findByNames } from "../../operations/image/short-names.js";
import type { CommandDefinition } from "../command-maker.js";
import { removeAction } from "../remove.js";
import { parseClusterName } from "./cluster-name.js";

/** Defines `tsctl image rm`. */
export const IMAGE_RM_COMMAND: CommandDefinition = {
  run: removeAction(async (connection, text, _, terminal) => {
    const name = parseClusterName(text);
    const [image] = await findByNames(connection, [name]);
    await connection.call(ClusterImagesService.remove, { name });
    if (image?.services.length)
      terminal.writeError(
        `the image name ${name} was removed, but the cluster keeps the image as long as it is used by ${image.services.join(", ")}\n`,
      );
    return { id: image?.digest ?? "", name };
  }),
};
