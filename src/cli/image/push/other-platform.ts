import { CommandError } from "../../failure.js";

/** Reports that the user's Docker does not have an image for the platform that is needed. */
export class OtherPlatformError extends CommandError {
  /** @param fact what was found, without advice */
  constructor(
    readonly fact: string,
    wanted: string,
  ) {
    const buildx = "to build for another platform, Docker needs its buildx plugin";
    super(`${fact}; build or pull the image with "--platform ${wanted}"; ${buildx}`);
  }
}
