/** The current docker client with Compose and buildx, and Traefik, which scripts/setup/fetch-docker-tools.sh downloads. */
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { BUILD } from "./programs.js";

const FOLDER = join(BUILD, "docker-tools");

/** Returns the path of a program. @throws Error when it is missing */
export function dockerTool(name: "docker" | "traefik"): string {
  const path = join(FOLDER, "bin", name);
  if (!existsSync(path)) throw new Error(`${path} is missing: npm run engines and npm run soak download it`);
  return path;
}

/**
 * Returns the environment in which `docker`, `docker compose` and `docker buildx` are these programs, with their default settings.
 * @param home a folder for the client's files; it is created if necessary
 */
export function dockerToolsEnvironment(socket: string, home: string): NodeJS.ProcessEnv {
  const PATH = `${join(dockerTool("docker"), "..")}:${process.env.PATH}`;
  mkdirSync(home, { recursive: true });
  writeFileSync(join(home, "config.json"), JSON.stringify({ cliPluginsExtraDirs: [join(FOLDER, "cli-plugins")] }));
  return { PATH, HOME: home, DOCKER_CONFIG: home, DOCKER_HOST: `unix://${socket}` };
}
