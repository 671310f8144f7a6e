/** Walkthroughs of the guides about running services. */
import { createService, DAEMON_FLAGS, type Walkthrough, WRITE_DOCKERFILE } from "../walkthrough.js";

export const CONTAINERS: Walkthrough = {
  managers: 1,
  steps: [
    { at: "--name web", check: "curl -f 127.0.0.1:8080" },
    { at: "--name docs", check: "curl -f 127.0.0.1:8082/tswarm/" },
    { at: "--secret-rm", check: "tsctl exec db.1 cat /run/secrets/db-password | grep -f password.txt" },
    { at: "--secret-env", check: "tsctl exec test-db.1 pg_isready", after: "tsctl service rm db docs" },
    {
      at: "services:",
      file: "compose.yaml",
      after: "tsctl stack deploy -c compose.yaml shop",
      check: "tsctl exec shop_db.1 env | grep -f password.txt",
    },
    {
      at: "--limit-memory",
      skip: { reason: "these hosts get no cgroup controllers", test: "deployments/service-fields" },
    },
    { at: "exec web.1 sh", answers: [["# ", "echo exit"]] },
    { at: "--log-driver", skip: { reason: "these hosts have no syslog server", test: "monitoring/faults/crashes" } },
    { at: "TSWARMD_FLAGS", ...DAEMON_FLAGS, check: "tsctl node inspect --format json self | grep privileged" },
  ],
};

export const STACKS: Walkthrough = {
  managers: 1,
  steps: [
    { at: "# compose.yaml", file: "compose.yaml" },
    { at: "--rollback-on-failure", check: "curl -f 127.0.0.1:8080 | grep nginx:1.28" },
    { at: "stack deploy", check: "tsctl secret inspect shop_db-password.2" },
    { at: "depends_on", file: "order.yaml", after: "tsctl stack deploy -c compose.yaml -c order.yaml shop" },
    {
      at: "labels:",
      file: "mistake.yaml",
      after: "tsctl stack config -c compose.yaml -c mistake.yaml >merged.yaml; mv merged.yaml compose.yaml",
    },
    { at: "--strict", status: 1 },
    {
      at: "x-tswarm-process",
      file: "files.yaml",
      after: "tsctl stack deploy -c files.yaml shop",
      check: "curl -f 127.0.0.1:8082/tswarm/",
    },
    { at: "stack rm", check: "tsctl volume inspect shop_db-data" },
  ],
};

export const IMAGES: Walkthrough = {
  managers: 1,
  on: "laptop",
  steps: [
    {
      at: "# compose.yaml",
      before: `${WRITE_DOCKERFILE}; tsctl context create shop -s ssh://root@host1; tsctl context use shop`,
      file: "compose.yaml",
    },
    { at: "--build", check: "curl -f host1:8080 | grep mine" },
  ],
};

export const PRE_START: Walkthrough = {
  managers: 1,
  steps: [
    {
      at: "pre_start:",
      file: "compose.yaml",
      after: "tsctl stack deploy -c compose.yaml site",
      check: "tsctl exec site_shop.1 stat -c %u /data | grep 1000",
    },
    { at: "example/shop:3", status: 1 },
    { at: "# tries again", status: 1 },
    { at: "service rollback", check: "tsctl exec shop.1 grep example/shop:2 /www/index.html" },
  ],
};

export const SCHEDULES: Walkthrough = {
  managers: 1,
  steps: [
    {
      at: "services:",
      file: "compose.yaml",
      after: "tsctl stack deploy -c compose.yaml shop",
      check: "tsctl job ls | grep shop_report",
    },
    { at: "job stop", before: "tsctl service update --env-add DURATION=1000 report; tsctl job run --detach report" },
    {
      at: "rm swarm-cronjob",
      before: `${createService("swarm-cronjob", "--image nginx")}
        tsctl service create --name nightly --replicas 0 --restart-condition none --image example/report \
          --label swarm.cronjob.enable=true --label 'swarm.cronjob.schedule=0 3 * * *'`,
    },
    { at: "cronjob-labels on", check: "tsctl job ls | grep nightly" },
  ],
};
