/**
 * Runs `tsctl up` without flags for 20 good and 20 broken releases of one replica, while visitors send requests. The
 * projects mostly wait, so they run side by side.
 */
import test, { type ExecutionContext } from "ava";
import { KeepAliveLoad } from "./keep-alive-load.js";
import { type Mailbox, openMailbox } from "./projects/mailbox.js";
import { nginxAndPhpImages, phpBehindNginx } from "./projects/nginx-and-php.js";
import { type Fault, nodeImage, nodeSite } from "./projects/node-site.js";
import { Project, prepare, type Run } from "./projects/project.js";
import { useHttpsBed } from "./use-bed.js";

const PROJECTS = 5;
/** Each project has each fault once, followed by a good release. */
const FAULTS: readonly Fault[] = ["crash", 500, 404, 403];
const REQUESTS_PER_SECOND = 20;
const UNDONE_WITHIN_S = 90;
/** The back-off allows 8 checks in the minute that a release is held, and each verdict asks once more. */
const MAX_WRONG_ANSWERS = 15;

const bed = useHttpsBed(test, "pl", { hosts: ["host1", "host2"], engines: {} });
let mailbox: Mailbox;

test.serial.before(async () => {
  await prepare(bed(), nodeImage(), nginxAndPhpImages());
  mailbox = await openMailbox(bed());
});
test.after.always(() => mailbox?.close());

/** Checks a release that has mailed each of its wrong answers, or has crashed without any. */
function expectUndone(t: ExecutionContext, run: Run, sender: string, cause: RegExp, release: number): void {
  const { status, output, begunMs, endedMs } = run;
  t.is(status, 1, output);
  t.regex(output, new RegExp(`^tsctl: release ${release} of \\S+ failed, and was rolled back$`, "m"));
  t.regex(output, cause);
  t.regex(output, new RegExp(`All services run release ${release - 1}\\.`));
  const mails = mailbox.timesOf(sender);
  const seconds = (endedMs - (mails[0] ?? begunMs)) / 1000;
  const since = mails.length > 0 ? `the first of ${mails.length} wrong answers` : "up began";
  t.log(`${sender}: undone ${seconds.toFixed(1)} s after ${since}`);
  t.true(seconds <= UNDONE_WITHIN_S, `${sender}: ${seconds} s`);
  t.true(mails.length <= MAX_WRONG_ANSWERS, `${sender}: ${mails.length} wrong answers`);
}

for (let number = 0; number < PROJECTS; number++) {
  test(`no request to shop${number} fails, and each broken release is undone in time`, async (t) => {
    const shop = new Project(bed(), `shop${number}`);
    await shop.begin(nodeSite(shop, 1));
    const load = new KeepAliveLoad(bed(), shop.host, REQUESTS_PER_SECOND);
    await load.untilMore(REQUESTS_PER_SECOND);
    const served = ["1"];
    for (let round = 0; round < FAULTS.length; round++) {
      const [fault, version] = [FAULTS[(number + round) % FAULTS.length]!, 2 * round + 2];
      const sender = `${shop.name}-${fault}`;
      const broken = await shop.up(nodeSite(shop, version, fault, mailbox.urlOf(sender)));
      const cause = fault === "crash" ? /Error: Cannot find module 'left-pad'/ : new RegExp(`answers ${fault} at `);
      expectUndone(t, broken, sender, cause, version);
      t.is(mailbox.timesOf(sender).length > 0, fault !== "crash");

      const good = await shop.up(nodeSite(shop, version + 1));
      t.is(good.status, 0, good.output);
      served.push(String(version + 1));
    }
    await load.untilMore(REQUESTS_PER_SECOND);
    const { requests, failures, versions } = await load.stop();
    t.log(`${requests} requests`);
    t.deepEqual({ failures, versions }, { failures: [], versions: served });
  });
}

// It has no visitors: php-fpm has no route, so its old task stops first, and they would get the errors.
test("a fatal error in php-fpm behind an unchanged nginx is undone in time", async (t) => {
  const blog = new Project(bed(), "blog");
  await blog.begin(phpBehindNginx(blog, { code: 'echo "first";' }));
  const code = `file_get_contents("${mailbox.urlOf("blog")}"); render_page();`;
  const broken = await blog.up(phpBehindNginx(blog, { code }));
  expectUndone(t, broken, "blog", /answers 500 at /, 2);
  t.not(mailbox.timesOf("blog").length, 0);
  for (const node of bed().nodes) t.like(await bed().request(node, blog.host), { status: 200, body: "first" });
});
