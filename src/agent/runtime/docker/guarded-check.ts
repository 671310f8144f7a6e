/** Gives a container that may be PostgreSQL a health check that cannot crash it: its own, or that of its image, with a guard. */
import type { ContainerSpec } from "../../../api/generated/docker/swarmkit/v1/specs.js";
import { HealthConfig } from "../../../api/generated/docker/swarmkit/v1/types.js";
import { guardedTest, mayNeedGuard } from "../../../model/readiness/postgres-checks.js";
import type { EngineClient } from "../../engine/engine-client.js";
import type { ContainerHealthcheck } from "../../engine/engine-types.js";

interface ImageDetails {
  readonly Config?: { readonly Healthcheck?: ContainerHealthcheck | null } | null;
}

/**
 * Returns the container's health check. The engine takes the times that it leaves out from the image.
 * @param image the name by which the engine has the image
 * @throws EngineError
 */
export async function guardedCheck(
  client: EngineClient,
  container: ContainerSpec,
  image: string,
): Promise<HealthConfig | undefined> {
  const { healthcheck } = container;
  const own = healthcheck?.test ?? [];
  if (!mayNeedGuard(container, own)) return healthcheck;
  const test = guardedTest(
    own.length > 0 ? own : ((await client.image<ImageDetails>(image)).Config?.Healthcheck?.Test ?? []),
  );
  return test ? HealthConfig.fromPartial({ ...healthcheck, test: [...test] }) : healthcheck;
}
