/** Says with which commands the user of each client deploys and changes the story's services. The module is pure. */
import type { Command } from "../story-parts.js";
import { STORY_SERVICES } from "./services.js";
import { SERVICES, type ServiceName } from "./story.js";

/** What the user wants. A Compose file with it is in the current directory. */
export interface Wish {
  readonly stack: string;
  readonly version: number;
  /** The replicas of the service "uploads", once it has been scaled. */
  readonly replicas: number | undefined;
}

export type Client = Readonly<Record<"create" | "update" | "recreate" | "scale", (wish: Wish) => readonly Command[]>>;

export function hostFolder(stack: string): string {
  return `/srv/${stack}`;
}

function environmentOf(name: ServiceName, { version }: Wish): readonly string[] {
  return Object.entries({ ...STORY_SERVICES[name].environment, VERSION: version }).map((pair) => pair.join("="));
}

export function composeText(wish: Wish): string {
  const services = SERVICES.map((name) => {
    const { image, mount } = STORY_SERVICES[name];
    const volumes = [mount(hostFolder(wish.stack)) ?? []].flat().map(({ source, target }) => `${source}:${target}`);
    const deploy = name === "uploads" && wish.replicas ? { deploy: { replicas: wish.replicas } } : {};
    return [name, { image, environment: environmentOf(name, wish), volumes, ...deploy }];
  });
  return JSON.stringify({ version: "3.8", services: Object.fromEntries(services), volumes: { uploads: {} } });
}

function createWords(name: ServiceName, wish: Wish): readonly string[] {
  const { image, mount } = STORY_SERVICES[name];
  const mounts = [mount(hostFolder(wish.stack)) ?? []].flat().map(({ source, target }) => {
    const from = source.startsWith("/") ? `type=bind,source=${source}` : `source=${wish.stack}_${source}`;
    return `--mount=${from},target=${target}`;
  });
  const variables = environmentOf(name, wish).map((variable) => `--env=${variable}`);
  return ["service", "create", "--no-resolve-image", `--name=${wish.stack}_${name}`, ...variables, ...mounts, image];
}

const updateEach = (program: Command[0], { stack }: Wish, flag: string): readonly Command[] =>
  SERVICES.map((name) => [program, "service", "update", flag, `${stack}_${name}`]);
const scale = (program: Command[0], { stack, replicas }: Wish): readonly Command[] => [
  [program, "service", "scale", `${stack}_uploads=${replicas}`],
];
const deploy = (program: Command[0], { stack }: Wish): readonly Command[] => [
  [program, "stack", "deploy", "--resolve-image=never", "--compose-file=compose.yaml", stack],
];
const up = (...flags: readonly string[]): readonly Command[] => [["tsctl", "up", "--pull=never", ...flags]];

/** Each client has a stack of its name. The commands of one step run side by side. */
export const CLIENTS: Readonly<Record<string, Client>> = {
  project: {
    create: () => up(),
    update: () => up(),
    recreate: () => up("--force-recreate"),
    scale: ({ replicas }) => up(`--scale=uploads=${replicas}`),
  },
  stack: {
    create: (wish) => deploy("tsctl", wish),
    update: (wish) => deploy("tsctl", wish),
    recreate: (wish) => updateEach("tsctl", wish, "--force"),
    scale: (wish) => deploy("tsctl", wish),
  },
  service: {
    create: (wish) => SERVICES.map((name) => ["tsctl", ...createWords(name, wish)]),
    update: (wish) => updateEach("tsctl", wish, `--env-add=VERSION=${wish.version}`),
    recreate: (wish) => updateEach("tsctl", wish, "--force"),
    scale: (wish) => scale("tsctl", wish),
  },
  docker: {
    create: (wish) => deploy("docker", wish),
    update: (wish) => deploy("docker", wish),
    recreate: (wish) => updateEach("docker", wish, "--force"),
    scale: (wish) => scale("docker", wish),
  },
};
