/** Drives Debian's Chromium, and records what a page must never do. */
import { type Browser, type BrowserContextOptions, chromium, type Page } from "playwright-core";

/** Every wait is for a condition, so the limit can allow for a very busy machine. */
export const PATIENCE_MS = 120_000;

export const PHONE = { width: 360, height: 740 } as const;

/** Returns by how many pixels the page is wider than the window. */
export function sidewaysScroll(page: Page): Promise<number> {
  return page.evaluate("document.documentElement.scrollWidth - innerWidth");
}

export function launchBrowser(): Promise<Browser> {
  return chromium.launch({
    executablePath: "/usr/bin/chromium",
    timeout: PATIENCE_MS,
    // The browser must reach nothing but the dashboard: no name resolves, and no proxy is used.
    args: [
      "--disable-background-networking",
      "--disable-component-update",
      "--disable-gpu",
      "--no-proxy-server",
      "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    ],
  });
}

export interface Tab {
  readonly page: Page;
  /** Errors of scripts and of the content security policy, pop-ups, and requests to other servers. */
  readonly complaints: readonly string[];
}

/** Opens a dashboard's link in a new profile. */
export async function openLink(browser: Browser, link: string, options: BrowserContextOptions = {}): Promise<Tab> {
  const page = await browser.newPage({ viewport: { width: 1280, height: 800 }, ...options });
  page.setDefaultTimeout(PATIENCE_MS);
  const complaints: string[] = [];
  page.on("console", (message) => message.type() === "error" && complaints.push(message.text()));
  page.on("pageerror", (error) => complaints.push(error.stack ?? error.message));
  page.on("dialog", (dialog) => {
    complaints.push(`a script has opened a pop-up: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on("request", (request) => {
    const url = request.url();
    if (!url.startsWith(`${new URL(link).origin}/`) && !url.startsWith("data:")) complaints.push(`request to ${url}`);
  });
  await page.goto(link);
  await page.getByRole("heading", { level: 1 }).waitFor();
  return { page, complaints };
}

/** Opens a section by the navigation. */
export async function openSection(page: Page, name: string): Promise<void> {
  await page.getByRole("navigation", { name: "Sections" }).getByRole("link", { name }).click();
  await page.getByRole("heading", { level: 1, name }).waitFor();
}
