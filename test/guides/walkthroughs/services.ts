/** Walkthroughs of the guides about running services. */
import { ADD, addTo, deployLabel, OPEN_SHOP } from "../shop.js";
import { createService, DAEMON_FLAGS, type Walkthrough } from "../walkthrough.js";

export const CONTAINERS: Walkthrough = {
  managers: 1,
  steps: [
    { at: "--name site", check: "curl -f 127.0.0.1:8081" },
    { at: "--name docs", check: "curl -f 127.0.0.1:8082/tswarm/" },
    { at: "--secret-rm", check: "tsctl exec postgres.1 cat /run/secrets/db-password | grep -f password.txt" },
    { at: "--secret-env", check: "tsctl exec test-db.1 pg_isready" },
    {
      at: "--limit-memory",
      skip: { reason: "these hosts get no cgroup controllers", test: "deployments/service-fields" },
    },
    { at: "exec site.1 sh", answers: [["# ", "echo exit"]] },
    { at: "--log-driver", skip: { reason: "these hosts have no syslog server", test: "monitoring/faults/crashes" } },
    { at: "TSWARMD_FLAGS", ...DAEMON_FLAGS, check: "tsctl node inspect --format json self | grep privileged" },
  ],
};

export const STACKS: Walkthrough = {
  managers: 1,
  steps: [
    { at: "# compose.yaml", file: "compose.yaml" },
    { at: "--rollback-on-failure", check: "curl -f 127.0.0.1:8081 | grep nginx:1.28" },
    { at: "stack deploy", check: "tsctl secret inspect blog_db-password.2" },
    {
      at: "depends_on",
      file: "order.yaml",
      after: `tsctl stack config -c compose.yaml -c order.yaml >merged.yaml; mv merged.yaml compose.yaml
        tsctl stack deploy --verify 1s -c compose.yaml blog`,
    },
    {
      at: "labels:",
      file: "mistake.yaml",
      after: "tsctl stack config -c compose.yaml -c mistake.yaml >merged.yaml; mv merged.yaml compose.yaml",
    },
    { at: "--strict", status: 1 },
    {
      at: "x-tswarm-process",
      file: "files.yaml",
      after: "tsctl stack deploy --verify 1s -c files.yaml blog",
      check: "curl -f 127.0.0.1:8082/tswarm/",
    },
    { at: "stack rm", check: "tsctl volume inspect blog_db-data" },
  ],
};

export const IMAGES: Walkthrough = {
  managers: 3,
  continues: "first-cluster",
  on: "laptop",
  steps: [
    {
      at: "tsctl up",
      before: "sed -i 's/from the shop/from the mine/' Dockerfile",
      check: "curl -f https://shop.example.com | grep mine",
    },
  ],
};

const RUNNING_TASKS = "tsctl ps --quiet web";

export const PRE_START: Walkthrough = {
  managers: 3,
  on: "laptop",
  steps: [
    { at: "pre_start:", before: OPEN_SHOP, ...ADD },
    { at: "tsctl up", check: "tsctl exec db -- psql -U shop -c 'TABLE orders' -P pager=off" },
    { at: "tsctl up", before: `${RUNNING_TASKS} >tasks; sed -i s/CREATE/CRATE/ compose.yaml`, status: 1 },
    { at: "service logs", shown: "CRATE", check: `${RUNNING_TASKS} | diff tasks -` },
    { at: "tsctl up", before: "sed -i s/CRATE/CREATE/ compose.yaml" },
  ],
};

export const SCHEDULES: Walkthrough = {
  managers: 3,
  continues: "pre-start",
  on: "laptop",
  steps: [
    { at: "services:", ...ADD },
    { at: "job logs", shown: "index" },
    {
      at: "job stop",
      before: `${addTo("report", "command: sleep 1000")}; tsctl up; tsctl job run --detach shop_report`,
      after: deployLabel("report", "tswarm.schedule.timeout: 30m"),
      check: "tsctl job ls | grep 'shop_report.*paused'",
    },
    {
      at: "rm swarm-cronjob",
      before: `${createService("swarm-cronjob", "--image nginx")}
        tsctl service create --name nightly --replicas 0 --restart-condition none --image example/report \
          --label swarm.cronjob.enable=true --label 'swarm.cronjob.schedule=0 3 * * *'`,
    },
    { at: "cronjob-labels on", check: "tsctl job ls | grep nightly" },
  ],
};
