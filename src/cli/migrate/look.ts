/** Reads this host and its cluster for the commands that change nothing. */
import { connectAsManager } from "../../migrate/own-manager.js";
import { type Survey, takeSurvey } from "../../migrate/survey.js";
import type { ThisHost } from "../../migrate/this-host.js";

/** @returns undefined on a host that is no manager @throws ClientError */
export async function surveyFrom(host: ThisHost): Promise<Survey | undefined> {
  const connection = await connectAsManager(host);
  try {
    return connection && (await takeSurvey(connection));
  } finally {
    connection?.close();
  }
}
