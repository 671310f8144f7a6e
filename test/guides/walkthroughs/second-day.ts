/** The walkthrough of the guide about a second day, which a user without root follows on the laptop. */
import type { Walkthrough } from "../walkthrough.js";

const ME = "me@laptop";
const MANAGERS = "ssh://root@host1,ssh://root@host2,ssh://root@host3";
const edit = (text: string) =>
  `sed -i -E 's/from the [a-z]+/from the ${text}/' Dockerfile; git commit --quiet --all -m ${text}`;
/** The worker is of the same build, and must never be left behind. */
const runs = (text: string) =>
  `curl -f https://shop.example.com | grep ${text} && tsctl exec shop_worker cat /www/index.html | grep ${text}`;
const hasPassword = (project: string) =>
  `tsctl exec ${project}_web cat /run/secrets/db-password | grep -x "$(tsctl env get -p ${project} DB_PASSWORD)"`;
const FORWARD = "tsctl port-forward shop_db 15432:5432";

export const SECOND_DAY: Walkthrough = {
  managers: 3,
  continues: "services#Your own images",
  on: ME,
  steps: [
    {
      at: "# compose.yaml",
      before: {
        laptop: "chown -R me . && usermod --append --groups docker me",
        [ME]: `rm -rf ~/.config/tswarm ~/.session ~/ci.pem; tsctl context create first -s ${MANAGERS}; tsctl context use first
          git config --global user.name me; git config --global user.email me@laptop`,
      },
      file: "compose.yaml",
    },
    { at: "Add the database", check: runs("mine") },
    { at: "New prices", before: edit("wrong"), check: runs("wrong") },
    { at: "stack rollback", check: runs("mine") },
    { at: "port-forward", interruptAt: "15432" },
    {
      at: "psql",
      before: { laptop: `systemd-run --collect --unit forward --uid me ${FORWARD}` },
      repeat: true,
      after: { laptop: "systemctl stop forward" },
    },
    { at: "tsctl run", answers: [["# ", "echo exit"]], check: "[ $(tsctl service ls --quiet | wc -l) = 3 ]" },
    { at: "tsctl cp", check: "grep mine /tmp/index.html" },
    { at: "tsctl logs", shown: "ready to accept connections" },
    { at: "context create", before: `rm -rf ~/.config/tswarm; ${edit("right")}` },
    { at: "Correct prices", check: `${runs("right")} && ${hasPassword("shop")}` },
    {
      at: "up -p staging",
      check: `curl -f https://staging.example.com | grep right && ${hasPassword("staging")} && ${hasPassword("shop")}`,
    },
    { at: "client-certificate", before: "tsctl down -p staging" },
    {
      at: "--certificate",
      before: edit("free"),
      check: `${runs("free")} && tsctl stack history shop | grep 'ci .*Free shipping'
        ${hasPassword("shop")}
        tsctl events --until 0s | grep 'task forward .*author=me '`,
    },
  ],
};
