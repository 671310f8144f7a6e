/** Lists the commands for a Compose project, such as `tsctl up` and `tsctl down`. Each is loaded on demand. */
import type { LeafEntry } from "../command-maker.js";

export const PROJECT_ENTRIES: readonly LeafEntry[] = [
  {
    usage: "up [name...]",
    summary: "Deploy the Compose project of this folder",
    details:
      "It reads the files as docker compose does, and deploys them as a stack. With service names, it deploys only those services and their dependencies",
    load: async () => (await import("./up.js")).UP_COMMAND,
  },
  {
    usage: "down",
    summary: "Remove the stack of this folder, and keep its data",
    load: async () => (await import("./down.js")).DOWN_COMMAND,
  },
  {
    usage: "ps [name...]",
    summary: "List the tasks of this folder's project",
    load: async () => (await import("./ps.js")).PS_COMMAND,
  },
  {
    usage: "logs [name...]",
    summary: "Fetch the logs of this folder's project",
    load: async () => (await import("./logs.js")).LOGS_COMMAND,
  },
  {
    usage: "restart [name...]",
    summary: "Restart the services of this folder's project",
    details: "It does not apply changes to the files. A service that has finished runs again only if you name it",
    load: async () => (await import("./start.js")).RESTART_COMMAND,
  },
  {
    usage: "stop [name...]",
    summary: "Stop the services of this folder's project",
    details: 'They keep their data, ports and number of replicas. "tsctl start" or "tsctl up" starts them again',
    load: async () => (await import("./stop.js")).STOP_COMMAND,
  },
  {
    usage: "start [name...]",
    summary: "Start the stopped services of this folder's project",
    details: "A service that has finished or was scaled to 0 starts only if you name it",
    load: async () => (await import("./start.js")).START_COMMAND,
  },
  {
    usage: "kill [name...]",
    summary: "Send a signal to the services of this folder's project",
    details: 'If the signal ends a task, the task is replaced. To keep a service stopped, use "tsctl stop"',
    load: async () => (await import("./kill.js")).KILL_COMMAND,
  },
  {
    usage: "port <name> <port>",
    summary: "Print where a port of this folder's project is published",
    load: async () => (await import("./port.js")).PORT_COMMAND,
  },
  {
    usage: "pull [name...]",
    summary: "Pull the images of this folder's project to the nodes",
    details: 'Running tasks are not changed. The next "tsctl up" deploys the images',
    load: async () => (await import("./pull.js")).PULL_COMMAND,
  },
  {
    usage: "build [name...]",
    summary: "Build the images of this folder's project",
    details: 'It uses your Docker, and sends the images to the cluster. "tsctl up --no-build" deploys them',
    load: async () => (await import("./build.js")).BUILD_COMMAND,
  },
];
