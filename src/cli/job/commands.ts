import type { GroupEntry } from "../command-maker.js";

/** The subcommands of `tsctl job`. */
export const JOB_GROUP: GroupEntry = {
  name: "job",
  summary: "Manage jobs that run on a schedule",
  helpText: `
Example:
  tsctl service create --name report --mode replicated-job \\
    --schedule '0 3 * * *' --time-zone Europe/Berlin --image example/report`,
  commands: [
    {
      usage: "ls",
      aliases: ["list"],
      summary: "List scheduled jobs with their next and last run",
      load: async () => (await import("./list.js")).JOB_LS_COMMAND,
    },
    {
      usage: "runs <job>",
      summary: "List the last runs of a job",
      details: "The newest is first",
      load: async () => (await import("./runs.js")).JOB_RUNS_COMMAND,
    },
    {
      usage: "logs <job> [run]",
      summary: "Fetch the logs of a run",
      details: "Without RUN, it shows the newest",
      load: async () => (await import("./logs.js")).JOB_LOGS_COMMAND,
    },
    {
      usage: "run <job>",
      summary: "Run a job now, and wait for the result",
      details: "A paused job runs too",
      load: async () => (await import("./run.js")).JOB_RUN_COMMAND,
    },
    {
      usage: "stop <job> [run]",
      summary: "Stop the runs of a job that are in progress",
      details: "Without RUN, it stops all of them. Later runs still start on schedule",
      load: async () => (await import("./stop.js")).JOB_STOP_COMMAND,
    },
    {
      usage: "pause <job...>",
      summary: "Pause the schedule of one or more jobs",
      details: "A run that is in progress continues",
      load: async () => (await import("./pause.js")).JOB_PAUSE_COMMAND,
    },
    {
      usage: "resume [job...]",
      summary: "Resume the schedule of one or more jobs",
      details: "Runs that were due during the pause are skipped",
      load: async () => (await import("./pause.js")).JOB_RESUME_COMMAND,
    },
    {
      usage: "cronjob-labels [switch]",
      summary: "Schedule jobs by the labels of swarm-cronjob (on, off)",
      details: "Without an argument, it shows the setting",
      load: async () => (await import("./cronjob-labels.js")).JOB_CRONJOB_LABELS_COMMAND,
    },
  ],
};
